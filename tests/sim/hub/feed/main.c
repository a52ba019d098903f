/* tests/sim/hub/feed/main.c: runs the model; see model.h.
 * Usage: feed_model [--edge | --patterns | --one-partition] FIRST_SEED LAST_SEED [MUTATION | all]
 * With --patterns, every second seed has an edge. --one-partition is --patterns over such a topic.
 * With a mutation (store/feed_rules.h), it succeeds if one of the seeds finds that fault. */
#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "tests/sim/hub/feed/model.h"
#include "transport/hub/hub.h"

enum { FAULT_STEPS = 1000, CALM_STEPS_MAX = 4000, QUIET_STEPS = 10 };

int dun_mutation;
struct tally tally;
static bool with_edge, with_patterns, with_one_partition;

static void write_record(struct model *m, uint32_t key)
{
    uint32_t partition = key < KEYS ? m->keys[key].partition : below(m, m->partition_count);
    struct partition *p = &m->partitions[partition];
    if (p->end == RECORDS_MAX) return;
    if (key < KEYS) m->keys[key].written = true;
    p->records[p->end++] = (struct record){.key = key,
                                           .padding = one_in(m, 100) ? 5000 : below(m, 40),
                                           .step = m->step,
                                           .unreadable = one_in(m, 150)};
}

/* Key 0 is busy, and each further one is quieter. */
static void produce(struct model *m)
{
    if (m->trip.moves_left > 0 && m->step < m->trip.quiet_until) return;
    for (uint32_t key = 0; key < KEYS; key++)
        if (one_in(m, 3U << key)) write_record(m, key);
    if (one_in(m, 5)) write_record(m, KEYS);
    if (!one_in(m, 150)) return;
    uint32_t key = one_in(m, 2) ? 0 : below(m, KEYS);
    for (uint32_t n = below(m, 300); n > 0; n--)
        write_record(m, key);
}

/* Peers read partitions at their own pace, so only a move after a pause has an order. */
static bool move_key(struct model *m, uint32_t key, uint32_t partition)
{
    struct key *k = &m->keys[key];
    for (uint32_t i = 0; i < PEERS; i++)
        if (!peer_has_read_all(m->peers[i])) return false;
    if (!k->written) return false;
    k->moves++;
    k->partition = partition;
    write_record(m, key);
    return true;
}

static uint32_t other_partition(struct model *m, uint32_t key)
{
    return (m->keys[key].partition + 1 + below(m, PARTITIONS - 1)) % PARTITIONS;
}

/* After a trip, the key's seqs at home may adjoin, so they do not show that it was away. */
static void move_keys(struct model *m)
{
    struct trip *t = &m->trip;
    uint32_t key = below(m, KEYS);
    if (t->moves_left > 0) {
        if (!move_key(m, t->key, t->moves_left == 1 ? t->home : other_partition(m, t->key))) return;
        tally.returns += --t->moves_left == 0;
    } else if (one_in(m, 250)) {
        move_key(m, key, other_partition(m, key));
    } else if (one_in(m, 400)) {
        *t = (struct trip){key, m->keys[key].partition, 2, m->step + QUIET_STEPS};
        write_record(m, key);
    }
}

static void start_peer(struct model *m, uint32_t i)
{
    if (m->patterns == PATTERNS_LATEST)
        m->peers[i] = peer_create(m, 1, UINT32_MAX);
    else
        m->peers[i] = peer_create(m, 1 + below(m, 30), one_in(m, 2) ? 0 : below(m, 400));
    if (with_edge) edge_voter_start(m, i);
}

static void end_clients(struct model *m, struct hub *h)
{
    bool orderly = one_in(m, 2);
    if (orderly) hub_drain(h, UINT32_MAX);
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++) {
        if (c->sock.hub == h && orderly) client_step(m, c);
        if (c->sock.hub == h) sock_close(&c->sock);
    }
}

static void stop_peer(struct model *m, uint32_t i)
{
    end_clients(m, peer_hub(m->peers[i]));
    if (with_edge) edge_voter_stop(m, i);
    peer_destroy(m->peers[i]);
}

