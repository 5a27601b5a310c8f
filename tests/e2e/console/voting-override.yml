# On top of the voting app: quick health checks and updates, a canary, and a hostile label.
x-quick: &quick {start_interval: 300ms}
services:
  vote:
    healthcheck: *quick
    deploy:
      labels: {swarm.update.strategy: canary, swarm.update.steps: "25%:manual"}
      update_config: {parallelism: 0, monitor: 100ms}
      rollback_config: {parallelism: 0, monitor: 100ms, order: start-first}
  result:
    healthcheck: *quick
  queue:
    healthcheck: *quick
  database:
    healthcheck: *quick
networks:
  back:
    internal: true
    labels: {note: $HOSTILE}
