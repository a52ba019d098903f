/* tests/sim/hub/tree/main.c: runs the model; see model.h.
 * Usage: tree_model FIRST_SEED LAST_SEED [MUTATION | all]
 * With a mutation (store/pattern/tree_rules.h), it succeeds if one of the seeds finds that fault. */
#include "base/alloc.h"
#include "store/pattern/tree_rules.h"
#include "tests/sim/hub/tree/model.h"

enum { FAULT_STEPS = 700, CALM_STEPS_MAX = 2000 };

int dun_mutation;
struct tally tally;

/* Half of the seeds have no such events. */
static uint32_t maybe(struct model *m, uint32_t mean_steps)
{
    return one_in(m, 2) ? 0 : mean_steps / 2 + below(m, mean_steps);
}

static void choose_mix(struct model *m)
{
    static const uint64_t conflations[] = {0, 0, HUB_CONFLATION_SLOW, 300};
    static const uint32_t kept[] = {0, 5, 50, 100};
    struct mix *mix = &m->mix;
    mix->conflation_ms = conflations[m->seed % DUN_COUNT(conflations)];
    mix->kept_percent = kept[below(m, DUN_COUNT(kept))];
    mix->padding = one_in(m, 2) ? 20 : 600;
    mix->drop = maybe(m, 30);
    mix->drop_in_walk = maybe(m, 15);
    mix->removal = maybe(m, 40);
    mix->era = maybe(m, 400);
    mix->snapshot = maybe(m, 40);
    mix->overflow = maybe(m, 100);
    mix->burst = maybe(m, 60);
    mix->deletion = maybe(m, 3);
    mix->announces = !one_in(m, 3);
    mix->has_grants = one_in(m, 4);
    m->width = one_in(m, 2) ? 3 + (int)below(m, 3) : WIDTH_MAX;
}

static void choose_grants(struct model *m)
{
    m->grants[0] = (struct name){2, {PLUS, PLUS}};
    for (size_t i = 0; i < DUN_COUNT(m->grants); i++) {
        if (i > 0) m->grants[i] = name_random_pattern(m);
        name_write(&m->grants[i], m->grant_texts[i]);
    }
}

static uint32_t some_channel(struct model *m)
{
    return one_in(m, 3) ? 3 * below(m, FAVOURITES / 3) : below(m, m->channel_count);
}

static void disturb(struct model *m)
{
    for (uint32_t n = one_in(m, m->mix.burst) ? below(m, 300) : below(m, 5); n > 0; n--)
        log_publish(m, one_in(m, 10) ? NO_CHANNEL : some_channel(m));
    if (one_in(m, m->mix.drop)) log_drop(m, 1 + below(m, m->channel_count / 2));
    if (one_in(m, m->mix.removal)) log_remove_history(m, some_channel(m));
    if (one_in(m, m->mix.deletion)) log_delete(m, some_channel(m), one_in(m, 2));
    if (one_in(m, m->mix.era)) peer_begin_era(m->peers[below(m, PEERS)]);
}

static void step(struct model *m)
{
    m->step++;
    m->now_ms += STEP_MS;
    m->wall_ms += STEP_MS;
    if (!m->calm) disturb(m);
    for (uint32_t i = 0; i < PEERS; i++)
        peer_step(m->peers[i]);
    if (m->edge != NULL) edge_step(m);
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        client_step(m, c);
}

/* Steps until all clients have all. If there is a channel @busy, it gets messages, and values are deleted,
 * until all rounds have ended. */
static void settle(struct model *m, uint32_t busy)
{
    for (uint32_t i = 0; !oracle_complete(m, i == CALM_STEPS_MAX); i++) {
        bool in_round = false;
        for (const struct client *c = m->clients; c < m->clients + CLIENTS; c++)
            in_round |= c->cursors->in_round;
        if (busy != NO_CHANNEL && in_round && i % 4 == 0) log_publish(m, busy);
        if (busy != NO_CHANNEL && in_round && i % 10 == 0)
            log_delete(m, below(m, m->channel_count), false);
        step(m);
    }
}

/* T1: these rounds take longer than the history of a busy channel may last. */
static void run_slow_rounds(struct model *m)
{
    uint32_t busy = 0;
    m->mix.kept_percent = 100;
    m->mix.padding = 600;
    for (uint32_t channel = 0; channel < m->channel_count; channel++)
        if (name_matches(m->grants, &m->channels[channel])) log_publish(m, busy = channel);
    settle(m, NO_CHANNEL);
    m->mix.kept_percent = 50 * below(m, 3);
    m->mix.padding = 20;
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        if (c->transport == WEBSOCKET) client_begin_slowly(c, m->grants);
    settle(m, busy);
}

static void run_seed(uint64_t seed)
{
    struct model *m = dun_calloc(1, sizeof *m);
    m->seed = seed;
    m->now_ms = 5000000;
    m->wall_ms = 1700000000000;
    dun_prng_seed(&m->prng, seed);
    choose_mix(m);
    names_init(m);
    choose_grants(m);
    log_init(m);
    for (uint32_t i = 0; i < PEERS; i++)
        m->peers[i] = peer_create(m, i);
    if (seed % 3 == 0) edge_create(m);
    for (uint32_t i = 0; i < CLIENTS; i++)
        client_init(m, &m->clients[i], i);
    while (m->step < FAULT_STEPS)
        step(m);
    m->calm = true;
    settle(m, NO_CHANNEL);
    run_slow_rounds(m);
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        sock_close(&c->sock);
    if (m->edge != NULL) edge_destroy(m);
    for (uint32_t i = 0; i < PEERS; i++)
        peer_destroy(m->peers[i]);
    log_deinit(m);
    dun_free(m);
}

static void find_mutations(struct run *r)
{
#define X(rule, name, text) run_mutation(r, BREAK_##rule, #name);
    TREE_MUTATION_MAP(X)
#undef X
}

static bool report_tally(void)
{
    bool all = true;
#define X(name) all &= run_report_count(#name, tally.name);
    TALLY_MAP(X)
#undef X
    return all;
}

int main(int argc, char **argv)
{
    struct run r = {.command = "tree_model",
                    .run_seed = run_seed,
                    .find_mutations = find_mutations,
                    .report_tally = report_tally};
    return run_main(&r, argc, argv);
}
