# The keys of services and networks that shape connectivity. test_compose_networks.py checks the effect of each.
services:
  web:
    image: ${IMAGE}
    expose: ["7000", "7001-7002/udp"]
    ports:
      - "8080:80"
      - "127.0.0.1:8081:80"
      - "[::1]:8082:80"
      - "8090-8095:80"
      - "8100-8101:81-82"
      - {target: 53, published: "8053", protocol: udp}
    networks:
      front:
        aliases: [www]
        ipv4_address: 172.28.0.10
        ipv6_address: fd00:28::10
        link_local_ips: [169.254.8.8]
        mac_address: 02:00:00:00:12:34
        interface_name: public0
        driver_opts: {com.docker.network.endpoint.sysctls: net.ipv4.conf.IFNAME.log_martians=1}
        priority: 10
      uplink:
        gw_priority: 5
      back:

  client:
    image: ${IMAGE}
    mac_address: 02:00:00:00:56:78
    links: ["web:linked"]
    external_links: ["outside:legacy"]
    networks: [front]

  database:
    image: ${IMAGE}
    networks: [back]

  tenant:
    image: ${IMAGE}
    scale: 2
    ports: ["80"]
    networks: [isolated]

networks:
  front:
    enable_ipv6: true
    labels: {example.tier: front}
    driver_opts:
      com.docker.network.driver.mtu: 1400
      com.docker.network.bridge.name: br-front
    ipam:
      config:
        - subnet: 172.28.0.0/24
          ip_range: 172.28.0.128/25
          gateway: 172.28.0.254
          aux_addresses: {first: 172.28.0.128, second: 172.28.0.129}
        - subnet: fd00:28::/64
  uplink:
    ipam:
      config: [{subnet: 172.29.0.0/24}]
  back:
    internal: true
  isolated:
    driver_opts: {com.docker.network.bridge.enable_icc: "false"}
