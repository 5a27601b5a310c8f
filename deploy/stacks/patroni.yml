# Three PostgreSQL servers with synchronous replication, under Patroni and etcd. See docs/databases.md.
#
#     openssl rand -hex 16 | swarm secret create patroni_password -
#     swarm stack deploy --build -c patroni.yml patroni
#
# Clients on the network patroni_default connect to
# postgresql://postgres@pg-1,pg-2,pg-3/postgres?target_session_attrs=read-write&connect_timeout=2
services:
  etcd:
    image: quay.io/coreos/etcd:v3.5.16
    hostname: "etcd-{{.Task.Slot}}"
    environment:
      ETCD_NAME: "etcd-{{.Task.Slot}}"
      ETCD_DATA_DIR: /data
      ETCD_LISTEN_PEER_URLS: http://0.0.0.0:2380
      ETCD_LISTEN_CLIENT_URLS: http://0.0.0.0:2379
      ETCD_INITIAL_ADVERTISE_PEER_URLS: "http://etcd-{{.Task.Slot}}:2380"
      ETCD_ADVERTISE_CLIENT_URLS: "http://etcd-{{.Task.Slot}}:2379"
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
      ETCD_AUTO_COMPACTION_RETENTION: 1h
    networks: [etcd]
    volumes: ["etcd:/data"]
    healthcheck:
      test: [CMD, etcdctl, endpoint, health]
      start_period: 1h
      start_interval: 2s
    deploy:
      replicas: 3
      update_config: {monitor: 10s}

  pg:
    build: # Patroni has no official image
      context: .
      dockerfile_inline: |
        FROM postgres:17
        RUN apt-get update && apt-get install -y --no-install-recommends patroni python3-etcd
    hostname: "pg-{{.Task.Slot}}"
    user: postgres
    entrypoint: [bash, -ec]
    command:
      - |
        umask 077
        password=$$(cat /run/secrets/patroni_password)
        cat >/dev/shm/patroni.yml <<END
        scope: pg
        name: $$HOSTNAME
        etcd3: {hosts: "etcd-1:2379,etcd-2:2379,etcd-3:2379"}
        restapi:
          listen: 0.0.0.0:8008
          connect_address: $$HOSTNAME:8008
          authentication: {username: patroni, password: "$$password"}
        bootstrap:
          initdb: [data-checksums]
          dcs: {loop_wait: 3, synchronous_mode: true, synchronous_mode_strict: true, postgresql: {use_pg_rewind: true}}
        postgresql:
          listen: 0.0.0.0:5432
          connect_address: $$HOSTNAME:5432
          data_dir: /var/lib/postgresql/data/pg
          pgpass: /dev/shm/pgpass
          pg_hba: [local all all peer, host all all all scram-sha-256, host replication replicator all scram-sha-256]
          authentication:
            superuser: {username: postgres, password: "$$password"}
            replication: {username: replicator, password: "$$password"}
        END
        exec patroni /dev/shm/patroni.yml
    secrets: [patroni_password]
    networks: [default, etcd]
    volumes: ["pg:/var/lib/postgresql/data"]
    healthcheck:
      test: [CMD, pg_isready, -h, 127.0.0.1]
      retries: 120 # Patroni stops the server to rewind it, and restarts it by itself
      start_period: 24h # a new member first copies the database
      start_interval: 2s
    stop_signal: SIGTERM
    stop_grace_period: 1m
    deploy:
      replicas: 3
      update_config: {monitor: 10s, delay: 10s} # time to choose the next synchronous replica

networks:
  default: {attachable: true}
  etcd: {internal: true} # etcd has no password, so clients are kept from it
volumes:
  etcd: {name: "{{.Service.Name}}-{{.Task.Slot}}"}
  pg: {name: "{{.Service.Name}}-{{.Task.Slot}}"}
secrets:
  patroni_password: {external: true}
