/* firewall_rules_fuzz.c - the output of iptables-save and of nft: parsed, traced and reported. */
#include <assert.h>

#include "agent/swarmd/network/firewall/diagnose.h"
#include "agent/swarmd/network/firewall/forward_chain.h"
#include "agent/swarmd/network/firewall/nftables_parse.h"
#include "common/utf8.h"
#include "tests/unit/agent/swarmd/network/firewall/given.h"

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n);

int LLVMFuzzerTestOneInput(const uint8_t *p, size_t n)
{
    CLEANUP(freep) char *text = xstrndup(n > 0 ? (const char *)p : "", n);
    CLEANUP(freep) struct traffic *traffic = given_traffic();
    CLEANUP(ruleset_freep) struct ruleset *iptables = given_iptables(text);
    CLEANUP(ruleset_freep) struct ruleset *nftables = ruleset_new("inet t", NULL, AF_UNSPEC);
    struct findings found = {0};
    free(forward_chain_plan(iptables, traffic));
    diagnose(iptables, traffic, &found);
    if (nftables_parse(nftables, text, text, NULL) == 0)
        diagnose(nftables, traffic, &found);
    for (size_t i = 0; i < found.n; i++)
        assert(utf8_is_whole(found.v[i].text));
    diagnose_clear(&found);
    return 0;
}
