/* tests/sim/stage.h: the steps from which schedules are written by hand. */
#ifndef DUN_TESTS_SIM_STAGE_H
#define DUN_TESTS_SIM_STAGE_H

#include "sim.h"

enum { STEP_MS = 5, FORM_MS = 5000, AGREE_MS = 30000 };

static inline struct sim_options plain(uint32_t voters, bool loss_profile, uint64_t loss_timeout_ms)
{
    return (struct sim_options){.seed = 2017,
                                .voters = voters,
                                .groups = 1,
                                .channels = 1,
                                .clients = 1,
                                .loss_profile = loss_profile,
                                .loss_timeout_ms = loss_timeout_ms,
                                .window = 1,
                                .interval_us_max = 1000,
                                .submit_timeout_ms = 3000,
                                .history_size = 1000,
                                .history_ttl_ms = 300000,
                                .max_memory = 64u << 20,
                                .delay_us_min = 200,
                                .delay_us_max = 200};
}

static inline struct sim *begin_with(const struct sim_options *o, bool trace)
{
    static struct sim stage; /* large */
    sim_init(&stage, o, trace);
    stage.healed = true; /* nothing goes wrong but what the schedule does */
    return &stage;
}

static inline struct sim *begin(uint32_t voters, bool loss_profile, uint64_t loss_timeout_ms,
                                bool trace)
{
    struct sim_options o = plain(voters, loss_profile, loss_timeout_ms);
    return begin_with(&o, trace);
}

static inline bool end(struct sim *s, bool ok)
{
    if (!ok && !s->failed) sim_fail(s, "the schedule did not get where it should");
    sim_print_violation(s);
    ok = !s->failed;
    sim_deinit(s);
    return ok;
}

static inline void start(struct sim *s, uint32_t index)
{
    sim_peer_start(s, index, sim_peer_boot_next(s, index));
}

static inline struct node_group group_of(struct sim *s, uint32_t index)
{
    struct node_group g = {.status = VSR_RECOVERING};
    if (s->peers[index].up) node_group(s->peers[index].node, 0, &g);
    return g;
}

static inline bool normal(struct sim *s, uint32_t index)
{
    return group_of(s, index).status == VSR_NORMAL;
}

static inline bool all_normal(struct sim *s, uint32_t count)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < s->o.voters; i++)
        n += normal(s, i);
    return n >= count;
}

static inline bool wait_normal(struct sim *s, uint32_t count, uint64_t ms)
{
    for (uint64_t t = 0; t < ms && !all_normal(s, count) && !s->failed; t += STEP_MS)
        sim_run_ms(s, STEP_MS);
    return all_normal(s, count) && !s->failed;
}

static inline bool wait_peer(struct sim *s, uint32_t index, uint64_t ms)
{
    for (uint64_t t = 0; t < ms && !normal(s, index) && !s->failed; t += STEP_MS)
        sim_run_ms(s, STEP_MS);
    return normal(s, index) && !s->failed;
}

static inline bool formed(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        start(s, i);
    if (!wait_normal(s, s->o.voters, FORM_MS)) return false;
    sim_run_ms(s, 1000);
    return all_normal(s, s->o.voters);
}

static inline uint32_t primary(struct sim *s)
{
    for (uint32_t i = 0; i < s->o.voters; i++)
        if (group_of(s, i).primary) return i;
    return s->o.voters;
}

/* Publishes through @peer; true: acknowledged within @ms. */
static inline bool publish(struct sim *s, uint32_t peer, uint64_t ms)
{
    uint32_t number = sim_client_publish(s, 0, 0, true, (int)peer);
    for (uint64_t t = 0; t < ms && !s->failed; t += STEP_MS) {
        sim_run_ms(s, STEP_MS);
        if (s->publishes[number].state == SIM_PUB_ACKED) return true;
    }
    return false;
}

static inline void cut(struct sim *s, uint32_t a, uint32_t b, bool on) /* both ways */
{
    sim_net_cut(s, a, b, -1, on);
    sim_net_cut(s, b, a, -1, on);
}

static inline void link_lost(struct sim *s, uint32_t at, uint32_t of)
{
    sim_push(s, s->now_us, SIM_EV_LINK_LOST, at, of * SIM_PLANES + 1);
}

static inline struct store_position position(struct sim *s, uint32_t index)
{
    return store_position(s->peers[index].store, 0, dun_slice_str(s->channels[0].name));
}

#endif
