services:
  redmine:
    deploy:
      labels:
        swarm.route: redmine.test:3000,tls=local
        swarm.volume.standby: 1m
        swarm.volume.failover: 2m
  db:
    deploy:
      labels:
        swarm.volume.standby: 1m
        swarm.volume.failover: 2m
