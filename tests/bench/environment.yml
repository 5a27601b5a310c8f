# The second peer of the benchmarks. `tests/run bench` installs it into build/nomad.
# Before raising the version, check its list of fingerprinters against the denylist in nomad.py.
channels:
  - conda-forge
dependencies:
  - nomad=1.11
