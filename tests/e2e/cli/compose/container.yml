version: "3.13"
services:
  short:
    image: app
    command: sh -c 'echo "a b"' c\ d "e\"f" ""
    entrypoint: /init --verbose
    environment: [B=2, A=1, A1=x=y, SET, UNSET, NOTHING=]
    labels: [a=b, bare]
    dns: 1.1.1.1
    dns_search: example.com
    extra_hosts: ["z:10.0.0.2", "a:10.0.0.1", "six:fd00::1"]
    sysctls: [net.core.somaxconn=1024]
    ulimits: {nproc: 100, nofile: {soft: 10, hard: 20}, memlock: -1}
    healthcheck: {test: curl -f localhost || exit 1}
    cap_add: [net_admin, CAP_CHOWN, NET_ADMIN]
    cap_drop: [chown, MKNOD, KILL]
    init: false
  long:
    image: app
    command: [echo, "a b", ""]
    entrypoint: []
    environment: {B: two, A: 1, SET: , UNSET: , NOTHING: "", Ü: ü}
    labels: {a: b, number: 3, none: , com.docker.stack.namespace: mine}
    dns: [8.8.8.8, 1.1.1.1]
    extra_hosts: {z: 10.0.0.2, a: 10.0.0.1}
    sysctls: {net.core.somaxconn: 1024}
    healthcheck: {test: [CMD, ping], interval: 1m30s, timeout: 500ms, retries: 3, start_period: 0s, start_interval: 2s}
    cap_add: [ALL, CHOWN]
    cap_drop: [ALL, KILL]
    hostname: "{{.Node.Hostname}}"
    user: "1:2"
    working_dir: /w
    stop_signal: SIGINT
    stop_grace_period: 0s
    init: true
    tty: true
    stdin_open: true
    read_only: true
    isolation: default
    logging: {driver: json-file, options: {max-size: 1m, max-file: 3}}
    credential_spec: {file: spec.json}
  empty:
    image: app
    command: ""
    environment: {}
    dns: []
    healthcheck: {}
    logging: {}
    tty: false
    deploy: {resources: {limits: {}}, restart_policy: {}, update_config: {}, placement: {}}
  unchecked:
    image: app
    healthcheck: {disable: true, interval: 1s}
