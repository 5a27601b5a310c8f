version: "3.8"
services:
  web:
    image: app:1
    command: [first, command]
    environment: [A=1, B=1]
    labels: {a: "1"}
    dns: [1.1.1.1]
    cap_add: [KILL]
    extra_hosts: ["z:10.0.0.1"]
    ports: ["80:80", "443:443"]
    volumes: ["/z:/z", "/a:/a", "data:/data"]
    secrets: [password]
    networks: {front: {aliases: [old]}, back: {aliases: [kept]}}
    ulimits: {nofile: {soft: 1, hard: 2}}
    logging: {driver: json-file, options: {max-size: 1m}}
    healthcheck: {test: [CMD, ping], interval: 1s}
    deploy: {replicas: 2, placement: {constraints: [node.role==worker]}, resources: {limits: {memory: 10M}}}
  logs:
    image: app
    volumes: ["/z:/z", "/a:/a"]
    logging: {driver: json-file, options: {max-size: 1m}}
  alone: {image: app, volumes: ["/z:/z", "/a:/a"]}
networks:
  front: {internal: true, labels: {a: b}}
  back:
volumes:
  data: {labels: {a: b}}
secrets:
  password: {file: data/password}
