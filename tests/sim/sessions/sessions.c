/* tests/sim/sessions/sessions.c: MQTT clients use the table of sessions at three voters and an edge, while
 * peers crash, freeze, are cut off and copy state. A client often reconnects elsewhere, and its old
 * connection goes on publishing until a request fails. In the tree, as the voters report it:
 * (1) A connection's messages are an unbroken run, with all that were acknowledged and none that was fenced.
 * (2) Nothing of a connection follows its will, or anything of the next connection of its client.
 * (3) Each will appears exactly once, unless its connection has asked to discard it.
 * (4) Each message with QoS 2 appears exactly once, though its client repeats it after a reconnect.
 * (5) A slot of a share never has two holders.
 * (6) All voters report the same messages, and end with the same state.
 * (7) A client's events alternate, and enclose what it publishes. The last one says that it is gone. */
#include "tests/sim/sessions/stories.h"

#include "base/alloc.h"
#include "store/internal_channels.h"
#include "store/sessions/clean.h"
#include "store/sessions/command.h"
#include "tests/sim/identity/world.h"

#define ROOT "@t:"
#define EVENTS ROOT "$events"

enum { VOTERS = 3, PEERS = 4, CLIENTS = 8, PERSISTENT = 4 /* the first clients */ };
enum { CONNS_MAX = 4096, OFFSETS_MAX = 1 << 17, TURN_MS = 10, FAULTS = 4, SHARE_ID = 1 };

/* What a request is. The data of a message is a struct stamp with one of the first three. */
enum kind { PLAIN, ONCE /* QoS 2 */, WILL, ATTACH, DETACH, RELEASE, OTHER };

struct stamp {
    uint16_t kind, conn;
    uint32_t count; /* of the connection's PLAIN messages, or of the client's ONCE messages */
};

enum stage { ATTACHING, OPEN, CLOSING, DETACHING, OVER };

struct conn {
    uint32_t client, host;
    enum stage stage;
    uint64_t number;
    uint32_t sent;
    uint32_t fenced;   /* its first PLAIN message that the fence has refused, or 0 */
    uint32_t recalled; /* a bit for each slot that it has yet to return */
    uint64_t unreleased;
    bool attached, discards_will, awaits_once;
    /* The tree has shown these. */
    uint32_t published;
    bool has_ended, will_published;
};

struct client {
    uint16_t conn; /* its newest */
    uint32_t once; /* the ONCE message that it is at, which is also the packet identifier */
    bool must_release;
    /* The tree has shown these. */
    uint16_t last_conn;
    uint32_t once_published;
    bool is_connected;
};

struct lease {
    uint16_t holder;
    uint64_t number;
};

struct fleet {
    struct world *w;
    struct client clients[CLIENTS];
    struct conn conns[CONNS_MAX]; /* by id, from 1 */
    struct lease leases[SESSION_SLOTS];
    uint16_t last_conn;
    uint32_t restarts[PEERS];
    uint64_t head, hashes[OFFSETS_MAX];
    uint32_t fenced, spared_repeats, returns;
};

/* ---- the checks on the tree ---- */

static void check_message(struct fleet *f, struct stamp l)
{
    struct conn *c = &f->conns[l.conn];
    struct client *client = &f->clients[c->client];
    EXPECT(f->w, !c->has_ended);
    if (client->last_conn != l.conn && client->last_conn != 0) {
        struct conn *old = &f->conns[client->last_conn];
        EXPECT(f->w, old->will_published || old->discards_will);
        old->has_ended = true;
    }
    client->last_conn = l.conn;
    c->attached = true;
    EXPECT(f->w, client->is_connected == (l.kind != WILL));
    if (l.kind == WILL) c->has_ended = c->will_published = true;
    if (l.kind == ONCE) client->once_published++;
    if (l.kind == ONCE) EXPECT(f->w, l.count == client->once_published);
    if (l.kind != PLAIN) return;
    c->published++;
    EXPECT(f->w, l.count == c->published && (c->fenced == 0 || l.count < c->fenced));
}

static void check_event(struct fleet *f, struct dun_slice json)
{
    static const char id[] = "\"client_id\":\"";
    const uint8_t *at = memmem(json.data, json.len, id, strlen(id));
    struct client *client = &f->clients[at[strlen(id)] - 'a'];
    client->is_connected = !client->is_connected;
    EXPECT(f->w, dun_slice_starts(json, client->is_connected ? "{\"event\":\"connected\""
                                                             : "{\"event\":\"disconnected\""));
}

