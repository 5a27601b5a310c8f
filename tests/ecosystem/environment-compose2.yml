# Compose 2 has the same file names as Compose 5, so tests/run installs it into build/ecosystem/compose2.
channels:
  - conda-forge
dependencies:
  - docker-compose=2.40
