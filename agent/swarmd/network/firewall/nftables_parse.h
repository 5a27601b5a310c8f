/* nftables_parse.h - reads the output of `nft list table`. Pure. */
#ifndef AGENT_NETWORK_FIREWALL_NFTABLES_PARSE_H
#define AGENT_NETWORK_FIREWALL_NFTABLES_PARSE_H

#include "common/err.h"

struct ruleset;

/* Adds a table's chains and rules to `t`. `json` is the output with --json (libnftables-json(5));
 * `listing` is the output with --handle, and gives the rules their text. */
int nftables_parse(struct ruleset *t, const char *json, const char *listing, struct err *e);

#endif
