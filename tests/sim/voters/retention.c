/* tests/sim/voters/retention.c: voters whose memory and retention differ, and change while they run.
 * The first hosts run the voters, and host 5 runs an edge. */
#include "cluster/edge/client.h"
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

#include <stdio.h>

enum { PLAIN, VALUES, TREE, CHURN, LAST, NAMESPACES };
enum { ROUNDS = 4, PER_ROUND = 120, CHANNELS = 10, MEMORY = 1 << 20, SETTLE_MS = 8000, EDGE = 5 };

/* These keep all that a story counts. Only the churn does not fit. */
static const struct store_namespace usual[NAMESPACES] = {
    [PLAIN] = {.name = "", .history_size = 100, .history_ttl_ms = WORLD_TTL_MS},
    [VALUES] = {.name = "values", .history_size = 1, .history_ttl_ms = 500, .keeps_values = true},
    [TREE] = {.name = "@tree", .history_size = 100, .history_ttl_ms = WORLD_TTL_MS},
    [CHURN] = {.name = "churn", .history_size = 1, .history_ttl_ms = WORLD_TTL_MS},
    [LAST] = {.name = "last", .history_size = 100, .history_ttl_ms = WORLD_TTL_MS}};
static const char *const each[] = {"0", "1", "2", "3", "4"};

struct story {
    struct world *w;
    const char *hosts;
    uint32_t voters, kept, values, churned;
    struct store_namespace own[5][NAMESPACES];
    const char *slips[5]; /* the setting with which a voter keeps less; NULL: none */
    char text[400];       /* the data of the messages that are counted */
};

static void start_voters(struct story *s, struct world *w, uint32_t voters)
{
    *s = (struct story){.w = w, .voters = voters, .hosts = voters == 3 ? "012" : "01234"};
    memset(s->text, '1', sizeof s->text - 1);
    world_start_voters(w, s->hosts,
                       (struct host_file){.voters = voters == 3 ? "123" : "12345",
                                          .join = s->hosts,
                                          .directory = world_draw(w, 2) == 0,
                                          .namespaces = usual,
                                          .namespace_count = NAMESPACES,
                                          .max_memory = MEMORY});
    EXPECT(w, world_until_ready(w, s->hosts, 15000));
}

static void restart(struct story *s, uint32_t host)
{
    world_kill(s->w, each[host]);
    world_restart(s->w, each[host]);
    EXPECT(s->w, world_until_ready(s->w, s->hosts, 15000));
}

/* Returns the name of the setting. */
static const char *make_slip(struct world *w, struct host_file *file, struct store_namespace *own)
{
    struct store_namespace *ns = &own[world_draw(w, 2) == 0 ? PLAIN : TREE];
    switch (world_draw(w, 7)) {
    case 0: file->max_memory = (8 + world_draw(w, 32)) << 10; return "store.max_memory";
    case 1: ns->history_size = world_draw(w, 2); return "history_size";
    case 2: ns->history_ttl_ms = ns->history_meta_ttl_ms = 1000; return "history_ttl";
    case 3: ns->max_memory = 4000; return "max_memory";
    case 4: own[VALUES].value_ttl_ms = 1000; return "last_value_ttl";
    case 5: own[VALUES].keeps_values = false; return "last_value";
    default: file->namespace_count--; return "namespaces";
    }
}

static void configure(struct story *s, uint32_t host, bool slips)
{
    struct host_file *file = &s->w->hosts[host].file, before = *file;
    file->namespaces = memcpy(s->own[host], usual, sizeof usual);
    file->namespace_count = NAMESPACES;
    file->max_memory = MEMORY;
    s->slips[host] = slips ? make_slip(s->w, file, s->own[host]) : NULL;
    bool reloads =
        file->max_memory == before.max_memory && file->namespace_count >= before.namespace_count;
    if (reloads && world_draw(s->w, 3) != 0)
        world_reload(s->w, host);
    else
        restart(s, host);
    world_run(s->w, 1200);
}

/* Publishes once to each of @count new channels. */
static void churn(struct story *s, uint32_t count, size_t bytes)
{
    static const char data[4000];
    char name[32];
    for (uint32_t i = 0; i < count; i++) {
        (void)snprintf(name, sizeof name, "churn:%u", s->churned++);
        struct node_event ev = {.type = NODE_EV_SUBMIT,
                                .submit = {.cookie = NODE_COOKIE_NONE,
                                           .channel = dun_slice_str(name),
                                           .data = dun_slice(data, bytes)}};
        while (!world_event(s->w, i % s->voters, ev) && !s->w->failed)
            world_run(s->w, 1);
        world_run(s->w, i % 4 == 0);
    }
}

