# Traefik in front of a replicated service, set up as in Traefik's guide for Swarm, without TLS.
# No label or setting is specific to this daemon, and Traefik polls at its default of 15 s.
services:
  traefik:
    image: ${TRAEFIK_IMAGE}
    command:
      - traefik
      - --entrypoints.web.address=:80
      - --providers.swarm.endpoint=unix:///var/run/docker.sock
      - --providers.swarm.exposedbydefault=false
      - --providers.swarm.network=edge_proxy
      - --api=true
      - --global.checknewversion=false
      - --log.level=INFO
    ports:
      - {target: 80, published: 80, protocol: tcp, mode: host}
    volumes:
      - /var/run/docker.sock:/var/run/docker.sock:ro
    networks: [proxy]
    deploy:
      placement:
        constraints: [node.role == manager]
      labels:
        - traefik.enable=true
        - traefik.http.routers.api.rule=PathPrefix(`/api`)
        - traefik.http.routers.api.service=api@internal
        - traefik.http.services.traefik.loadbalancer.server.port=8080

  web:
    image: ${WEB_IMAGE}
    command: [/bin/counted, "1000"] # 1 s after SIGTERM it closes the connections that Traefik keeps idle
    environment:
      VERSION: ${VERSION}
    healthcheck:
      test: [CMD, /bin/counted, check]
      interval: 60s
      start_period: 10m
      start_interval: 100ms
    networks: [proxy]
    deploy:
      replicas: 4
      update_config: {monitor: 1s}
      rollback_config: {monitor: 1s}
      labels:
        - traefik.enable=true
        - traefik.http.routers.web.rule=Host(`load`)
        - traefik.http.services.web.loadbalancer.server.port=80

networks:
  proxy:
    driver: overlay
    attachable: true