static void disturb(struct model *m)
{
    if (one_in(m, m->kafka_down ? 60 : 600)) m->kafka_down = !m->kafka_down;
    if (!m->separate_topics && !with_one_partition && m->patterns <= PATTERNS_PLAIN) move_keys(m);
    if (one_in(m, 300)) {
        struct partition *p = &m->partitions[below(m, m->partition_count)];
        p->low += below(m, p->end - p->low + 1);
    }
    if (one_in(m, 400)) {
        uint32_t i = below(m, PEERS);
        stop_peer(m, i);
        start_peer(m, i);
        oracle_restart(m);
    }
    if (with_edge && one_in(m, 400)) {
        end_clients(m, edge_hub(m));
        edge_restart(m);
    }
}

static void step(struct model *m)
{
    m->step++;
    if (!m->calm) disturb(m);
    if (!m->calm) produce(m);
    for (uint32_t i = 0; i < PEERS; i++)
        peer_step(m->peers[i]);
    if (with_patterns) peer_step(m->plain_peer);
    if (with_edge) edge_step(m);
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        client_step(m, c);
}

static bool is_complete(struct model *m, bool must)
{
    return oracle_complete(m, must) && views_complete(m, must);
}

static void run_seed(uint64_t seed)
{
    struct model *m = dun_calloc(1, sizeof *m);
    m->seed = seed;
    dun_prng_seed(&m->prng, seed);
    m->separate_topics = seed % 5 == 0 && !with_patterns;
    m->partition_count = with_one_partition ? 1 : PARTITIONS;
    if (with_patterns) {
        /* The oracle reads a round's position in its epoch, which has none with one partition. */
        m->patterns =
            (enum patterns)(PATTERNS_PLAIN + (with_one_partition ? seed / 4 % 2 : seed % 3));
        with_edge = seed % 2 == 0;
    }
    bool other_partitioner = one_in(m, 2) && !m->separate_topics;
    for (uint32_t key = 0; key < KEYS; key++)
        m->keys[key].partition =
            other_partitioner ? below(m, m->partition_count) : partitioner(m, key);
    if (with_edge) edge_create(m);
    for (uint32_t i = 0; i < PEERS; i++)
        start_peer(m, i);
    if (with_patterns) m->plain_peer = peer_create_plain(m);
    for (uint32_t i = 0; i < CLIENTS; i++)
        client_init(m, &m->clients[i], i);
    while (m->step < FAULT_STEPS)
        step(m);
    m->calm = true;
    m->kafka_down = false;
    while (!is_complete(m, m->step == FAULT_STEPS + CALM_STEPS_MAX))
        step(m);
    for (struct client *c = m->clients; c < m->clients + CLIENTS; c++)
        sock_close(&c->sock);
    for (uint32_t i = 0; i < PEERS; i++)
        stop_peer(m, i);
    if (with_patterns) peer_destroy(m->plain_peer);
    if (with_edge) edge_destroy(m);
    dun_free(m);
}

static void find_mutations(struct run *r)
{
#define X(rule, name, text) run_mutation(r, BREAK_##rule, #name);
    FEED_MUTATION_MAP(X)
    with_edge = true;
    FEED_EDGE_MUTATION_MAP(X)
    with_patterns = true;
    FEED_PATTERN_MUTATION_MAP(X)
    with_one_partition = true;
    FEED_ONE_PART_MUTATION_MAP(X)
#undef X
}

static bool report_tally(void)
{
    bool all = true;
#define X(name) all &= run_report_count(#name, tally.name);
    if (with_patterns) {
        PATTERN_TALLY_MAP(X)
        if (with_one_partition) return all;
        PARTS_TALLY_MAP(X)
        return all;
    }
    TALLY_MAP(X)
    if (!with_edge) return all;
    EDGE_TALLY_MAP(X)
#undef X
    return all;
}

int main(int argc, char **argv)
{
    with_edge = argc > 1 && strcmp(argv[1], "--edge") == 0;
    with_one_partition = argc > 1 && strcmp(argv[1], "--one-partition") == 0;
    with_patterns = with_one_partition || (argc > 1 && strcmp(argv[1], "--patterns") == 0);
    argc -= with_edge || with_patterns;
    argv += with_edge || with_patterns;
    struct run r = {.command = "feed_model [--edge | --patterns | --one-partition]",
                    .run_seed = run_seed,
                    .find_mutations = find_mutations,
                    .report_tally = report_tally};
    return run_main(&r, argc, argv);
}
