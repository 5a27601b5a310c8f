# An ordinary project, for test_compose_commands.py.
services:
  web:
    image: ${IMAGE}
    environment: {VERSION: "${VERSION:-1}"}
    ports: ["8080:80"]
    volumes: [/www]
    healthcheck: {test: [CMD, wget, -qO-, 127.0.0.1], interval: 1h, start_period: 10m, start_interval: 100ms}

  check:
    image: ${IMAGE}
    profiles: [test]
    command: [sh, -c, "wget -qO- web; exit 3"]
    depends_on:
      web: {condition: service_healthy}
