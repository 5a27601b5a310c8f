/* rtnl_steer.c - BPF programs that set the destination of frames; see rtnl.h.
 *
 * That of rtnl_steer() hangs on the link's egress side, behind everything else, where `tc filter
 * show dev eth1 egress` shows it. With r6 the packet and r10 the end of the stack it reads:
 *
 *     if (packet->mark != MARK) return TC_ACT_OK;
 *     tail = packet->priority;
 *     packet->priority = 0;                       else traffic control takes it for a class
 *     bpf_skb_store_bytes(packet, 2, &tail, 4, 0);
 *     return TC_ACT_OK; */
#include <errno.h>
#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/pkt_cls.h>
#include <linux/pkt_sched.h>
#include <linux/rtnetlink.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#include "agent/swarmd/network/netlink/rtnl_message.h"
#include "common/linux/bpf_load.h"
#include "common/mem.h"

#define NAME        "swarm_steer"
#define PREFERENCE  1
#define TAIL_OFFSET 2 /* of the four bytes in the frame */
#define TAIL_BYTES  4

/* BPF_REG_..., from the kernel's header, but 4 bits wide */
static struct bpf_insn insn(int code, unsigned dst, unsigned src, int off, int32_t imm)
{
    return (struct bpf_insn){.code = (uint8_t)code,
                             .dst_reg = (uint8_t)(dst & 15),
                             .src_reg = (uint8_t)(src & 15),
                             .off = (int16_t)off,
                             .imm = imm};
}

enum { R0, R1, R2, R3, R4, R5, R6, R10 = 10 };
enum {
    MOVE = BPF_ALU64 | BPF_MOV | BPF_X,
    SET = BPF_ALU64 | BPF_MOV | BPF_K,
    ADD = BPF_ALU64 | BPF_ADD | BPF_K,
    LOAD = BPF_LDX | BPF_MEM | BPF_W,
    STORE = BPF_STX | BPF_MEM | BPF_W,
    JUMP_UNLESS = BPF_JMP32 | BPF_JNE | BPF_K,
};

static int load(const struct bpf_insn *program, uint32_t n, struct err *e)
{
    union bpf_attr attr;
    memset(&attr, 0, sizeof(attr));
    attr.prog_type = BPF_PROG_TYPE_SCHED_CLS;
    attr.insns = (uint64_t)(uintptr_t)program;
    attr.insn_cnt = n;
    attr.license = (uint64_t)(uintptr_t) "GPL";
    int fd = bpf_load(&attr);
    return fd >= 0 ? fd : err_errno(e, errno, "load a BPF program");
}