static void take_notice(struct fleet *f, const struct session_entry *n)
{
    struct conn *c = &f->conns[n->conn];
    if (n->type == SESSION_UNRELEASED) c->unreleased = n->id;
    if (n->type == SESSION_RECALLED) c->recalled |= 1U << n->slot;
    if (n->type != SESSION_LENT) return;
    struct lease *l = &f->leases[n->slot];
    const struct conn *old = &f->conns[l->holder];
    EXPECT(f->w, l->holder == 0 || old->will_published || old->discards_will);
    *l = (struct lease){(uint16_t)n->conn, n->lease};
}

static void take_commit(struct fleet *f, const struct store_msg *m)
{
    struct dun_slice channel = dun_slice(m->channel, m->channel_len);
    if (!dun_slice_starts(channel, ROOT)) return;
    uint64_t hash = store_fixed_hash(channel) + store_fixed_hash(m->data);
    EXPECT(f->w, m->seq < OFFSETS_MAX && (f->head == 0 || m->seq <= f->head + 1));
    if (f->w->failed) return;
    if (m->seq <= f->head) {
        EXPECT(f->w, f->hashes[m->seq] == hash);
        return;
    }
    f->head = m->seq;
    f->hashes[m->seq] = hash;
    if (store_is_session_channel(channel)) {
        struct session_entry n;
        for (struct mp_reader r = mp_reader(m->data); session_entry_read(&r, &n);)
            take_notice(f, &n);
        return;
    }
    if (dun_slice_is(channel, EVENTS)) {
        check_event(f, m->data);
        return;
    }
    struct stamp l;
    memcpy(&l, m->data.data, sizeof l);
    check_message(f, l);
}

/* ---- the connections ---- */

static void take_reply(struct fleet *f, struct stamp l, dun_err err)
{
    struct conn *c = &f->conns[l.conn];
    struct client *client = &f->clients[c->client];
    EXPECT(f->w, err != DUN_E_MALFORMED && err != DUN_E_VERSION);
    if (l.kind == DETACH) c->stage = err == DUN_OK ? OVER : CLOSING;
    if (l.kind == PLAIN && err == DUN_OK) EXPECT(f->w, l.count <= c->published);
    if (l.kind == PLAIN && err == DUN_E_CONFLICT) {
        EXPECT(f->w, l.count > c->published);
        if (c->fenced == 0) c->fenced = l.count;
        f->fenced++;
    }
    if (err != DUN_OK && c->stage < CLOSING) c->stage = CLOSING;
    if (err != DUN_OK) return;
    c->attached |= l.kind == ATTACH;
    if (l.kind == ATTACH && c->stage == ATTACHING) c->stage = OPEN;
    if (client->conn != l.conn) return; /* the client has left this connection */
    if (l.kind == ATTACH && c->unreleased == client->once) {
        f->spared_repeats += !client->must_release;
        client->must_release = true;
    }
    if (l.kind != ONCE && l.kind != RELEASE) return;
    EXPECT(f->w, client->once_published == client->once);
    client->must_release = l.kind == ONCE;
    client->once += l.kind == RELEASE;
    c->awaits_once = false;
}

static void observe(void *ctx, uint32_t host, const struct node_out *out)
{
    struct fleet *f = ctx;
    for (uint32_t i = 0; host < VOTERS && i < out->commit_count; i++)
        take_commit(f, out->commits[i].msg);
    for (uint32_t i = 0; i < out->reply_count; i++) {
        struct stamp l;
        memcpy(&l, &out->replies[i].cookie, sizeof l);
        take_reply(f, l, out->replies[i].err);
    }
}

static void submit(struct fleet *f, struct stamp l, struct node_event ev)
{
    ev.type = NODE_EV_SUBMIT;
    memcpy(&ev.submit.cookie, &l, sizeof l);
    ev.submit.options.fence.conn = l.conn;
    if (!world_event(f->w, f->conns[l.conn].host, ev)) take_reply(f, l, DUN_E_UNREADY);
}

static void send_command(struct fleet *f, uint16_t conn, enum kind kind, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    struct node_event ev = {.submit.options.fence.has_commands = true};
    e.conn = conn;
    if (kind == ATTACH)
        session_entry_write(&data, &(struct session_entry){.type = SESSION_ANNOUNCE,
                                                           .filter = dun_slice_str(EVENTS)});
    session_entry_write(&data, &e);
    ev.submit.channel = session_channel(dun_slice_str(ROOT), 0, name);
    ev.submit.data = dun_buf_view(&data);
    if (e.type >= SESSION_SUBSCRIBE) ev.submit.options.fence.number = ++f->conns[conn].number;
    submit(f, (struct stamp){(uint16_t)kind, conn, 0}, ev);
    dun_buf_deinit(&data);
}

