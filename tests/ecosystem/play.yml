# A play as an operator writes it, for test_ansible.py. Its variables are image, address and disk.
- hosts: localhost
  gather_facts: false
  tasks:
    - name: swarm
      community.docker.docker_swarm:
        state: present
        advertise_addr: "{{ address }}"
        task_history_retention_limit: 3
        snapshot_interval: 5000
        dispatcher_heartbeat_period: 6000000000
        labels: {site: lab}

    - name: node
      community.docker.docker_node:
        hostname: h1
        labels: {zone: a}

    - name: image
      community.docker.docker_image:
        name: app:1
        source: build
        build: {path: "{{ playbook_dir }}/context", args: {BASE: "{{ image }}"}}

    - name: bridge network
      community.docker.docker_network:
        name: local
        labels: {tier: back}
        driver_options: {com.docker.network.driver.mtu: 1400}
        ipam_config: [{subnet: 172.28.0.0/24, gateway: 172.28.0.1, iprange: 172.28.0.128/25}]

    - name: overlay network
      community.docker.docker_network:
        name: shared
        driver: overlay
        attachable: true
        ipam_config: [{subnet: 10.9.0.0/24}]

    - name: volume
      community.docker.docker_volume:
        name: cache
        labels: {backup: "no"}
        driver_options: {type: tmpfs, device: tmpfs, o: size=2m}
        recreate: options-changed

    - name: container
      community.docker.docker_container:
        name: web
        image: app:1
        entrypoint: [sh, -c]
        command: [exec serve]
        command_handling: correct
        env: {COLOUR: green}
        labels: {tier: front}
        hostname: web
        domainname: example.test
        user: "0:0"
        groups: [staff]
        working_dir: /www
        init: true
        interactive: true
        read_only: true
        networks:
          - {name: local, aliases: [www], ipv4_address: 172.28.0.10}
          - {name: shared}
        published_ports: ["8080:80", "127.0.0.1:8053:53/udp", "8100-8101:81-82"]
        exposed_ports: [7000]
        dns_servers: [192.0.2.53]
        dns_opts: ["timeout:3"]
        dns_search_domains: [example.test]
        etc_hosts: {db.test: 192.0.2.7}
        volumes: ["cache:/cache", "{{ playbook_dir }}/context:/context:ro", /anonymous]
        mounts:
          - {type: volume, source: logs, target: /logs, labels: {rotate: daily}, no_copy: true}
          - {type: tmpfs, target: /memory, tmpfs_size: 1M, tmpfs_mode: "1770"}
          - {type: bind, source: /etc/hostname, target: /host, read_only: true, propagation: rprivate}
        tmpfs: ["/tmp:size=2m"]
        shm_size: 8M
        capabilities: [NET_ADMIN]
        cap_drop: [mknod]
        security_opts: ["no-new-privileges:true"]
        sysctls: {net.core.somaxconn: "777"}
        ulimits: ["nofile:300:400"]
        devices: ["/dev/zero:/dev/nothing:r"]
        device_read_bps: [{path: "{{ disk }}", rate: 1G}]
        cgroupns_mode: private
        ipc_mode: shareable
        cpus: 0.9
        cpu_shares: 512
        cpuset_cpus: "0"
        memory: 64M
        memory_reservation: 32M
        memory_swap: 96M
        oom_score_adj: 100
        pids_limit: 99
        restart_policy: on-failure
        restart_retries: 3
        stop_signal: SIGINT
        stop_timeout: 2
        log_driver: json-file
        log_options: {max-size: 1m, max-file: "2"}
        healthcheck: {test: [CMD, "true"], interval: 1m, timeout: 10s, retries: 2, start_period: 5s}
        comparisons: {networks: strict, published_ports: strict, env: strict, volumes: strict, stop_timeout: strict}

    - name: sidecar
      community.docker.docker_container:
        name: sidecar
        image: "{{ image }}"
        command: [sleep, "9999"]
        command_handling: correct
        network_mode: container:web
        pid_mode: container:web
        volumes_from: [web]

    - name: secret
      community.docker.docker_secret: {name: token, data: hush, labels: {owner: web}}

    - name: config
      community.docker.docker_config: {name: settings, data: "level = 3"}

    - name: service
      community.docker.docker_swarm_service:
        name: api
        image: "{{ image }}"
        resolve_image: true
        replicas: 2
        command: [/bin/serve]
        args: [unused]
        env: {COLOUR: green}
        labels: {tier: api}
        container_labels: {role: api}
        hostname: api
        user: root
        groups: [staff]
        working_dir: /www
        init: true
        hosts: {db.test: 192.0.2.7}
        dns_search: [example.test]
        cap_add: [CAP_NET_ADMIN]
        networks: [{name: shared, aliases: [backend]}]
        publish: [{published_port: 8081, target_port: 80}]
        endpoint_mode: vip
        mounts: [{type: volume, source: state, target: /state}, {type: tmpfs, target: /memory, tmpfs_size: 1M}]
        secrets: [{secret_name: token, uid: "12", mode: 0400}]
        configs: [{config_name: settings, filename: /etc/settings}]
        limits: {cpus: 0.5, memory: 64M}
        reservations: {memory: 8M}
        placement: {constraints: [node.labels.zone == a], preferences: [{spread: node.id}], replicas_max_per_node: 4}
        restart_config: {condition: on-failure, delay: 1s, max_attempts: 3, window: 1m}
        update_config: {parallelism: 2, delay: 1s, failure_action: rollback, monitor: 1s, max_failure_ratio: 0.1,
                        order: start-first}
        rollback_config: {parallelism: 1, order: stop-first}
        healthcheck: {test: [NONE]}
        logging: {driver: json-file, options: {max-size: 1m}}
        stop_grace_period: 2s
        stop_signal: SIGINT

    - name: stack
      community.docker.docker_stack:
        name: shop
        compose:
          - version: "3.8"
            services:
              web:
                image: "{{ image }}"
                ports: ["8082:80"]
                secrets: [token]
                volumes: ["data:/data"]
            secrets: {token: {external: true}}
            volumes: {data: {}}