static void publish_round(struct story *s, uint32_t round)
{
    static const char *const prefixes[] = {"", "@tree:a/", "last:", "values:"};
    char name[32];
    for (uint32_t i = 0; i < PER_ROUND; i++) {
        uint32_t host = world_draw(s->w, s->voters), kind = i % DUN_COUNT(prefixes);
        const struct store_namespace *ns = &s->w->hosts[host].file.namespaces[VALUES];
        bool value = kind + 1 == DUN_COUNT(prefixes);
        (void)snprintf(name, sizeof name, "%s%u", prefixes[kind],
                       value ? s->values++ : round * CHANNELS / 2 + world_draw(s->w, CHANNELS));
        struct node_event ev = {.submit = {.channel = dun_slice_str(name),
                                           .data = dun_slice_str(value ? "value" : s->text)}};
        ev.submit.options.keep = value && ns->keeps_values;
        ev.submit.options.value_ttl_ms = value ? ns->value_ttl_ms : 0;
        s->kept += !value;
        if (world_submit(s->w, host, ev)) continue;
        /* A small voter has little room for values, and refuses them. */
        EXPECT(s->w, s->w->reply.err == DUN_E_STATE_FULL && value);
        s->values--;
    }
}

static bool has_all(const struct story *s, uint32_t host)
{
    return world_count(s->w, host, s->text) == s->kept &&
           world_count(s->w, host, "value") == s->values;
}

static void expect_settled(const struct story *s)
{
    world_run(s->w, SETTLE_MS);
    for (uint32_t host = 0; host < s->voters; host++) {
        struct node_status status = world_status(s->w, host);
        for (uint32_t g = 0; g < WORLD_GROUPS; g++)
            store_check(s->w->hosts[host].store, g);
        if (s->slips[host] == NULL)
            EXPECT(s->w, has_all(s, host) && status.retention.setting == NULL);
        else
            EXPECT(s->w, status.retention.setting != NULL &&
                             strcmp(status.retention.setting, s->slips[host]) == 0 &&
                             status.groups_primary == 0);
    }
}

/* A message that the settings of a majority keep is still there, and a corrected voter gets it back. */
static void unequal_voters(struct world *w)
{
    struct story s;
    start_voters(&s, w, world_draw(w, 3) == 0 ? 5 : 3);
    uint32_t churned = world_draw(w, 2) * 300; /* so that all stores are full */
    for (uint32_t round = 0; round < ROUNDS && !w->failed; round++) {
        uint32_t first = world_draw(w, s.voters), other = (first + s.voters - 1) % s.voters;
        for (uint32_t i = 0; i < s.voters / 2; i++)
            configure(&s, (first + i) % s.voters, true);
        publish_round(&s, round);
        churn(&s, churned, 4000);
        expect_settled(&s);
        restart(&s, other);
        EXPECT(w, has_all(&s, other)); /* it has not copied from a voter that keeps less */
        expect_settled(&s);
        for (uint32_t i = 0; i < s.voters / 2; i++)
            configure(&s, (first + i) % s.voters, false);
        expect_settled(&s);
    }
}

bool sim_unequal_voters(bool trace)
{
    return world_tell(unequal_voters, 20, trace);
}

/* A primary that is short of room for idempotency keys does not make the others forget theirs. */
static void keys_beside_small_voter(struct world *w)
{
    struct story s;
    char key[16];
    start_voters(&s, w, 3);
    w->hosts[0].file.max_memory = 8 << 10;
    w->hosts[1].file.namespace_count--; /* so that it takes no group from the small voter */
    restart(&s, 0);
    restart(&s, 1);
    world_run(w, SETTLE_MS);
    world_kill(w, "2");
    for (uint32_t i = 0; i < 200; i++) {
        if (i == 100) world_run(w, 2 * (uint64_t)DUN_IDEMPOTENCY_KEEP_MS);
        (void)snprintf(key, sizeof key, "%u", i % 100);
        EXPECT(w, world_publish(w, 1, i % 100 % WORLD_CHANNELS, key) &&
                      w->reply.duplicate == (i >= 100));
    }
    EXPECT(w, world_status(w, 0).groups_primary != 0);
}

