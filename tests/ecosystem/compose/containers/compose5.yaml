# The keys that Compose 2 does not know.
services:
  limited:
    pre_start: [{command: [sh, -c, "echo ran >/www/pre_start"]}]
