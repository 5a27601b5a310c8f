version: "3.12"
services:
  all:
    image: app
    labels: {of: container}
    deploy:
      mode: replicated
      replicas: 3
      labels: {of: service}
      endpoint_mode: dnsrr
      update_config: {parallelism: 2, delay: 10s, failure_action: rollback, monitor: 1m, max_failure_ratio: 0.3, order: start-first}
      rollback_config: {parallelism: 0, delay: 0s}
      resources:
        limits: {cpus: "0.5", memory: 50M, pids: 100}
        reservations:
          cpus: "0.001"
          memory: 1.5g
          generic_resources: [{discrete_resource_spec: {kind: gpu, value: 2}}]
      restart_policy: {condition: on-failure, delay: 0s, max_attempts: 0, window: 2m}
      placement:
        constraints: [node.role == worker, node.labels.a!=b]
        preferences: [{spread: node.labels.zone}]
        max_replicas_per_node: 2
  job: {image: app, deploy: {mode: replicated-job, replicas: 4}}
  once: {image: app, deploy: {mode: replicated-job}}
  everywhere: {image: app, deploy: {mode: global-job}}
