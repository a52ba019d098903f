/* transport/presence/webhook.c: see the header. */
#include "transport/presence/webhook.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/codec/json_obj.h"
#include "transport/hub/conn/backend.h"
#include "transport/hub/options.h"
#include "transport/presence/state.h"

enum {
    FIRST_MS = 1000,          /* until the first voter sends */
    NEXT_MS = 5000,           /* and from each voter to the next */
    FLICKER_MS = 500,         /* a channel may be empty so long, as between two polls */
    BODY_SOFT_MAX = 48 * 1024 /* of a request; then the word to the other peers fits a packet */
};

enum event { NONE, OCCUPIED, VACATED, DISCONNECTED };

/* A channel that is occupied, or anything with an event that is due. */
struct subject {
    struct dun_map_node node;
    struct dun_list_node in_due;
    uint64_t due_ms, wall_ms; /* since when; its last change */
    enum event state, sent;   /* sent: in the request under way */
    uint32_t workers;         /* with subscribers */
    bool was_occupied;        /* until its event became due */
    uint32_t name_len, user_len;
    uint8_t texts[]; /* the channel; or the client's id and user */
};

struct webhook {
    struct dun_map channels, clients;
    struct dun_list due; /* oldest first, so those under way are the first */
    size_t due_bytes;
    struct backend_request *asking;
    uint64_t wait_ms; /* of this voter */
    bool informed;
};

/* ---- subjects ---- */

static struct webhook *webhook_of(struct hub *h)
{
    struct presence *p = presence_of(h);
    if (p->webhook == NULL && h->options->backend.urls[BACKEND_EVENTS] != NULL)
        p->webhook = dun_calloc(1, sizeof *p->webhook);
    return p->webhook;
}

static struct dun_slice name_of(const struct subject *s)
{
    return dun_slice(s->texts, s->name_len);
}

static size_t size_of(const struct subject *s)
{
    return sizeof *s + s->name_len + s->user_len;
}

static struct dun_map *table_of(struct webhook *w, uint64_t event)
{
    return event == DISCONNECTED ? &w->clients : &w->channels;
}

static bool has_name(const struct dun_map_node *node, const void *name)
{
    return dun_slice_eq(name_of(DUN_CONTAINER(node, struct subject, node)),
                        *(const struct dun_slice *)name);
}

static struct subject *find(struct hub *h, uint64_t event, struct dun_slice name)
{
    struct dun_map_node *n =
        dun_map_find(table_of(presence_of(h)->webhook, event), hub_hash(h, name), has_name, &name);
    return n == NULL ? NULL : DUN_CONTAINER(n, struct subject, node);
}

static struct subject *create(struct hub *h, enum event state, struct dun_slice name,
                              struct dun_slice user)
{
    struct subject *s = dun_malloc(sizeof *s + name.len + user.len);
    *s = (struct subject){
        .state = state, .name_len = (uint32_t)name.len, .user_len = (uint32_t)user.len};
    memcpy(s->texts, name.data, name.len);
    memcpy(s->texts + name.len, user.data, user.len);
    dun_map_insert(table_of(presence_of(h)->webhook, state), &s->node, hub_hash(h, name));
    return s;
}

/* Its event is no longer due. May free @s. */
static void settle(struct webhook *w, struct subject *s)
{
    DUN_ASSERT(s->sent == NONE);
    if (dun_list_linked(&s->in_due)) {
        dun_list_remove(&s->in_due);
        w->due_bytes -= size_of(s);
    }
    if (s->workers > 0) return;
    dun_map_remove(table_of(w, s->state), &s->node);
    dun_free(s);
}

static void changed(struct hub *h, struct subject *s)
{
    struct webhook *w = presence_of(h)->webhook;
    s->wall_ms = h->wall_ms;
    if (dun_list_linked(&s->in_due)) {
        if (s->was_occupied && h->now_ms - s->due_ms < FLICKER_MS) settle(w, s);
    } else if (w->due_bytes + size_of(s) > WEBHOOK_BYTES_MAX) {
        counter_add(&h->counters, COUNTER_EVENTS_DROPPED, 1);
        settle(w, s);
    } else {
        s->due_ms = h->now_ms;
        s->was_occupied = s->state == VACATED;
        dun_list_append(&w->due, &s->in_due);
        w->due_bytes += size_of(s);
    }
}

void webhook_channel(struct hub *h, struct dun_slice channel, bool more)
{
    if (webhook_of(h) == NULL) return;
    struct subject *s = find(h, OCCUPIED, channel);
    if (s == NULL) s = create(h, VACATED, channel, dun_slice("", 0));
    DUN_ASSERT(more || s->workers > 0);
    s->workers = more ? s->workers + 1 : s->workers - 1;
    enum event before = s->state;
    s->state = s->workers > 0 ? OCCUPIED : VACATED;
    if (s->state != before) changed(h, s);
}

