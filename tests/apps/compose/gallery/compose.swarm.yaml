services:
  web:
    deploy:
      labels:
        swarm.route: gallery.test:8000,tls=local
  worker:
    deploy:
      labels: # they count for all services of the volume media
        swarm.volume.standby: 1m
        swarm.volume.failover: 2m
  db:
    deploy:
      labels:
        swarm.volume.standby: 1m
        swarm.volume.failover: 2m
