# Three Redis servers, and three Sentinels that choose the master. See docs/databases.md.
#
#     swarm stack deploy -c redis.yml redis
#
# Clients on the network redis_default ask sentinel-1, sentinel-2 and sentinel-3 (port 26379) for the master "main".
# There is no password: whoever is on that network has full access.
#
# Both programs record the current master in their configuration file, so it is in the volume and is written only once.
services:
  server:
    image: &image redis:8 # for both: the Sentinels find a starting server only if they run the same image
    hostname: "redis-{{.Task.Slot}}"
    user: redis
    entrypoint: [bash, -ec]
    command:
      - |
        if [ ! -s redis.conf ]; then
          [ $$HOSTNAME = redis-1 ] || echo replicaof redis-1 6379
        fi >>redis.conf
        # A master that returns during its failover would acknowledge writes that its successor lacks.
        # So it demands more replicas than there are, until two Sentinels see the master and none replaces it.
        is_settled() {
          flags=$$(for n in 1 2 3; do
            timeout 3 redis-cli -h sentinel-$$n -p 26379 sentinel master main 2>&1 | sed -n '/^flags$$/{n;p}' &
          done)
          [[ $$(grep -cx master <<<"$$flags") -ge 2 && ! $$flags =~ o_down|failover ]]
        }
        echo "Writes get NOREPLICAS until two Sentinels see the master"
        until is_settled && redis-cli -e config set min-replicas-to-write 1; do sleep 0.2; done &
        exec redis-server /data/redis.conf --protected-mode no --replica-announce-ip $$HOSTNAME \
          --appendonly yes --appendfsync always --min-replicas-to-write 99 --repl-diskless-sync-delay 0
    volumes: ["server:/data"]
    healthcheck:
      # Not healthy while it loads its data, or waits for the Sentinels.
      test: redis-cli -e ping && redis-cli config get min-replicas-to-write | grep -qx '[0-9]'
      start_period: 1h
      start_interval: 1s
    stop_grace_period: 1m
    deploy:
      replicas: 3
      update_config: {monitor: 10s, delay: 15s} # time for the Sentinels to see that a server is back

  sentinel:
    image: *image
    hostname: "sentinel-{{.Task.Slot}}"
    user: redis
    entrypoint: [bash, -ec]
    command:
      - |
        [ -s sentinel.conf ] || cat >sentinel.conf <<END
        sentinel resolve-hostnames yes
        sentinel announce-hostnames yes
        sentinel announce-ip $$HOSTNAME
        sentinel monitor main redis-1 6379 2
        sentinel down-after-milliseconds main 5000
        sentinel failover-timeout main 10000
        END
        exec redis-server /data/sentinel.conf --sentinel
    volumes: ["sentinel:/data"]
    healthcheck:
      test: [CMD, redis-cli, -e, -p, "26379", ping]
      start_interval: 1s
    deploy:
      replicas: 3
      update_config: {monitor: 10s}

networks:
  default: {attachable: true}
volumes:
  server: {name: "{{.Service.Name}}-{{.Task.Slot}}"}
  sentinel: {name: "{{.Service.Name}}-{{.Task.Slot}}"}
