version: "3.8"
services:
  web:
    image: app
    secrets:
      - password
      - {source: named, target: key.pem, uid: "33", gid: "34", mode: 0400}
      - outside
    configs:
      - {source: site, target: /etc/site.conf, mode: 0o640}
      - old
secrets:
  password: {file: ./data/password}
  named: {file: data/password, name: its-own, labels: {a: b}}
  outside: {external: true}
  unused: {file: data/password, template_driver: golang}
  driven: {driver: vault, driver_opts: {path: x}}
configs:
  site: {file: data/site.conf, template_driver: golang}
  old: {external: {name: outside-too}}