static int load_program(uint32_t mark, struct err *e)
{
    const int marks = offsetof(struct __sk_buff, mark), prio = offsetof(struct __sk_buff, priority);
    const struct bpf_insn program[] = {
        insn(MOVE, R6, R1, 0, 0),
        insn(LOAD, R0, R6, marks, 0),
        insn(JUMP_UNLESS, R0, 0, 11, (int32_t)mark), /* to the last two */
        insn(LOAD, R1, R6, prio, 0),
        insn(STORE, R10, R1, -TAIL_BYTES, 0),
        insn(SET, R1, 0, 0, 0),
        insn(STORE, R6, R1, prio, 0),
        insn(MOVE, R1, R6, 0, 0),
        insn(SET, R2, 0, 0, TAIL_OFFSET),
        insn(MOVE, R3, R10, 0, 0),
        insn(ADD, R3, 0, 0, -TAIL_BYTES),
        insn(SET, R4, 0, 0, TAIL_BYTES),
        insn(SET, R5, 0, 0, 0),
        insn(BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_skb_store_bytes),
        insn(SET, R0, 0, 0, TC_ACT_OK),
        insn(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
    };
    return load(program, ARRAY_SIZE(program), e);
}

/*     frame->destination = frame->source;
 *     frame->ethertype = ETHERTYPE;               so no host returns it again
 *     return bpf_redirect(packet->ifindex, 0); */
static int load_reflector(uint32_t ethertype, struct err *e)
{
    enum { HEADER = -16, CALL = BPF_JMP | BPF_CALL, HALF = BPF_MEM | BPF_H };
    const struct bpf_insn program[] = {
        insn(MOVE, R6, R1, 0, 0),
        insn(SET, R2, 0, 0, 0),
        insn(MOVE, R3, R10, 0, 0),
        insn(ADD, R3, 0, 0, HEADER),
        insn(SET, R4, 0, 0, ETH_HLEN),
        insn(CALL, 0, 0, 0, BPF_FUNC_skb_load_bytes),
        insn(BPF_LDX | HALF, R1, R10, HEADER + ETH_ALEN, 0),
        insn(BPF_STX | HALF, R10, R1, HEADER, 0),
        insn(BPF_LDX | HALF, R1, R10, HEADER + ETH_ALEN + 2, 0),
        insn(BPF_STX | HALF, R10, R1, HEADER + 2, 0),
        insn(BPF_LDX | HALF, R1, R10, HEADER + ETH_ALEN + 4, 0),
        insn(BPF_STX | HALF, R10, R1, HEADER + 4, 0),
        insn(BPF_ST | HALF, R10, 0, HEADER + 2 * ETH_ALEN, htons((uint16_t)ethertype)),
        insn(MOVE, R1, R6, 0, 0),
        insn(SET, R2, 0, 0, 0),
        insn(MOVE, R3, R10, 0, 0),
        insn(ADD, R3, 0, 0, HEADER),
        insn(SET, R4, 0, 0, ETH_HLEN),
        insn(SET, R5, 0, 0, 0),
        insn(CALL, 0, 0, 0, BPF_FUNC_skb_store_bytes),
        insn(LOAD, R1, R6, offsetof(struct __sk_buff, ifindex), 0),
        insn(SET, R2, 0, 0, 0),
        insn(CALL, 0, 0, 0, BPF_FUNC_redirect),
        insn(BPF_JMP | BPF_EXIT, 0, 0, 0, 0),
    };
    return load(program, ARRAY_SIZE(program), e);
}

struct filter {
    unsigned index;
    uint32_t side; /* TC_H_MIN_... */
    uint16_t ethertype;
    int (*load)(uint32_t value, struct err *e);
    uint32_t value;
};

static struct nlmsghdr *begin(struct rtnl *r, uint16_t type, uint16_t flags, unsigned index,
                              uint32_t handle, uint32_t parent)
{
    struct nlmsghdr *nlh = rtnl_begin(r, type, flags);
    struct tcmsg *tc = mnl_nlmsg_put_extra_header(nlh, sizeof(*tc));
    tc->tcm_ifindex = (int)index;
    tc->tcm_handle = handle;
    tc->tcm_parent = parent;
    return nlh;
}

static struct nlmsghdr *begin_filter(struct rtnl *r, uint16_t type, uint16_t flags,
                                     const struct filter *f)
{
    struct nlmsghdr *nlh = begin(r, type, flags, f->index, 1, TC_H_MAKE(TC_H_CLSACT, f->side));
    struct tcmsg *tc = mnl_nlmsg_get_payload(nlh);
    tc->tcm_info = TC_H_MAKE(PREFERENCE << 16, htons(f->ethertype));
    mnl_attr_put_strz(nlh, TCA_KIND, "bpf");
    return nlh;
}

static int ensure_filter(struct rtnl *r, const struct filter *f, struct err *e)
{
    const unsigned index = f->index;
    if (rtnl_talk_acked(r, begin_filter(r, RTM_GETTFILTER, 0, f)) == 0)
        return 0; /* it is there */
    CLEANUP(closep) int fd = f->load(f->value, e);
    if (fd < 0)
        return fd;
    struct nlmsghdr *nlh = begin(r, RTM_NEWQDISC, NLM_F_CREATE | NLM_F_EXCL, index,
                                 TC_H_MAKE(TC_H_CLSACT, 0), TC_H_CLSACT);
    mnl_attr_put_strz(nlh, TCA_KIND, "clsact");
    int error = rtnl_talk_acked(r, nlh);
    if (error != 0 && error != EEXIST)
        return err_errno(e, error, "add traffic control to interface %u", index);
    nlh = begin_filter(r, RTM_NEWTFILTER, NLM_F_CREATE | NLM_F_EXCL, f);
    struct nlattr *options = mnl_attr_nest_start(nlh, TCA_OPTIONS);
    mnl_attr_put_u32(nlh, TCA_BPF_FD, (uint32_t)fd);
    mnl_attr_put_strz(nlh, TCA_BPF_NAME, NAME);
    mnl_attr_put_u32(nlh, TCA_BPF_FLAGS, TCA_BPF_FLAG_ACT_DIRECT);
    mnl_attr_nest_end(nlh, options);
    error = rtnl_talk_acked(r, nlh);
    return error == 0 ? 0 : err_errno(e, error, "attach a BPF program to interface %u", index);
}

int rtnl_steer(struct rtnl *r, unsigned index, uint32_t mark, struct err *e)
{
    const struct filter f = {index, TC_H_MIN_EGRESS, ETH_P_ALL, load_program, mark};
    return ensure_filter(r, &f, e);
}

int rtnl_reflect(struct rtnl *r, unsigned index, uint16_t ethertype, uint16_t reply_ethertype,
                 struct err *e)
{
    const struct filter f = {index, TC_H_MIN_INGRESS, ethertype, load_reflector, reply_ethertype};
    return ensure_filter(r, &f, e);
}
