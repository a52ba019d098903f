/* tests/sim/sim_hot.c: uneven load. One channel has nine tenths of the data and stays busy, while
 * voters restart or pause one after the other.
 * (1) The voter becomes ready while the load goes on, with all of the history.
 * (2) Each step is charged for the bytes of snapshots that it touches, and none may be long. */
#include "sim.h"

enum {
    PUBLISH_US = 20000,
    ROUNDS = 2,
    FORM_MS = 10000,
    READY_MS = 8000,
    BYTES_PER_MS = 100000, /* of a slow host */
    STEP_MS_MAX = 15,
};

struct hot {
    struct sim *s;
    uint64_t touched[SIM_VOTERS_MAX];
    uint32_t away; /* the voter that gets no publishes */
};

static struct node_status status_of(const struct sim *s, uint32_t index)
{
    struct node_status status = {0};
    if (s->peers[index].up) node_status(s->peers[index].node, &status);
    return status;
}

static void charge(struct hot *h)
{
    for (uint32_t i = 0; i < h->s->o.voters; i++) {
        uint64_t touched = status_of(h->s, i).snapshot_bytes;
        uint64_t step_ms = touched > h->touched[i] ? (touched - h->touched[i]) / BYTES_PER_MS : 0;
        h->touched[i] = touched;
        if (step_ms > STEP_MS_MAX)
            sim_fail(h->s, "%s spends %" PRIu64 " ms on a snapshot in one step",
                     h->s->peers[i].name, step_ms);
    }
}

/* One publish, and the time until the next. */
static void load(struct hot *h)
{
    struct sim *s = h->s;
    uint32_t channel =
        s->publish_count % 10 == 0 ? 1 + s->publish_count / 10 % (s->o.channels - 1) : 0;
    uint32_t peer = (h->away + 1 + s->publish_count % (s->o.voters - 1)) % s->o.voters;
    sim_client_publish(s, 0, channel, true, (int)peer);
    uint64_t until_us = s->now_us + PUBLISH_US;
    while (sim_step(s, until_us))
        charge(h);
    if (!s->failed) s->now_us = until_us;
}

static void load_for(struct hot *h, uint64_t ms)
{
    for (uint64_t end_us = h->s->now_us + ms * 1000; h->s->now_us < end_us && !h->s->failed;)
        load(h);
}

static struct store_position position_of(const struct sim *s, uint32_t index)
{
    const struct sim_channel *c = &s->channels[0];
    return store_position(s->peers[index].store, c->group, dun_slice_str(c->name));
}

static bool caught_up(const struct sim *s, uint32_t index)
{
    struct node_status status = status_of(s, index);
    uint64_t theirs = position_of(s, (index + 1) % s->o.voters).seq;
    return status.ready && status.groups_normal == status.groups &&
           position_of(s, index).seq + 20 > theirs;
}

static void come_back(struct hot *h, bool restart)
{
    struct sim *s = h->s;
    if (restart)
        sim_peer_crash(s, h->away, true);
    else
        sim_peer_pause(s, h->away);
    load_for(h, dun_prng_range(&s->prng, 200, 2500));
    if (s->failed) return;
    if (restart)
        sim_peer_start(s, h->away, sim_peer_boot_next(s, h->away));
    else
        sim_peer_resume(s, h->away);
    h->touched[h->away] = status_of(s, h->away).snapshot_bytes; /* all that was held, in one call */
    uint64_t end_us = s->now_us + (uint64_t)READY_MS * 1000;
    while (!s->failed && !caught_up(s, h->away)) {
        load(h);
        if (s->now_us > end_us)
            sim_fail(s, "%s does not catch up with a busy channel", s->peers[h->away].name);
    }
    struct store_position at = position_of(s, h->away);
    if (!s->failed && at.seq + 1 - at.first_seq != s->o.history_size)
        sim_fail(s, "%s has only %" PRIu64 " messages of the busy channel", s->peers[h->away].name,
                 at.seq + 1 - at.first_seq);
}

void sim_hot_run(struct sim *s)
{
    struct hot h = {.s = s};
    for (uint32_t ms = 0; ms < FORM_MS && !s->formed && !s->failed; ms += 100)
        sim_run_ms(s, 100);
    while (!s->failed && position_of(s, 1).seq < s->o.history_size)
        load(&h);
    for (uint32_t round = 0; round < ROUNDS && !s->failed; round++) {
        h.away = (uint32_t)dun_prng_range(&s->prng, 0, s->o.voters - 1);
        come_back(&h, round == 0 || dun_prng_chance(&s->prng, 500000));
        load_for(&h, 300);
    }
}
