version: "3"
services:
  hub: {image: docker.io/library/nginx}
  user: {image: "docker.io/someone/app:2"}
  library: {image: library/redis}
  port: {image: "registry.lan:5000/known/app"}
  known: {image: "known:1"}
  pinned: {image: "known@sha256:2222222222222222222222222222222222222222222222222222222222222222"}
  both: {image: "app:1@sha256:2222222222222222222222222222222222222222222222222222222222222222"}