static void publish(struct fleet *f, struct stamp l)
{
    struct node_event ev = {
        .submit = {.channel = dun_slice_str(ROOT "topic"), .data = dun_slice(&l, sizeof l)}};
    ev.submit.options.fence.number = ++f->conns[l.conn].number;
    if (l.kind == ONCE) ev.submit.options.fence.packet_id = (uint16_t)l.count;
    /* A publish may fail on its way, while later ones of its connection are under way too. */
    if (l.kind == ONCE || world_draw(f->w, 50) != 0) submit(f, l, ev);
}

static bool runs(const struct fleet *f, uint32_t host)
{
    return f->w->hosts[host].node != NULL && !f->w->hosts[host].frozen;
}

static void reconnect(struct fleet *f, uint32_t client, uint32_t host)
{
    EXPECT(f->w, f->last_conn + 1 < CONNS_MAX);
    if (!runs(f, host) || f->w->failed) return;
    struct stamp l = {WILL, ++f->last_conn, 0};
    struct dun_buf will = {0};
    const struct store_op op = {
        .type = STORE_OP_PUBLISH,
        .publish = {.channel = dun_slice_str(ROOT "will"), .data = dun_slice(&l, sizeof l)}};
    store_op_encode(&op, &will);
    f->conns[l.conn] = (struct conn){.client = client, .host = host};
    f->clients[client].conn = l.conn;
    send_command(f, l.conn, ATTACH,
                 (struct session_entry){.type = SESSION_ATTACH,
                                        .worker = host + 1ULL,
                                        .expiry_s = client < PERSISTENT ? 3600 : 0,
                                        .peer = dun_slice_str(f->w->hosts[host].file.name),
                                        .client = dun_slice(&"abcdefgh"[client], 1),
                                        .will = dun_buf_view(&will)});
    dun_buf_deinit(&will);
}

static void return_slot(struct fleet *f, uint16_t conn)
{
    struct conn *c = &f->conns[conn];
    uint32_t slot = (uint32_t)__builtin_ctz(c->recalled);
    c->recalled &= c->recalled - 1;
    if (f->leases[slot].holder != conn) return;
    f->leases[slot].holder = 0;
    f->returns++;
    send_command(f, conn, OTHER,
                 (struct session_entry){.type = SESSION_SAVE_SLOT,
                                        .id = SHARE_ID,
                                        .flags = SESSION_RETURNS,
                                        .slot = slot,
                                        .lease = f->leases[slot].number,
                                        .seq = f->head});
}

static void use_connection(struct fleet *f, uint16_t conn)
{
    struct conn *c = &f->conns[conn];
    const struct client *client = &f->clients[c->client];
    uint32_t choice = world_draw(f->w, 400);
    if (c->number == 0 && c->client % 2 == 0) {
        send_command(f, conn, OTHER,
                     (struct session_entry){.type = SESSION_SUBSCRIBE,
                                            .id = SHARE_ID,
                                            .seq = f->head + 1,
                                            .filter = dun_slice_str("$share/g/topic")});
    } else if (choice < 2) {
        c->discards_will = choice == 0;
        c->stage = CLOSING;
    } else if (choice < 60) {
        publish(f, (struct stamp){PLAIN, conn, ++c->sent});
    } else if (choice < 120 && c->recalled != 0) {
        return_slot(f, conn);
    } else if (choice < 160 && c->client < PERSISTENT && client->conn == conn && !c->awaits_once) {
        struct session_entry release = {.type = SESSION_RELEASE, .id = client->once};
        c->awaits_once = true;
        if (client->must_release) {
            send_command(f, conn, RELEASE, release);
            return;
        }
        publish(f, (struct stamp){ONCE, conn, client->once});
        if (world_draw(f->w, 10) == 0) f->clients[c->client].conn = 0; /* it misses the reply */
    }
}

/* A peer that ends takes its connections along, and leaves their wills to the primary. */
static void lose_connections(struct fleet *f, uint32_t host)
{
    for (uint16_t conn = 1; conn <= f->last_conn; conn++)
        if (f->conns[conn].host == host) f->conns[conn].stage = OVER;
}

static void take_turn(struct fleet *f, bool clients_connect)
{
    for (uint32_t host = 0; host < PEERS; host++) {
        if (f->restarts[host] != f->w->hosts[host].restarts) lose_connections(f, host);
        f->restarts[host] = f->w->hosts[host].restarts;
    }
    for (uint16_t conn = 1; conn <= f->last_conn; conn++) {
        struct conn *c = &f->conns[conn];
        if (c->stage == OPEN && runs(f, c->host)) use_connection(f, conn);
        if (c->stage != CLOSING || !runs(f, c->host)) continue;
        c->stage = DETACHING;
        send_command(f, conn, DETACH,
                     (struct session_entry){.type = SESSION_DETACH,
                                            .flags = c->discards_will ? 0 : SESSION_WITH_WILL});
    }
    for (uint32_t i = 0; clients_connect && i < CLIENTS; i++) {
        uint16_t conn = f->clients[i].conn;
        bool is_closed = conn == 0 || f->conns[conn].stage >= CLOSING;
        /* Some clients are so patient that the primary ends a frozen connection first. */
        uint32_t turns = is_closed ? 20 : i % 4 == 3 ? 3000 : 100;
        if (world_draw(f->w, turns) == 0) reconnect(f, i, world_draw(f->w, PEERS));
    }
    world_run(f->w, TURN_MS);
}

