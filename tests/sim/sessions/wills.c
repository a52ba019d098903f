/* tests/sim/sessions/wills.c: wills that come late, after the death of a peer or after a grace.
 * (1) A dead peer's will replaces a value from long before the death, and its connection's own, but no later one.
 * (2) A will with a grace is published once, and only if its client stays away for that long. */
#include "tests/sim/sessions/stories.h"

#include "store/envelope.h"
#include "store/group.h"
#include "store/sessions/clean.h"
#include "store/sessions/command.h"
#include "tests/sim/identity/world.h"

#define ROOT "@t:"

enum { VOTERS = 3, PEERS = 4, GRACE_S = 30 };

/* Each device has a topic of its own, which is named by this letter. */
enum device { GONE = 'a', JUST_CAME, RETURNS, OVERRULED, RESTS, COMES_BACK, DEVICES_END };

struct story {
    struct world *w;
    uint64_t last_conn, head;
    uint32_t wills[DEVICES_END];
};

static void observe(void *ctx, uint32_t host, const struct node_out *out)
{
    struct story *s = ctx;
    for (uint32_t i = 0; host < VOTERS && i < out->commit_count; i++) {
        const struct store_msg *m = out->commits[i].msg;
        if (m->channel_len != sizeof ROOT || m->seq <= s->head) continue;
        s->head = m->seq;
        s->wills[(int)m->channel[sizeof ROOT - 1]] += m->data.data[0] == '0';
    }
}

static void submit(struct story *s, uint32_t host, struct node_event ev)
{
    for (int tries = 0; tries < 100; tries++) {
        if (world_submit(s->w, host, ev)) return;
        world_run(s->w, 100);
    }
    EXPECT(s->w, false);
}

static void send_command(struct story *s, uint32_t host, uint64_t conn, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    session_entry_write(&data, &e);
    submit(s, host,
           (struct node_event){.submit = {.channel = session_channel(dun_slice_str(ROOT), 0, name),
                                          .data = dun_buf_view(&data),
                                          .options.fence = {.conn = conn, .has_commands = true}}});
    dun_buf_deinit(&data);
}

/* Connects @device under the id @client, with the will "0". Returns its connection. */
static uint64_t attach(struct story *s, uint32_t host, enum device device, char client)
{
    const char topic[] = {'@', 't', ':', (char)device};
    const char tags[1 + STORE_ENVELOPE_HEAD] = {0, STORE_ENVELOPE_WILL, client};
    struct dun_buf will = {0};
    store_op_encode(&(struct store_op){.type = STORE_OP_PUBLISH,
                                       .publish = {.channel = dun_slice(topic, sizeof topic),
                                                   .data = dun_slice_str("0"),
                                                   .tags = dun_slice(tags, sizeof tags),
                                                   .options.keep = true}},
                    &will);
    send_command(s, host, ++s->last_conn,
                 (struct session_entry){.type = SESSION_ATTACH,
                                        .worker = host + 1ULL,
                                        .flags = SESSION_CLEAN,
                                        .peer = dun_slice_str(s->w->hosts[host].file.name),
                                        .user = dun_slice_str("fleet"),
                                        .client = dun_slice(&client, 1),
                                        .will = dun_buf_view(&will)});
    dun_buf_deinit(&will);
    return s->last_conn;
}

/* Gives the topic of @device the value "1". Without a connection, the server's API does that. */
static void write_value(struct story *s, uint32_t host, enum device device, char client,
                        uint64_t conn)
{
    const char topic[] = {'@', 't', ':', (char)device};
    const char tags[1 + STORE_ENVELOPE_HEAD] = {0, 1, client};
    submit(
        s, host,
        (struct node_event){
            .submit = {.channel = dun_slice(topic, sizeof topic),
                       .data = dun_slice_str("1"),
                       .tags = dun_slice(tags, conn != 0 ? sizeof tags : 0),
                       .options = {.keep = true, .fence = {.conn = conn, .number = conn != 0}}}});
}

static void expect_device(struct story *s, enum device device, uint8_t value, uint32_t wills)
{
    const char topic[] = {'@', 't', ':', (char)device};
    const struct dun_slice name = dun_slice(topic, sizeof topic);
    EXPECT(s->w, s->wills[device] == wills);
    for (uint32_t host = 0; host < VOTERS; host++) {
        struct store *store = s->w->hosts[host].store;
        if (s->w->hosts[host].node == NULL) continue;
        struct store_group *g = &store->groups[store_group_of(name, WORLD_GROUPS)];
        const struct store_channel *c = store_group_find(g, store_name_hash(store, name), name);
        const struct store_msg *m = c != NULL ? store_value_of(&g->values, c) : NULL;
        EXPECT(s->w, m != NULL && m->data.data[0] == value);
    }
}

static void tell_death(struct story *s, uint32_t victim, bool restarts)
{
    const char hosts[] = {(char)('0' + victim), '\0'};
    uint32_t other = (victim + 1) % VOTERS;
    (void)attach(s, victim, GONE, 'a');
    (void)attach(s, victim, RETURNS, 'c');
    (void)attach(s, victim, OVERRULED, 'd');
    write_value(s, other, GONE, 0, 0);
    world_run(s->w, 20000);
    write_value(s, victim, JUST_CAME, 'b', attach(s, victim, JUST_CAME, 'b'));
    (s->w->seed / 8 % 2 == 0 ? world_kill : world_crash)(s->w, hosts);
    write_value(s, other, RETURNS, 'C', attach(s, other, RETURNS, 'C'));
    write_value(s, other, OVERRULED, 0, 0);
    if (restarts) world_restart(s->w, hosts);
    world_run(s->w, 4 * SESSIONS_GRACE_MS);
    expect_device(s, GONE, '0', 1);
    expect_device(s, JUST_CAME, '0', 1);
    expect_device(s, RETURNS, '1', 0);
    expect_device(s, OVERRULED, '1', 1);
    if (!restarts) world_restart(s->w, hosts);
    EXPECT(s->w, world_until_ready(s->w, "0123", 30000));
}

static void tell_grace(struct story *s, uint32_t host)
{
    const char hosts[] = {(char)('0' + (host + 1) % VOTERS), '\0'};
    for (enum device device = RESTS; device <= COMES_BACK; device++) {
        uint64_t conn = attach(s, host, device, (char)device);
        write_value(s, host, device, (char)device, conn);
        send_command(s, host, 0,
                     (struct session_entry){.type = SESSION_LEAVE,
                                            .conn = conn,
                                            .flags = SESSION_WITH_WILL,
                                            .reason = SESSION_END_PEER_STOPPED,
                                            .delay_s = GRACE_S,
                                            .ago_ms = 1000});
    }
    uint64_t end_ms = s->w->now_ms + GRACE_S * 1000ULL;
    world_crash(s->w, hosts);
    world_restart(s->w, hosts);
    EXPECT(s->w, world_until_ready(s->w, "0123", 20000));
    (void)attach(s, host, COMES_BACK, COMES_BACK);
    world_run(s->w, end_ms - s->w->now_ms - 2000);
    expect_device(s, RESTS, '1', 0);
    world_run(s->w, 5000);
    expect_device(s, RESTS, '0', 1);
    expect_device(s, COMES_BACK, '1', 0);
}

static void late_wills(struct world *w)
{
    static const struct store_namespace spaces[] = {
        {.name = "", .history_size = 10, .history_ttl_ms = WORLD_TTL_MS},
        {.name = "@t", .history_size = 10, .history_ttl_ms = WORLD_TTL_MS}};
    struct host_file file = {.voters = "123",
                             .join = "012",
                             .directory = w->seed % 3 == 0,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces)};
    struct story s = {.w = w};
    world_start_voters(w, "012", file);
    file.name = "n4";
    file.directory = false;
    world_start(w, PEERS - 1, file);
    EXPECT(w, world_until_ready(w, "0123", 10000));
    w->observe = observe;
    w->observe_ctx = &s;
    tell_death(&s, w->seed % PEERS, w->seed / PEERS % 2 == 0);
    if (!w->failed) tell_grace(&s, world_draw(w, PEERS));
    w->observe = NULL;
}

bool sim_late_wills(bool trace)
{
    return world_tell(late_wills, 32, trace);
}
