/* transport/presence/control.c: see the header. */
#include "transport/presence/control.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/mp.h"
#include "transport/codec/json.h"
#include "transport/codec/utf8.h"
#include "transport/hub/bus/relay.h"
#include "transport/hub/cursor/cursor.h"
#include "transport/presence/call_time.h"
#include "transport/presence/client_index.h"
#include "transport/presence/state.h"

/* A command has its last element only if it names a session. */
enum { ELEMENTS = 9, ELEMENTS_WITH_SESSION = 10 };

enum { REMEMBER_MS = 20000 /* longer than anybody repeats a query */, REMEMBERED_MAX = 1 << 16 };

/* A command that was carried out here. Its repeat must not reach clients that have come since. */
struct command {
    struct dun_map_node node; /* its hash is that of the command, which has a random number */
    struct dun_slist_node in_age;
    uint64_t at_ms, count;
};

static bool names_somebody(const struct control *o)
{
    return o->user.len > 0 || o->client.len > 0 || o->session.len > 0;
}

void control_write(const struct control *o, uint64_t number, struct dun_buf *out)
{
    DUN_ASSERT(names_somebody(o));
    mp_write_array(out, o->session.len > 0 ? ELEMENTS_WITH_SESSION : ELEMENTS);
    mp_write_uint(out, number);
    mp_write_uint(out, (uint64_t)o->kind);
    mp_write_bytes(out, o->user);
    mp_write_bytes(out, o->client);
    mp_write_bytes(out, o->keep);
    mp_write_bytes(out, o->channel);
    mp_write_uint(out, o->code);
    mp_write_bytes(out, o->reason);
    mp_write_bytes(out, o->terms);
    if (o->session.len > 0) mp_write_bytes(out, o->session);
}

static bool read_control(struct dun_slice bytes, struct control *o)
{
    struct mp_reader r = mp_reader(bytes);
    uint32_t elements = mp_read_array(&r, ELEMENTS_WITH_SESSION);
    mp_read_uint(&r); /* its number */
    uint64_t kind = mp_read_uint(&r);
    o->kind = (enum control_kind)kind;
    o->user = mp_read_bytes(&r, CONTROL_MAX);
    o->client = mp_read_bytes(&r, CONTROL_MAX);
    o->keep = mp_read_bytes(&r, CONTROL_MAX);
    o->channel = mp_read_bytes(&r, DUN_CHANNEL_MAX);
    uint64_t code = mp_read_uint(&r);
    o->code = (uint16_t)code;
    o->reason = mp_read_bytes(&r, CONTROL_REASON_MAX);
    o->terms = mp_read_bytes(&r, CONTROL_MAX);
    o->session = dun_slice("", 0);
    if (elements == ELEMENTS_WITH_SESSION) {
        o->session = mp_read_bytes(&r, RELAY_KEY_BYTES);
        if (o->session.len != RELAY_KEY_BYTES) return false;
    }
    if (kind >= CONTROL_SUBSCRIBE && json_check_type(o->terms, JSON_OBJECT) != DUN_OK) return false;
    return mp_at_end(&r) && elements >= ELEMENTS && kind <= CONTROL_REFRESH && code <= UINT16_MAX &&
           names_somebody(o) && utf8_valid(o->reason);
}

static bool is_kept(struct dun_slice keep, struct dun_slice id)
{
    while (keep.len > 0 && keep.len > keep.data[0]) {
        size_t n = keep.data[0];
        if (dun_slice_eq(dun_slice(keep.data + 1, n), id)) return true;
        keep = dun_slice(keep.data + 1 + n, keep.len - 1 - n);
    }
    return false;
}

static bool concerns(const struct control *o, const struct session *s)
{
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client who = {0};
    if (s->phase != SESSION_OPEN) return false;
    s->proto->identify(s, id, &who);
    return (o->user.len == 0 || dun_slice_eq(o->user, who.user)) &&
           (o->client.len == 0 || dun_slice_eq(o->client, who.id)) && !is_kept(o->keep, who.id);
}

/* The caller's clock and this peer's may disagree about the second in which a command was called. */
struct call_window {
    uint64_t earliest_s, latest_s;
};