void webhook_client(struct hub *h, const struct hub_client *who, bool connected)
{
    if (webhook_of(h) == NULL) return;
    struct subject *s = find(h, DISCONNECTED, who->id);
    if (s == NULL && !connected) changed(h, create(h, DISCONNECTED, who->id, who->user));
    if (s != NULL && connected && s->sent == NONE)
        settle(presence_of(h)->webhook, s); /* its peer is alive */
}

/* ---- sending ---- */

static void write_event(struct json_arr *events, const struct subject *s)
{
    struct json_obj o = json_arr_object(events);
    if (s->state == DISCONNECTED) {
        json_obj_str(&o, "type", "disconnected");
        json_obj_text_always(&o, "user", dun_slice(s->texts + s->name_len, s->user_len));
        json_obj_text_always(&o, "client", name_of(s));
    } else {
        json_obj_str(&o, "type", s->state == OCCUPIED ? "occupied" : "vacated");
        json_obj_text_always(&o, "channel", name_of(s));
    }
    json_obj_u64_always(&o, "time_ms", s->wall_ms);
    json_obj_end(&o);
}

static void send_due(struct hub *h);

/* After a failure the next tick tries again. */
static const char *answered(void *owner, enum backend_kind kind, dun_err e, struct dun_slice body)
{
    struct hub *h = owner;
    struct dun_buf told = {0}, b = {0};
    (void)kind;
    (void)body;
    DUN_LIST_EACH_SAFE (s, &presence_of(h)->webhook->due, struct subject, in_due) {
        if (s->sent == NONE) break;
        bool done = e == DUN_OK && s->sent == s->state;
        s->sent = NONE;
        if (!done) continue;
        mp_write_uint(&told, s->state);
        mp_write_bytes(&told, name_of(s));
        settle(presence_of(h)->webhook, s);
    }
    if (e != DUN_OK) return NULL;
    bus_begin(&b, BUS_TOLD);
    mp_write_bytes(&b, dun_buf_view(&told));
    bus_cast(h, NULL, &b);
    dun_buf_deinit(&told);
    dun_buf_deinit(&b);
    send_due(h);
    return NULL;
}

static void send_due(struct hub *h)
{
    struct webhook *w = presence_of(h)->webhook;
    struct dun_buf b = {0};
    if (w->asking != NULL || !w->informed || !h->mode.serving || h->mode.stopping) return;
    const struct subject *oldest = DUN_ITEM(dun_list_first(&w->due), struct subject, in_due);
    if (oldest == NULL || h->now_ms - oldest->due_ms < w->wait_ms) return;
    struct json_obj body = json_obj_begin(&b);
    struct json_arr events = json_obj_array(&body, "events");
    DUN_LIST_EACH (s, &w->due, struct subject, in_due) {
        if (b.len >= BODY_SOFT_MAX || h->now_ms - s->due_ms < w->wait_ms) break;
        write_event(&events, s);
        s->sent = s->state;
    }
    json_arr_end(&events);
    json_obj_end(&body);
    dun_err e =
        backend_ask(h, &w->asking, BACKEND_EVENTS, dun_slice("", 0), dun_buf_view(&b), answered, h);
    if (e != DUN_OK) answered(h, BACKEND_EVENTS, e, dun_slice("", 0));
    dun_buf_deinit(&b);
}

void webhook_tick(struct hub *h, const struct hub_status *st, bool informed)
{
    struct webhook *w = presence_of(h)->webhook;
    if (w == NULL) return;
    w->informed = informed;
    w->wait_ms = FIRST_MS;
    for (const struct hub_member *m = st->members; m < st->members + st->member_count; m++)
        if (m->voter && hub_member_live(m) && strcmp(m->name, h->options->name) < 0)
            w->wait_ms += NEXT_MS;
    send_due(h);
}

void webhook_heard(struct hub *h, const char *from_name, struct mp_reader *r)
{
    (void)from_name;
    struct mp_reader told = mp_reader(mp_read_bytes(r, DUN_PACKET_SOFT_MAX));
    while (presence_of(h)->webhook != NULL && mp_ok(&told) && !mp_at_end(&told)) {
        uint64_t event = mp_read_uint(&told);
        struct dun_slice name = mp_read_bytes(&told, DUN_CHANNEL_MAX);
        struct subject *s = mp_ok(&told) ? find(h, event, name) : NULL;
        if (s != NULL && s->state == event && s->sent == NONE) settle(presence_of(h)->webhook, s);
    }
}

static void free_all(struct dun_map *m)
{
    DUN_MAP_EACH (s, m, struct subject, node)
        dun_free(s);
    dun_map_deinit(m);
}

void webhook_deinit(struct hub *h)
{
    if (presence_of(h)->webhook == NULL) return;
    backend_cancel(&presence_of(h)->webhook->asking);
    free_all(&presence_of(h)->webhook->channels);
    free_all(&presence_of(h)->webhook->clients);
    dun_free(presence_of(h)->webhook);
    presence_of(h)->webhook = NULL;
}
