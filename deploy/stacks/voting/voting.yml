# The voting app: vote on port 5000, see the result on port 5001, of any host.
#
#     voter ─► vote ─► queue ─► worker ─► database ─► result ─► you
#              └── network front ──┘└──── network back ────┘
#
#     DATA_HOST=host1 swarm stack deploy --build -c voting.yml voting
#
# Volumes belong to a host and do not move. So the two services that keep votes stay on DATA_HOST:
# while it is away nobody can vote, and when it is back every vote is there. Elsewhere they would
# start with nothing. All other services run anywhere, and move when their host is lost.
#
# The swarm.network labels allow only the calls that the app makes: see `swarm network policy`.
version: "3.8"

x-base: &base {BASE: "${BASE:-debian:12-slim}"}
x-app: &app
  image: voting-app
  build: {context: app, args: *base}
  environment: {CHOICES: "${CHOICES:-Tea Coffee}"}
x-often: &often {interval: 2s, timeout: 5s, start_period: 60s}
x-healthy-page: &healthy-page
  <<: *often
  test: [CMD, busybox, wget, -q, -O, /dev/null, "http://127.0.0.1:8080/healthy"]
x-data-host: &data-host
  placement:
    constraints: ["node.hostname == ${DATA_HOST:?the host that keeps the votes, as swarm node ls names it}"]

services:
  vote:
    <<: *app
    command: [python3, vote.py]
    ports: ["5000:8080"]
    networks: [front]
    healthcheck: *healthy-page
    deploy:
      replicas: 3
      update_config: {order: start-first}
      labels: {swarm.network.8080.allow_from: published}

  result:
    <<: *app
    command: [python3, result.py]
    ports: ["5001:8080"]
    networks: [back]
    healthcheck: *healthy-page
    deploy:
      replicas: 2
      update_config: {order: start-first}
      labels: {swarm.network.8080.allow_from: published}

  worker:
    <<: *app
    command: [python3, worker.py]
    networks: [front, back]
    deploy:
      labels: {swarm.network.allow_from: none}

  queue: # redis
    image: voting-queue
    build: {context: queue, args: *base}
    networks: [front]
    volumes: ["queue:/data"]
    healthcheck: {<<: *often, test: [CMD, redis-cli, -e, ping]}
    deploy:
      <<: *data-host
      labels: {swarm.network.6379.allow_from: "vote, worker"}

  database: # PostgreSQL
    image: voting-database
    build: {context: database, args: *base}
    networks: [back]
    volumes: ["database:/data"]
    healthcheck: {<<: *often, test: [CMD, pg_isready, -h, 127.0.0.1, -d, postgres]}
    deploy:
      <<: *data-host
      labels: {swarm.network.5432.allow_from: "worker, result"}

networks:
  front:
  back:
    internal: true # no way out, and none in but the ports above

volumes:
  queue:
  database:
