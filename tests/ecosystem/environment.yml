# The programs of the part `ecosystem`. tests/run installs them into build/ecosystem.
channels:
  - conda-forge
dependencies:
  - traefik=3
