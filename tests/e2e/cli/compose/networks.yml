version: "3.13"
services:
  listed: {image: app, networks: [front, back, default]}
  mapped:
    image: app
    networks:
      named: {aliases: [z, a], driver_opts: {k: v}}
      front:
      outside: {ipv4_address: 10.0.0.9}
      old:
  hosted: {image: app, networks: [host]}
  plain: {image: app}
networks:
  front:
  back:
    driver: overlay
    driver_opts: {encrypted: "", com.docker.network.driver.mtu: 1400}
    internal: true
    attachable: true
    labels: [a=b]
    ipam: {driver: default, config: [{subnet: 10.5.0.0/16}, {subnet: 10.6.0.0/16}]}
  named: {name: its-own, ipam: {config: [{subnet: 10.7.0.0/24}]}}
  default: {attachable: true, external: false}
  outside: {external: true}
  old: {external: {name: outside-too}}
  host: {external: true}
  unused:
