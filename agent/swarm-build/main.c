/* main.c - swarm-build, the builder that swarmd starts for Dockerfile builds. */
#include <stdio.h>
#include <stdlib.h>

int main(void)
{
    (void)fputs("swarm-build is started by swarmd: use `swarm build`\n", stderr);
    return EXIT_FAILURE;
}
