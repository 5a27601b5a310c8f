version: "3.0"
services:
  web:
    image: nginx:1
    ports: ["80:80"]
    depends_on: [db]
    deploy: {replicas: 0}
  db:
    image: postgres
    deploy: {mode: global}
---
