/* tests/sim/schedules_files.c: schedules in which only one peer's files still have the history. */
#include "stage.h"

enum { LEARNER = 3 };

/* Three voters in memory, and a fourth peer with a data directory. */
static struct sim *begin_with_learner(bool trace)
{
    struct sim_options o = plain(4, true, 0);
    o.founders = 3;
    o.directories = 1U << LEARNER;
    o.sync_us_max = 1000;
    return begin_with(&o, trace);
}

/* A peer with a data directory that is no voter still holds all groups. */
bool sim_learner_saves_history(bool trace)
{
    struct sim *s = begin_with_learner(trace);
    if (!formed(s) || !publish(s, LEARNER, 1000)) return end(s, false);
    struct store_position before = position(s, LEARNER);
    for (uint32_t i = 0; i < LEARNER; i++)
        sim_peer_crash(s, i, true);
    for (uint32_t i = 0; i < LEARNER; i++)
        start(s, i);
    bool ok = wait_normal(s, 4, FORM_MS) && publish(s, 0, 3000);
    ok = ok && position(s, 0).epoch != before.epoch && position(s, 0).seq == before.seq + 1;
    if (ok) sim_converge(s, AGREE_MS);
    return end(s, ok);
}

static bool all_report(struct sim *s, const char *code)
{
    struct node_status now;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        node_status(s->peers[i].node, &now);
        if (strcmp(now.code, code) != 0) return false;
    }
    return true;
}

/* As above, but that peer is killed too, and has not synced its files. All say whose files they
 * wait for. The operator goes on without them. */
bool sim_files_at_non_voter(bool trace)
{
    struct sim *s = begin_with_learner(trace);
    if (!formed(s) || !publish(s, LEARNER, 1000)) return end(s, false);
    sim_run_ms(s, 2000);
    for (uint32_t i = 0; i <= LEARNER; i++)
        sim_peer_crash(s, i, true);
    for (uint32_t i = LEARNER + 1; i-- > 0;)
        start(s, i);
    sim_run_ms(s, 8000);
    if (!all_report(s, "files_at_non_voter")) return end(s, false);
    sim_peer_crash(s, LEARNER, true);
    sim_run_ms(s, AGREE_MS);
    return end(s, publish(s, 0, 3000));
}

/* The first peer that enters an era other than @old_era; s->o.voters if none does in time. */
static uint32_t wait_new_era(struct sim *s, uint64_t old_era)
{
    uint64_t until_us = s->now_us + AGREE_MS * 1000ULL;
    while (!s->failed && sim_step(s, until_us))
        for (uint32_t i = 0; i < s->o.voters; i++)
            if (normal(s, i) && group_of(s, i).log_era != old_era) return i;
    return s->o.voters;
}

static bool holds_first_publish(struct sim *s, uint32_t index)
{
    const struct sim_channel *c = &s->channels[0];
    struct store_msg *m = NULL;
    uint32_t count = 0;
    if (store_read(s->peers[index].store, c->group, dun_slice_str(c->name), 0, &m, 1, &count) !=
            DUN_OK ||
        count != 1)
        return false;
    struct dun_buf first = {0};
    sim_attempt_data(s, 0, &first);
    bool same = dun_slice_eq(dun_buf_view(&first), m->data);
    dun_buf_deinit(&first);
    store_msg_unref(m);
    return same;
}

/* A peer begins an era, and crashes before another has copied it. It returns as a seed. The other
 * members have only voted. @restarts: these peers restart before; 0: the era is the founding. */
static bool era_left_to_seed(uint32_t directories, uint32_t restarts, bool trace)
{
    struct sim_options o = plain(5, true, 0);
    o.directories = directories;
    o.groups = 2;
    o.sync_us_max = 1000;
    struct sim *s = begin_with(&o, trace);
    if (restarts != 0 && !(formed(s) && publish(s, 0, 3000))) return end(s, false);
    if (restarts != 0) sim_run_ms(s, 3000); /* until the files have it */
    uint64_t old_era = group_of(s, 0).log_era;
    for (uint32_t i = 0; i < o.voters; i++)
        if ((restarts >> i & 1) != 0) sim_peer_crash(s, i, true);
    for (uint32_t i = 0; i < o.voters; i++)
        if (!s->peers[i].up) start(s, i);
    uint32_t first = wait_new_era(s, old_era);
    if (first == o.voters) return end(s, false);
    sim_net_split(s, 1U << first, true);
    sim_run_ms(s, 1500);
    sim_peer_crash(s, first, true);
    sim_net_clear(s);
    start(s, first);
    sim_converge(s, AGREE_MS);
    return end(s, restarts == 0 || holds_first_publish(s, o.voters - 1));
}

bool sim_era_only_in_seed(bool trace)
{
    return era_left_to_seed(0x1, 0x1f, trace) &&  /* the others have no state */
           era_left_to_seed(0x3, 0x1c, trace) &&  /* one has the log of the last era */
           era_left_to_seed(0x1f, 0x1f, trace) && /* all have a seed of the last era */
           era_left_to_seed(0x1f, 0, trace);
}
