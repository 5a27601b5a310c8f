version: "3.8"
services:
  web:
    image: app:2
    command: second
    environment: {A: , B: 2, C: 2, D: }
    labels: [b=2]
    dns: 8.8.8.8
    cap_add: [CHOWN]
    extra_hosts: ["a:10.0.0.2"]
    ports: ["80:8080", "22:22"]
    volumes: ["./other:/a:ro", "/m:/m"]
    secrets: [{source: password, target: other}]
    networks: {front: {aliases: [new]}, back: }
    ulimits: {nofile: {soft: 5, hard: 6}, nproc: 7}
    logging: {options: {max-file: 2}}
    healthcheck: {timeout: 2s}
    deploy: {replicas: 0, placement: {constraints: [node.labels.a==b]}, resources: {limits: {cpus: "1"}}}
  logs:
    logging: {driver: local, options: {compress: "false"}}
  new: {image: app}
networks:
  front: {attachable: true}
volumes:
  data: {driver: local}
