version: "3.8"
services:
  web:
    image: app
    build: .
    container_name: web
    expose: [80]
    links: [always]
    privileged: true
    network_mode: host
    security_opt: ["systempaths=unconfined"]
    shm_size: 1g
    tmpfs: [/run]
  always: {image: app, restart: unless-stopped}
  never: {image: app, restart: "no"}
  failing: {image: app, restart: on-failure}
  thrice: {image: app, restart: "on-failure:3"}
  policy: {image: app, restart: always, deploy: {restart_policy: {condition: none}}}
