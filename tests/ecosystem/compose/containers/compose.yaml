# The service keys that shape a container. test_compose_containers.py checks the effect of each.
services:
  # An unprivileged application.
  app:
    extends: {file: common.yaml, service: base}
    container_name: the-app
    platform: linux/${ARCH}
    runtime: runc
    isolation: default
    hostname: front
    domainname: example.test
    user: "1000:1001"
    group_add: [staff, "77"]
    working_dir: /srv/work
    entrypoint: [sh, -c]
    command: ['trap "echo USR1 >/data/signal; exit" USR1; echo $$$$ >/scratch/pid; echo started as $$0; sleep 9999 & wait', main]
    environment: {COLOUR: green, EMPTY: ""}
    env_file: [app.env, {path: absent.env, required: false}]
    labels: {example.inline: "1"}
    label_file: app.labels
    annotations: {example.note: kept}
    init: true
    read_only: true
    tmpfs: ["/scratch:size=2m,mode=1777"]
    shm_size: 8m
    ulimits:
      nofile: {soft: 300, hard: 400}
      core: 0
    sysctls: {net.core.somaxconn: 777, kernel.msgmax: 4444}
    cap_drop: [ALL]
    cap_add: [NET_ADMIN, CHOWN]
    security_opt: ["no-new-privileges:true", "seccomp=no-mkdir.json"]
    oom_score_adj: 321
    extra_hosts: ["db.test=192.0.2.7", "v6.test=2001:db8::7"]
    dns_search: [one.test, two.test]
    dns_opt: ["timeout:3"]
    volumes:
      - data:/data
      - ./site:/site:ro
      - {type: volume, source: data, target: /part, volume: {subpath: sub}}
      - {type: volume, source: empty, target: /www, volume: {nocopy: true}}
      - {type: tmpfs, target: /memory, tmpfs: {size: 1m}}
    secrets: [from_file]
    configs: [{source: from_file, target: /etc/app.conf}]
    logging: {driver: json-file, options: {max-size: 1m, labels: example.inline}}
    stop_signal: SIGUSR1
    pre_stop: [{command: [sh, -c, "echo ran >/data/pre_stop"]}]
    post_start: [{command: [sh, -c, "echo $$HOOK $$(id -u) >/scratch/post_start"], user: "5", environment: [HOOK=ran]}]
    depends_on:
      setup: {condition: service_completed_successfully}
      limited: {condition: service_healthy}

  setup:
    image: ${IMAGE}
    network_mode: none
    command: [sh, -c, "mkdir -p /data/sub; echo part >/data/sub/file; ls /sys/class/net >/data/interfaces; chmod 777 /data"]
    volumes: ["data:/data"]
    attach: false

  # Resource limits and devices.
  limited:
    image: ${IMAGE}
    pull_policy: daily
    pull_refresh_after: 24h
    network_mode: bridge
    dns: [192.0.2.53]
    ipc: shareable
    cgroup_parent: tenant
    cpu_shares: 512
    cpu_period: 50000
    cpu_quota: 45000
    cpu_rt_period: 500000
    cpu_rt_runtime: 0
    cpuset: "0"
    mem_limit: 64m
    mem_reservation: 32m
    memswap_limit: 96m
    mem_swappiness: 7
    oom_kill_disable: true
    pids_limit: 99
    blkio_config:
      device_read_bps: [{path: "${DISK}", rate: 1gb}]
      device_write_iops: [{path: "${DISK}", rate: 90000}]
    devices: ["/dev/zero:/dev/nothing:r"]
    device_cgroup_rules: ["c 1:11 mw"]
    gpus: all
    volumes: [/www]
    secrets: [{source: from_variable, target: token, uid: "12", gid: "13", mode: 0440}]
    configs: [{source: inline, target: /etc/new/inline.conf}]
    healthcheck: {test: "wget -qO- 127.0.0.1 && touch /tmp/checked", interval: 1h, timeout: 60s, retries: 1,
                  start_period: 10m, start_interval: 100ms}
    develop:
      watch: [{action: sync, path: ./site, target: /synced}]

  # It lives in the namespaces of another service.
  sidecar:
    image: ${IMAGE}
    command: [sleep, "9999"]
    network_mode: service:limited
    ipc: service:limited
    pid: service:limited
    volumes_from: [limited]
    cpus: 0.75
    tty: true
    stdin_open: true
    stop_signal: SIGWINCH # ignored, so the grace period ends it
    stop_grace_period: 0s

  # A monitoring agent, which sees the host.
  agent:
    image: ${IMAGE}
    command: [sleep, "9999"]
    privileged: true
    network_mode: host
    pid: host
    ipc: host
    uts: host
    cgroup: host
    userns_mode: host
    use_api_socket: true

  worker:
    build: {context: context, args: {BASE: "${IMAGE}", WORD: built}}
    scale: 2
    restart: unless-stopped
    deploy:
      resources:
        limits: {cpus: "0.5", memory: 48m, pids: 55}

  # Compose 5 recreates a service that depends on a provider at every `up`, so these two start later.
  debug:
    image: ${IMAGE}
    profiles: [debug]
    depends_on: [database]

  database:
    profiles: [debug]
    provider: {type: example-provider, options: {size: small}}

volumes:
  data:
  empty:

secrets:
  from_file: {file: site/secret}
  from_variable: {environment: TOKEN}

configs:
  from_file: {file: site/app.conf}
  inline: {content: "written in the file"}