bool sim_keys_beside_small_voter(bool trace)
{
    return world_tell(keys_beside_small_voter, 4, trace);
}

static void start_edge(struct world *w)
{
    world_start(
        w, EDGE,
        (struct host_file){
            .name = "n6", .join = "012", .namespaces = usual, .namespace_count = NAMESPACES});
    EXPECT(w, world_until_ready(w, "5", 15000));
}

static void open_at_edge(struct world *w, const char *channel)
{
    struct edge_request r = {.type = EDGE_OPEN,
                             .turn = world_status(w, EDGE).edge.turn,
                             .cookie = EDGE_COOKIE_NONE,
                             .channel = dun_slice_str(channel)};
    EXPECT(w, world_event(w, EDGE, (struct node_event){.type = NODE_EV_EDGE, .edge = &r}));
}

/* A voter that copies a group tells its clients and its edges if, and only if, they have missed something. */
static void skipped_by_copy(struct world *w)
{
    struct story s;
    start_voters(&s, w, 3);
    for (uint32_t voter = 1; voter < 3; voter++)
        w->cut[EDGE][voter][NODE_REPLICATION] = true;
    start_edge(w);
    open_at_edge(w, "live");
    struct node_event live = {.submit = {.channel = dun_slice_str("live"),
                                         .data = dun_slice_str(s.text),
                                         .options.skip_history = true}};
    world_run(w, 1000);
    EXPECT(w, world_submit(w, 1, live));
    world_run(w, 1000);
    EXPECT(w, w->hosts[0].unnumbered == 1 && w->hosts[EDGE].unnumbered == 1);
    bool skips = live.submit.options.skip_history = world_draw(w, 3) != 0;
    world_cut(w, "0", "12", true);
    world_run(w, 3000);
    for (int i = 0; i < 100; i++) /* more than the logs hold */
        EXPECT(w, world_submit(w, 1, live));
    world_cut(w, "0", "12", false);
    EXPECT(w, world_until_ready(w, "0125", 30000));
    world_run(w, 3000);
    EXPECT(w, (w->hosts[0].misses != 0) == skips && (w->hosts[EDGE].misses != 0) == skips);
}

bool sim_skipped_by_copy(bool trace)
{
    return world_tell(skipped_by_copy, 12, trace);
}

static struct store_position position_at(const struct world *w, uint32_t host, const char *channel)
{
    struct dun_slice name = dun_slice_str(channel);
    return store_position(w->hosts[host].store, store_group_of(name, WORLD_GROUPS), name);
}

/* Channels that an edge has open keep their positions at every voter, while many others lose theirs. */
static void waiting_beside_churn(struct world *w)
{
    enum { WAITING = 40 };
    struct story s;
    struct store_position first[WAITING];
    char names[WAITING][32];
    start_voters(&s, w, 3);
    start_edge(w);
    uint64_t epoch = store_group_epoch(w->hosts[0].store, 0);
    for (uint32_t i = 0; i < WAITING; i++) {
        (void)snprintf(names[i], sizeof names[i], "churn:waiting-%u", i);
        struct node_event ev = {
            .submit = {.channel = dun_slice_str(names[i]), .data = dun_slice_str("1")}};
        EXPECT(w, i % 2 == 0 || world_submit(w, EDGE, ev));
        open_at_edge(w, names[i]);
        while ((first[i] = position_at(w, EDGE, names[i])).epoch == 0 && !w->failed)
            world_run(w, 1);
        churn(&s, 2000, 1);
        if (i % 10 == 9) restart(&s, world_draw(w, 3));
        if (i == WAITING / 2) world_run(w, 120000); /* longer than the first lease */
    }
    world_run(w, SETTLE_MS);
    EXPECT(w, store_group_epoch(w->hosts[0].store, 0) > epoch);
    for (uint32_t i = 0; i < 3 * WAITING; i++) {
        struct store_position now = position_at(w, i % 3, names[i / 3]);
        EXPECT(w, now.epoch == first[i / 3].epoch && now.seq == first[i / 3].seq);
    }
}

bool sim_waiting_beside_churn(bool trace)
{
    return world_tell(waiting_beside_churn, 2, trace);
}
