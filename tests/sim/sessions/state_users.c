/* tests/sim/sessions/state_users.c: users fill the state through three voters and an edge, while voters crash
 * and copy state. Requests come one at a time, and the story keeps its own account of each user.
 * (1) A user grows if, and only if, it holds less than four times the room below the ceiling.
 * (2) All voters charge each user what the story does, also after a restart or a copy. */
#include "tests/sim/sessions/stories.h"

#include "store/sessions/command.h"
#include "store/state_memory.h"
#include "tests/sim/identity/world.h"

#include <stdio.h>

#define ROOT "@t:"

enum {
    VOTERS = 3,
    PEERS = 4,
    LIMIT = 1 << 18,
    CEILING = LIMIT / 4 * 5,
    VALUE_MAX = 6000,
    STEPS = 240
};
enum user { CAMERA, FLEET, COMMON, DOOR, USERS };
enum way { VALUE, SESSION, WILL, WAYS };

static const char *const names[USERS] = {"camera", "fleet", "", "door"};

struct story {
    struct world *w;
    uint64_t conn, held[USERS];
    uint32_t host, refused[USERS];
};

static uint64_t state_bytes(const struct story *s)
{
    struct store_stats stats;
    world_run(s->w, 4 * s->w->delay_ms_max + 100); /* until all voters have applied it */
    store_stats(s->w->hosts[0].store, &stats);
    return stats.state_bytes;
}

static void submit(struct story *s, struct node_event ev)
{
    EXPECT(s->w, world_submit(s->w, s->host, ev) || s->w->reply.err == DUN_E_STATE_FULL);
}

static void send_command(struct story *s, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    e.conn = s->conn;
    e.worker = s->host + 1ULL;
    e.peer = dun_slice_str(s->w->hosts[s->host].file.name);
    e.client = dun_slice(&s->conn, sizeof s->conn);
    session_entry_write(&data, &e);
    submit(s, (struct node_event){
                  .submit = {.channel = session_channel(dun_slice_str(ROOT), 0, name),
                             .data = dun_buf_view(&data),
                             .options.fence = {.conn = s->conn, .has_commands = true}}});
    dun_buf_deinit(&data);
}

/* Tries to leave more state behind. Returns the bytes of the connection that count while that is judged. */
static uint64_t try_growth(struct story *s, enum user user, enum way way, uint64_t before)
{
    static const char text[VALUE_MAX];
    char name[32];
    (void)snprintf(name, sizeof name, "%s%u", user == COMMON ? "" : ROOT, (unsigned)++s->conn);
    struct node_event ev = {.submit = {.channel = dun_slice_str(name), .options.keep = true}};
    /* No step may take most of the room, because another rule would refuse it. */
    bool is_small = way == WILL || user >= COMMON;
    ev.submit.data = dun_slice(text, 1 + world_draw(s->w, is_small ? 500 : VALUE_MAX));
    if (user == COMMON) {
        submit(s, ev);
        return 0;
    }
    struct dun_buf will = {0};
    const struct store_op op = {
        .type = STORE_OP_PUBLISH,
        .publish = {.channel = ev.submit.channel, .data = ev.submit.data, .options.keep = true}};
    if (way == WILL) store_op_encode(&op, &will);
    send_command(s, (struct session_entry){.type = SESSION_ATTACH,
                                           .expiry_s = way == SESSION ? 3600 : 0,
                                           .user = dun_slice_str(names[user]),
                                           .will = dun_buf_view(&will)});
    dun_buf_deinit(&will);
    uint64_t connection = way == VALUE ? state_bytes(s) - before : 0;
    ev.submit.options.fence = (struct store_fence){.conn = s->conn, .number = 1};
    if (way == VALUE) submit(s, ev);
    send_command(s, (struct session_entry){.type = SESSION_DETACH, .flags = SESSION_WITH_WILL});
    return connection;
}

static void take_step(struct story *s, enum user user, enum way way)
{
    uint64_t before = 0;
    for (uint32_t i = 0; i < USERS; i++)
        before += s->held[i];
    s->host = world_draw(s->w, PEERS);
    uint64_t connection = try_growth(s, user, way, before), after = state_bytes(s);
    bool may_grow = s->held[user] + connection < 4 * (CEILING - before - connection);
    EXPECT(s->w, after < CEILING && (may_grow ? after > before : after == before));
    s->held[user] += after - before;
    s->refused[user] += !may_grow;
}

static void check_voter(const struct story *s, uint32_t host)
{
    struct store_state_users users;
    store_check_all(s->w->hosts[host].store);
    store_state_largest_users(s->w->hosts[host].store, &users);
    for (uint32_t user = 0; user < USERS; user++) {
        uint64_t bytes = 0;
        for (uint32_t i = 0; i < users.count; i++)
            if (strcmp(users.at[i].name, names[user]) == 0) bytes = users.at[i].bytes;
        EXPECT(s->w, bytes == s->held[user]);
    }
}

static void restart_voter(struct story *s)
{
    const char hosts[] = {(char)('0' + world_draw(s->w, VOTERS)), '\0'};
    world_kill(s->w, hosts);
    world_run(s->w, 500);
    world_restart(s->w, hosts);
    EXPECT(s->w, world_until_ready(s->w, "0123", 20000));
    world_run(s->w, 5000);
    for (uint32_t host = 0; host < VOTERS; host++)
        check_voter(s, host);
}

static void state_users(struct world *w)
{
    static const struct store_namespace spaces[] = {{.name = ""}, {.name = "@t"}};
    static const enum user turns[] = {CAMERA, CAMERA, CAMERA, FLEET, FLEET, COMMON};
    struct host_file file = {.voters = "123",
                             .join = "012",
                             .directory = w->seed % 2 == 0,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = 4ULL * LIMIT};
    struct story s = {.w = w};
    world_start_voters(w, "012", file);
    file.name = "n4";
    file.directory = false;
    file.max_memory = 0; /* The limit of an edge must not count. */
    world_start(w, PEERS - 1, file);
    EXPECT(w, world_until_ready(w, "0123", 10000));
    world_run(w, 2000);
    for (uint32_t step = 1; step <= STEPS && !w->failed; step++) {
        enum user user = turns[world_draw(w, DUN_COUNT(turns))];
        take_step(&s, user, step % 2 == 0 ? VALUE : (enum way)world_draw(w, WAYS));
        if (step % (STEPS / 3) == 0) restart_voter(&s);
    }
    for (enum user user = CAMERA; user < DOOR; user++)
        while (s.refused[user] == 0 && !w->failed)
            take_step(&s, user, VALUE);
    for (enum way way = VALUE; way < WAYS && !w->failed; way++)
        take_step(&s, DOOR, way);
    EXPECT(w, s.refused[DOOR] == 0);
}

bool sim_state_users(bool trace)
{
    return world_tell(state_users, 4, trace);
}
