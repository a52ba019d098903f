/* tests/unit/transport/loop/no_link.h: a link that loses every packet. */
#ifndef DUN_TESTS_LOOP_NO_LINK_H
#define DUN_TESTS_LOOP_NO_LINK_H

#include "transport/link/link_ops.h"

static inline void no_link_attach(void *ctx, struct uv_loop_s *loop)
{
    (void)ctx;
    (void)loop;
}

static inline void no_link_detach(void *ctx)
{
    (void)ctx;
}

static inline void no_link_send(void *ctx, const struct node_packet *packet)
{
    (void)ctx;
    (void)packet;
}

static inline void no_link_forget(void *ctx, const char *addr)
{
    (void)ctx;
    (void)addr;
}

static inline void no_link_set_boot(void *ctx, uint64_t boot)
{
    (void)ctx;
    (void)boot;
}

static inline void no_link_stats(void *ctx, struct link_stats *out)
{
    (void)ctx;
    *out = (struct link_stats){0};
}

static inline bool no_link_other_key(void *ctx, const char *name)
{
    (void)ctx;
    (void)name;
    return false;
}

static inline uint64_t no_link_other_key_ms(void *ctx, const char *name)
{
    (void)ctx;
    (void)name;
    return 0;
}

static const struct link_ops no_link = {.attach = no_link_attach,
                                        .detach = no_link_detach,
                                        .send = no_link_send,
                                        .forget = no_link_forget,
                                        .redial = no_link_forget,
                                        .set_boot = no_link_set_boot,
                                        .stats = no_link_stats,
                                        .other_key = no_link_other_key,
                                        .other_key_ms = no_link_other_key_ms};

#endif
