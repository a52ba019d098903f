/* tests/sim/voters/positions.c: the position of an idle channel, while others in its slot are
 * forgotten. */
#include "cluster/edge/client.h"
#include "store/source.h"
#include "store/state/parked.h"
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

#include <stdio.h>

enum { EDGE = 3, BRIEF_MS = 3000, DROPPED_MS = 2 * BRIEF_MS, NAME_SIZE = 32 };

static const struct store_namespace namespaces[] = {
    {.name = "", .history_size = 10, .history_ttl_ms = 300000},
    {.name = "brief",
     .history_size = 10,
     .history_ttl_ms = BRIEF_MS,
     .history_meta_ttl_ms = BRIEF_MS}};

struct story {
    struct world *w;
    char text[NAME_SIZE];
    struct dun_slice channel;
    uint32_t group, names_used;
};

static void begin_story(struct story *s, struct world *w)
{
    *s = (struct story){.w = w};
    (void)snprintf(s->text, sizeof s->text, "brief:user-%u", world_draw(w, 1000));
    s->channel = dun_slice_str(s->text);
    s->group = store_group_of(s->channel, WORLD_GROUPS);
    struct host_file file = {.voters = "123",
                             .join = "012",
                             .directory = world_draw(w, 2),
                             .namespaces = namespaces,
                             .namespace_count = DUN_COUNT(namespaces)};
    world_start_voters(w, "012", file);
    EXPECT(w, world_until_ready(w, "012", 15000));
}

static void publish(const struct story *s, struct dun_slice channel)
{
    EXPECT(s->w, world_submit(s->w, 0,
                              (struct node_event){
                                  .submit = {.channel = channel, .data = dun_slice_str("1")}}));
}

/* Lets @count new channels of the story's group come and go, all in its channel's slot if
 * @in_slot. */
static void churn(struct story *s, uint32_t count, bool in_slot)
{
    uint32_t slot = store_place_key(s->channel).slot;
    while (count != 0) {
        char text[NAME_SIZE];
        (void)snprintf(text, sizeof text, "brief:%u", s->names_used++);
        struct dun_slice name = dun_slice_str(text);
        if (store_group_of(name, WORLD_GROUPS) != s->group ||
            (in_slot && store_place_key(name).slot != slot))
            continue;
        publish(s, name);
        count--;
    }
    world_run(s->w, DROPPED_MS);
}

static struct store_position position_at(const struct story *s, uint32_t host)
{
    return store_position(s->w->hosts[host].store, s->group, s->channel);
}

/* What a client that resumes from @from is told at each voter. */
static void expect_verdict(const struct story *s, struct store_position from,
                           enum log_verdict verdict)
{
    struct log_query q = {
        .has_position = true, .epoch = from.epoch, .seq = from.seq, .trust = LOG_SYNCED};
    for (uint32_t host = 0; host < 3; host++) {
        struct log_span span = {.pos = position_at(s, host)};
        span.pos.continues =
            store_epoch_continues(s->w->hosts[host].store, s->group, s->channel, from.epoch);
        EXPECT(s->w, log_compare(&q, &span) == verdict && span.next == from.seq);
    }
}

/* A backend reads the position of an empty channel, before or after its slot has first forgotten
 * another. */
static void empty_positions(struct world *w)
{
    struct story s;
    begin_story(&s, w);
    churn(&s, STORE_PARKED_PER_SLOT + world_draw(w, 2) * world_draw(w, 20), true);
    struct store_position read = position_at(&s, 0);
    churn(&s, 1 + world_draw(w, 3), true);
    EXPECT(w, read.seq == 0 && position_at(&s, 0).epoch > read.epoch);
    expect_verdict(&s, read, LOG_MOVED);
    if (w->seed % 2 != 0) { /* Its first message comes, and is then dropped and forgotten. */
        publish(&s, s.channel);
        world_run(w, 300);
        expect_verdict(&s, read, LOG_MOVED);
        EXPECT(w, position_at(&s, 1).first_seq == 1 && position_at(&s, 1).seq == 1);
        world_run(w, DROPPED_MS);
        churn(&s, STORE_PARKED_PER_SLOT, true);
        EXPECT(w, position_at(&s, 1).seq == 0);
    } else { /* A majority loses its state, and may have had a message. */
        world_crash(w, "12");
        w->hosts[1].file.directory = w->hosts[2].file.directory = false;
        world_restart(w, "12");
        world_run(w, 3000);
        EXPECT(w, world_until_ready(w, "012", 20000));
    }
    expect_verdict(&s, read, LOG_GAP);
}

bool sim_empty_positions(bool trace)
{
    return world_tell(empty_positions, 16, trace);
}

/* A client leaves at any moment of its channel's lease, for nearly history_ttl. The primary may
 * change. */
static void hold_outlasts_client(struct world *w)
{
    struct story s;
    begin_story(&s, w);
    churn(&s, STORE_PARKED_SLOTS / 2, false); /* From now on the group has holds. */
    struct host_file file = {"e1", .join = "012", .namespaces = namespaces,
                             .namespace_count = DUN_COUNT(namespaces)};
    world_start(w, EDGE, file);
    EXPECT(w, world_until_ready(w, "3", 15000));
    struct edge_request open = {.type = EDGE_OPEN,
                                .turn = world_status(w, EDGE).edge.turn,
                                .cookie = EDGE_COOKIE_NONE,
                                .channel = s.channel};
    EXPECT(w, world_event(w, EDGE, (struct node_event){.type = NODE_EV_EDGE, .edge = &open}));
    publish(&s, s.channel);
    world_run(w, 1000 + (w->seed - 1) % 4 * (150000 + world_draw(w, 100000)));
    struct store_position last = position_at(&s, 0);
    world_crash(w, "3");
    world_restart(w, (const char *[]){"0", "1", "2"}[world_draw(w, 3)]);
    world_run(w, 280000);
    churn(&s, STORE_PARKED_PER_SLOT + 1, true);
    expect_verdict(&s, last, LOG_HELD);
    world_run(w, 1300000); /* No hold lasts for ever. */
    churn(&s, STORE_PARKED_PER_SLOT + 1, true);
    expect_verdict(&s, last, LOG_GAP);
}

bool sim_hold_outlasts_client(bool trace)
{
    return world_tell(hold_outlasts_client, 4, trace);
}
