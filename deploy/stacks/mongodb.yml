# A MongoDB replica set of three members. See docs/databases.md.
#
#     swarm stack deploy -c mongodb.yml mongodb
#
# Clients on the network mongodb_default connect to mongodb://mongo-1,mongo-2,mongo-3/?replicaSet=main.
# There is no password: whoever is on that network has full access.
services:
  mongo:
    image: mongo:8.0
    hostname: "mongo-{{.Task.Slot}}"
    command: [mongod, --replSet, main, --bind_ip_all]
    volumes:
      - data:/data/db
      - {type: tmpfs, target: /data/configdb} # unused; the image would make an anonymous volume of it
    healthcheck:
      # Healthy means primary or secondary. The first member also creates the set, which the others refuse if they have one.
      test: |
        mongosh --quiet --eval "
          const me = db.hello();
          if (!me.setName && '$$(hostname)' == 'mongo-1')
            rs.initiate({_id: 'main', members: [1, 2, 3].map(n => ({_id: n, host: 'mongo-' + n}))});
          quit(me.isWritablePrimary || me.secondary ? 0 : 1)"
      retries: 20 # a rollback must not be cut short
      start_period: 24h # a new member first copies the database
    stop_grace_period: 1m
    deploy:
      replicas: 3
      update_config: {monitor: 10s}

networks:
  default: {attachable: true}
volumes:
  data: {name: "{{.Service.Name}}-{{.Task.Slot}}"}
