# The programs of the part `ecosystem`. tests/run installs them into build/ecosystem.
channels:
  - conda-forge
dependencies:
  - docker-cli=29.5
  - docker-compose=5.5
  - traefik=3
