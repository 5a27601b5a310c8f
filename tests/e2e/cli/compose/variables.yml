version: "3.9"
services:
  web:
    image: app:${SET}
    command: echo $SET ${SET}x $$SET $$$SET ${UNSET}.
    environment:
      DEFAULTS: ${SET:-d} ${EMPTY:-d} ${UNSET:-d} ${SET-d} ${EMPTY-d} ${UNSET-d} ${UNSET:-a b:c}
      REQUIRED: ${SET:?no} ${SET?no} ${EMPTY?no}.
      NOT_AGAIN: $TRICKY
      SET: ""
      $SET: keys stay
    ports: ["${NUMBER}0:80", {target: "${NUMBER}", published: "${NUMBER}1"}]
    read_only: ${YES}
    healthcheck: {retries: "${NUMBER}", interval: "${NUMBER}s"}
    deploy:
      replicas: ${NUMBER}
      update_config: {max_failure_ratio: "0.${NUMBER}"}
  files:
    image: app
    env_file: [data/first.env, ./data/second.env]
    environment: {LOSES: "no"}
  file: {image: app, env_file: data/second.env}