static struct call_window call_window_of(const struct hub *h, const struct control *o)
{
    struct call_time t;
    if (call_time_read(o->terms, &t) != DUN_OK)
        return (struct call_window){h->wall_ms / 1000, UINT64_MAX};
    /* A delay on the way makes this later, so the command spares less. */
    uint64_t ours_s = (t.ago_ms < h->wall_ms ? h->wall_ms - t.ago_ms : 0) / 1000;
    uint64_t theirs_s = t.at_ms / 1000;
    return ours_s < theirs_s ? (struct call_window){ours_s, theirs_s}
                             : (struct call_window){theirs_s, ours_s};
}

static bool subscribe_client(const struct control *o, struct call_window call, struct session *s)
{
    if (sub_find(s, o->channel) != NULL || s->proto->subscribe == NULL ||
        !s->proto->subscribe(s, o->channel, o->terms))
        return false;
    /* The repeats of an earlier unsubscribe must spare it, and any later unsubscribe must not. */
    struct sub *sub = sub_find(s, o->channel);
    if (sub != NULL) sub_set_issued_s(sub, call.earliest_s);
    return true;
}

static bool carry_out(const struct control *o, struct call_window call, struct session *s)
{
    if (o->kind == CONTROL_UNSUBSCRIBE) {
        struct sub *sub = sub_find(s, o->channel);
        if (sub == NULL || sub_issued_s(sub) > call.latest_s) return false;
        s->proto->unsubscribe(s, sub);
        return true;
    }
    if (s->issued_s > call.latest_s) return false;
    if (o->kind == CONTROL_DISCONNECT) {
        s->proto->disconnect(s, o->code, o->reason);
        return true;
    }
    if (o->kind == CONTROL_REFRESH) return s->proto->refresh(s, o->terms);
    return subscribe_client(o, call, s);
}

static uint64_t run_command(struct hub *h, struct dun_slice bytes)
{
    struct control o;
    if (!read_control(bytes, &o)) return 0;
    struct call_window call = call_window_of(h, &o);
    if (o.session.len > 0 || o.client.len > 0) {
        struct session *s =
            o.session.len > 0 ? relay_find(h, o.session.data) : client_index_find(h, o.client);
        return s != NULL && concerns(&o, s) && carry_out(&o, call, s);
    }
    /* A client that is disconnected here stays in the index until its worker frees the session. */
    struct client_walk walk = client_index_walk(h, CLIENT_USER, o.user);
    uint64_t count = 0;
    for (struct session *s; (s = client_index_next(&walk)) != NULL;)
        count += concerns(&o, s) && carry_out(&o, call, s);
    return count;
}

static struct command *oldest_command(const struct presence *p)
{
    return DUN_ITEM(dun_slist_first(&p->commands_by_age), struct command, in_age);
}

static void forget_oldest(struct presence *p)
{
    struct command *c = DUN_CONTAINER(dun_slist_pop(&p->commands_by_age), struct command, in_age);
    dun_map_remove(&p->commands, &c->node);
    dun_free(c);
}

uint64_t control_run(struct hub *h, struct dun_slice bytes)
{
    struct presence *p = presence_of(h);
    uint64_t hash = hub_hash(h, bytes);
    struct command *c = DUN_ITEM(dun_map_get(&p->commands, hash), struct command, node);
    if (c != NULL) return c->count;
    uint64_t count = run_command(h, bytes);
    if (p->commands.count == REMEMBERED_MAX) forget_oldest(p);
    c = dun_malloc(sizeof *c);
    *c = (struct command){.at_ms = h->now_ms, .count = count};
    dun_map_insert(&p->commands, &c->node, hash);
    dun_slist_append(&p->commands_by_age, &c->in_age);
    return count;
}

void control_tick(struct hub *h)
{
    struct presence *p = presence_of(h);
    while (p->commands.count > 0 && h->now_ms >= oldest_command(p)->at_ms + REMEMBER_MS)
        forget_oldest(p);
}

void control_deinit(struct hub *h)
{
    struct presence *p = presence_of(h);
    while (p->commands.count > 0)
        forget_oldest(p);
    dun_map_deinit(&p->commands);
}

uint32_t control_cost(const struct hub *h, struct dun_slice bytes)
{
    struct control o;
    if (!read_control(bytes, &o)) return 0;
    return o.session.len > 0 || o.client.len > 0 ? 1 : client_index_count(h, CLIENT_USER, o.user);
}
