/* iptables_parse.h - reads the output of `iptables-save -t filter`. Pure. */
#ifndef AGENT_NETWORK_FIREWALL_IPTABLES_PARSE_H
#define AGENT_NETWORK_FIREWALL_IPTABLES_PARSE_H

struct ruleset;

/* Adds the chains and rules of `text` to `t`. Lines that are neither are skipped. */
void iptables_parse(struct ruleset *t, const char *text);

#endif