static void run_clients(struct fleet *f, uint64_t ms)
{
    for (uint64_t t = 0; t < ms && !f->w->failed; t += TURN_MS)
        take_turn(f, true);
}

/* ---- the story ---- */

static void disturb(struct fleet *f, uint32_t host, uint32_t fault)
{
    struct world *w = f->w;
    const char hosts[] = {(char)('0' + host), '\0'};
    uint64_t ms = 200 + world_draw(w, 3) * (SESSIONS_GRACE_MS - world_draw(w, 1000));
    if (fault == 0) world_kill(w, hosts);
    if (fault == 1) world_crash(w, hosts);
    if (fault <= 1) lose_connections(f, host);
    w->hosts[host].frozen = fault == 2;
    world_cut(w, hosts, "0123", fault == 3);
    run_clients(f, ms);
    w->hosts[host].frozen = false;
    world_cut(w, hosts, "0123", false);
    if (fault <= 1) world_restart(w, hosts);
    run_clients(f, 2000);
    EXPECT(w, world_until_ready(w, "0123", 20000));
}

static bool is_settled(const struct fleet *f)
{
    for (const struct conn *c = f->conns + 1; c <= f->conns + f->last_conn; c++)
        if (c->stage != OVER || (c->attached && !c->will_published && !c->discards_will))
            return false;
    return true;
}

/* The edge dies with its connections, the others close, and no client returns. */
static void settle(struct fleet *f)
{
    struct world *w = f->w;
    uint32_t group = store_group_of(dun_slice_str(ROOT), WORLD_GROUPS);
    reconnect(f, CLIENTS - 1, PEERS - 1);
    world_run(w, 200);
    world_kill(w, "3");
    lose_connections(f, PEERS - 1);
    for (struct conn *c = f->conns + 1; c <= f->conns + f->last_conn; c++)
        if (c->stage < CLOSING) c->stage = CLOSING;
    for (uint32_t ms = 0; ms < 30000 && !is_settled(f) && !w->failed; ms += TURN_MS)
        take_turn(f, false);
    EXPECT(w, is_settled(f));
    world_run(w, 1000);
    for (uint32_t i = 0; i < CLIENTS; i++)
        EXPECT(w, !f->clients[i].is_connected);
    for (uint32_t host = 0; host < VOTERS; host++) {
        struct store_stats stats;
        store_stats(w->hosts[host].store, &stats);
        store_check(w->hosts[host].store, group);
        EXPECT(w, stats.sessions == PERSISTENT);
        EXPECT(w,
               store_digest(w->hosts[host].store, group) == store_digest(w->hosts[0].store, group));
    }
}

static void mqtt_sessions(struct world *w)
{
    static const struct store_namespace spaces[] = {
        {.name = "", .history_size = 10, .history_ttl_ms = WORLD_TTL_MS},
        {.name = "@t", .history_size = 10, .history_ttl_ms = WORLD_TTL_MS}};
    struct host_file file = {.voters = "123",
                             .join = "012",
                             .directory = w->seed % 2 == 0,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces)};
    struct fleet *f = dun_calloc(1, sizeof *f);
    f->w = w;
    for (uint32_t i = 0; i < CLIENTS; i++)
        f->clients[i].once = 1;
    world_start_voters(w, "012", file);
    file.name = "n4";
    file.directory = false;
    world_start(w, PEERS - 1, file);
    EXPECT(w, world_until_ready(w, "0123", 10000));
    w->observe = observe;
    w->observe_ctx = f;
    run_clients(f, 3000);
    for (uint32_t fault = 0; fault < FAULTS && !w->failed; fault++)
        disturb(f, world_draw(w, PEERS), (fault + (uint32_t)w->seed) % FAULTS);
    if (!w->failed) settle(f);
    EXPECT(w, f->fenced != 0 && f->spared_repeats != 0 && f->returns != 0);
    w->observe = NULL;
    dun_free(f);
}

bool sim_mqtt_sessions(bool trace)
{
    return world_tell(sim_tell_deliveries, 2, trace) && world_tell(mqtt_sessions, 8, trace);
}
