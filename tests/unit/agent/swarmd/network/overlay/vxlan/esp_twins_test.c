/* esp_twins_test.c - tests agent/swarmd/network/overlay/vxlan/esp.c with two nodes at one address,
 * against a kernel that is a list: as Linux, it has one state for each address and SPI. Needs root.
 */
#include "agent/swarmd/network/overlay/vxlan/esp.h"

#include <sched.h>

#include "agent/swarmd/network/netlink/xfrm.h"
#include "common/mem.h"
#include "proto/network/esp.h"
#include "tests/lib/unit.h"

static struct xfrm_state kernel[16];
static size_t n_states;

static size_t place_of(const struct xfrm_state *s)
{
    size_t i = 0;
    while (i < n_states && (!ip_equal(kernel[i].to, s->to) || kernel[i].spi != s->spi))
        i++;
    return i;
}

int xfrm_open(struct xfrm **ret, struct err *e)
{
    (void)e;
    *ret = xmalloc(1);
    return 0;
}

void xfrm_free(struct xfrm *x)
{
    free(x);
}

int xfrm_require(struct xfrm *x, uint8_t family, uint16_t udp_port, uint32_t id, struct err *e)
{
    (void)x, (void)family, (void)udp_port, (void)id, (void)e;
    return 0;
}

int xfrm_find(struct xfrm *x, uint32_t *ret_id, struct err *e)
{
    (void)x, (void)e;
    *ret_id = 0;
    return 0;
}

int xfrm_release(struct xfrm *x, struct err *e)
{
    (void)x, (void)e;
    return 0;
}

int xfrm_add(struct xfrm *x, uint32_t id, const struct xfrm_state *s,
             const uint8_t key[XFRM_KEY_BYTES], struct err *e)
{
    (void)x, (void)id, (void)key;
    if (place_of(s) < n_states)
        return err_set(e, ERR_EXISTS, "there is such a state");
    ck_assert_uint_lt(n_states, ARRAY_SIZE(kernel));
    kernel[n_states++] = *s;
    return 0;
}

int xfrm_del(struct xfrm *x, const struct xfrm_state *s, struct err *e)
{
    size_t i = place_of(s);
    (void)x, (void)e;
    if (i < n_states)
        kernel[i] = kernel[--n_states];
    return 0;
}

int xfrm_list(struct xfrm *x, uint32_t id, struct xfrm_state **ret, size_t *ret_n, struct err *e)
{
    (void)x, (void)id, (void)e;
    *ret = xmemdup(kernel, sizeof(kernel));
    *ret_n = n_states;
    return 0;
}

/* For whom packets to that address are sealed: a node's number. */
static uint32_t sealed_for(struct ip to)
{
    uint32_t number = 0;
    for (size_t i = 0; i < n_states; i++)
        if (ip_equal(kernel[i].to, to)) {
            ck_assert_uint_eq(number, 0);
            number = kernel[i].tag;
        }
    return number;
}

START_TEST(of_two_nodes_at_one_address_the_later_is_spoken_with)
{
    struct esp *s = NULL;
    struct err e = {0};
    bool is_set = false;
    const struct ip self = ip_from_v4(0x0a000001), twins = ip_from_v4(0x0a000002),
                    third = ip_from_v4(0x0a000003);
    struct esp_host hosts[] = {
        {third, esp_make(9, 3)}, {twins, esp_make(7, ESP_NUMBER_MASK)}, {twins, esp_make(8, 4)}};
    ck_assert_int_eq(unshare(CLONE_NEWNET), 0);
    ck_assert_msg(esp_open(&s, &e) == 0, "%s", e.msg);
    struct esp_plan plan = {.n_keys = 1,
                            .keys = {{.id = 1}},
                            .self = {self, esp_make(esp_life_now(s, NULL), 1)},
                            .hosts = hosts,
                            .n_hosts = 2};
    ck_assert_msg(esp_set(s, &plan, &is_set, &e) == 0, "%s", e.msg);
    ck_assert_uint_eq(sealed_for(twins), ESP_NUMBER_MASK);
    plan.n_hosts = 3; /* it has left, and joined again */
    for (int i = 0; i < 2; i++) {
        ck_assert_msg(esp_set(s, &plan, &is_set, &e) == 0, "%s", e.msg);
        ck_assert(is_set);
        ck_assert_uint_eq(sealed_for(twins), 4);
        ck_assert_uint_eq(sealed_for(third), 3);
        hosts[2] = hosts[1]; /* in whatever order */
        hosts[1] = (struct esp_host){twins, esp_make(8, 4)};
    }
    esp_free(s);
}
END_TEST

UNIT_MAIN("agent/swarmd/network/overlay/vxlan/esp_twins",
          of_two_nodes_at_one_address_the_later_is_spoken_with)
