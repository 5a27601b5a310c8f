version: "3.13"
services:
  short:
    image: app
    volumes:
      - /anonymous
      - plain:/plain
      - described:/described:ro,nocopy
      - outside:/outside
      - /etc/../var/:/absolute:ro,rshared
      - ./data/../x/:/relative:rw
      - ..:/above
      - ~/notes:/home
  long:
    image: app
    volumes:
      - {type: volume, source: named, target: /n, read_only: true, volume: {nocopy: true, subpath: sub}}
      - {type: volume, source: outside, target: /o, volume: {nocopy: true}}
      - {type: volume, target: /anonymous}
      - {type: bind, source: data, target: /b, bind: {propagation: slave}, consistency: cached}
      - {type: tmpfs, target: /t, tmpfs: {size: 4096}}
      - {type: tmpfs, target: /u}
volumes:
  plain:
  described: {driver: local, driver_opts: {type: nfs, o: "addr=10.0.0.1", n: 1}, labels: {a: b}}
  named: {name: its-own}
  outside: {external: true}
