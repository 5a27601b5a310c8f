/* usage.c - what swarm-build says when a person starts it. */
const char swarm_build_usage[] = "swarm-build is started by swarmd: use `swarm build`\n";
