/* transport/hub/bus/router.c: see the header.
 * A message that is passed on travels as [BUS_ROUTED, from, to, message]; `to` is empty for all. */
#include "transport/hub/bus/router.h"

#include "base/alloc.h"
#include "base/name.h"

#include <stdio.h>
#include <string.h>

enum {
    ENVELOPE_MAX = 2 * (DUN_NAME_MAX + 2) + 8,
    RECEIPT_NAMES_SOFT_MAX = 16 * 1024,
    SUBJECT_MAX = 16 * 1024,
    /* Of enum query_kind, which belongs to a higher layer. The numbers are on the wire. */
    KIND_PRESENCE = 0,
    KIND_STATS = 1
};
_Static_assert(DUN_PACKET_SOFT_MAX + ENVELOPE_MAX <= (int)EDGE_CAST_MAX, "any message fits");

struct message {
    const char *from, *to; /* to NULL: all */
    struct dun_slice bytes;
    uint32_t worker; /* of this peer, that wrote it; else ROUTER_NO_WORKER */
    bool from_edge;
};

/* Which edges a message for all concerns. */
struct audience {
    bool any;
    struct dun_slice channel; /* empty: all edges */
    bool question, repeat;
    uint64_t worker, number, kind; /* of a question */
    struct dun_slice subject;
};

static struct audience audience_of(const struct message *m)
{
    struct audience a = {0};
    struct mp_reader r = mp_reader(m->bytes);
    mp_read_array(&r, UINT8_MAX);
    uint64_t type = mp_read_uint(&r);
    if (type == BUS_JOIN || type == BUS_LEAVE) {
        a.channel = mp_read_bytes(&r, DUN_CHANNEL_MAX);
        a.any = true;
    } else if (type == BUS_ASK) {
        a.worker = mp_read_uint(&r);
        a.number = mp_read_uint(&r);
        a.kind = mp_read_uint(&r);
        a.subject = mp_read_bytes(&r, SUBJECT_MAX);
        a.any = a.question = true;
        a.repeat = a.number >> ROUTER_ATTEMPT_SHIFT != 0;
        if (!a.repeat && (a.kind == KIND_PRESENCE || a.kind == KIND_STATS)) a.channel = a.subject;
    } else if (type == BUS_SOLE) {
        a.any = m->to != NULL; /* only if our own worker passes it on; see presence/sole.h */
    } else {
        a.any = (type == BUS_REPORT || type == BUS_CLOCK) && !m->from_edge;
    }
    return mp_ok(&r) ? a : (struct audience){0};
}

static void wrap(const struct message *m, struct dun_buf *out)
{
    bus_begin(out, BUS_ROUTED);
    mp_write_bytes(out, dun_slice_str(m->from));
    mp_write_bytes(out, dun_slice_str(m->to == NULL ? "" : m->to));
    mp_write_bytes(out, m->bytes);
}

static void wrap_and_send(const struct router *t, const struct message *m,
                          void (*send)(void *, const char *, struct dun_slice), const char *next)
{
    struct dun_buf b = {0};
    wrap(m, &b);
    send(t->ops.ctx, next, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

/* ---- down to the edges ---- */

static uint32_t find_edges(struct router *t, struct dun_slice channel)
{
    return t->ops.edges(t->ops.ctx, channel, t->found, DUN_PEERS_MAX);
}

static bool is_attached(struct router *t, const char *name)
{
    for (uint32_t i = 0, count = find_edges(t, dun_slice("", 0)); i < count; i++)
        if (strcmp(t->found[i].name, name) == 0) return true;
    return false;
}

/* Copies to t->names the edges that @a concerns. */
static uint32_t list_edges(struct router *t, const struct audience *a)
{
    bool all = a->channel.len == 0 || t->ops.is_fed(t->ops.ctx, a->channel);
    uint32_t count = find_edges(t, all ? dun_slice("", 0) : a->channel);
    if (count > t->names_max) {
        t->names = dun_realloc(t->names, count * sizeof *t->names);
        t->names_max = count;
    }
    for (uint32_t i = 0; i < count; i++)
        (void)snprintf(t->names[i], sizeof t->names[i], "%s", t->found[i].name);
    return count;
}

/* (3) For the first @asked of t->names. */
static void send_receipt(struct router *t, const struct message *m, const struct audience *a,
                         uint32_t asked)
{
    bool own = strcmp(m->from, t->name) == 0;
    uint32_t attached = find_edges(t, dun_slice("", 0)), next = 0;
    uint64_t sum = 0;
    if (attached == 0 && !(own && t->knows_edges)) return;
    for (uint32_t i = 0; i < attached; i++)
        sum += dun_name_hash(t->found[i].name);
    do {
        struct dun_buf names = {0}, b = {0};
        while (next < asked && names.len < RECEIPT_NAMES_SOFT_MAX)
            mp_write_bytes(&names, dun_slice_str(t->names[next++]));
        bus_begin(&b, BUS_RECEIPT);
        mp_write_uint(&b, a->worker);
        mp_write_uint(&b, a->number);
        mp_write_uint(&b, a->kind);
        mp_write_bytes(&b, a->subject);
        mp_write_bytes(&b, dun_buf_view(&names));
        mp_write_uint(&b, next == asked ? sum : 0);
        if (own)
            t->ops.to_workers(t->ops.ctx, t->name, dun_buf_view(&b), ROUTER_NO_WORKER);
        else
            t->ops.to_replicas(t->ops.ctx, m->from, dun_buf_view(&b));
        dun_buf_deinit(&names);
        dun_buf_deinit(&b);
    } while (next < asked);
}

/* Hands @m to this peer's edges, as far as it concerns them, and then to its workers. */
static void deliver(struct router *t, const struct message *m)
{
    struct audience a = audience_of(m);
    /* The census sends the leaves of a dead peer's clients to its own peer only. */
    bool down = m->to == NULL || (m->worker != ROUTER_NO_WORKER && !a.question);
    uint32_t count = a.any && down ? list_edges(t, &a) : 0;
    if (a.question && !a.repeat && down) send_receipt(t, m, &a, count);
    if (count > 0) {
        struct dun_buf b = {0};
        wrap(&(struct message){.from = m->from, .bytes = m->bytes}, &b);
        for (uint32_t i = 0; i < count; i++)
            if (strcmp(t->names[i], m->from) != 0)
                t->ops.to_session(t->ops.ctx, t->names[i], dun_buf_view(&b));
        dun_buf_deinit(&b);
    }
    if (!a.repeat || m->to != NULL) t->ops.to_workers(t->ops.ctx, m->from, m->bytes, m->worker);
}

/* ---- across to the other voters ---- */

/* For a message from a worker or an edge of this peer. */
static void route(struct router *t, const struct message *m)
{
    if (m->to != NULL && strcmp(m->to, t->name) == 0) {
        deliver(t, m);
        return;
    }
    const struct hub_member *to =
        m->to == NULL ? NULL : hub_member_find(t->members, t->member_count, dun_slice_str(m->to));
    bool direct = m->to == NULL || (to != NULL && (to->voter || to->learner));
    if (!direct && is_attached(t, m->to)) {
        wrap_and_send(t, m, t->ops.to_session, m->to);
    } else if (!direct && to != NULL && to->edge) {
        wrap_and_send(t, m, t->ops.to_replicas, NULL); /* its voter passes it on */
    } else if (m->from_edge) {
        wrap_and_send(t, m, t->ops.to_replicas, m->to);
    } else {
        t->ops.to_replicas(t->ops.ctx, m->to, m->bytes); /* the link names the sender */
    }
    if (m->to == NULL) deliver(t, m);
}

void router_send(struct router *t, const char *to, struct dun_slice bytes, uint32_t worker)
{
    struct message m = {.from = t->name, .to = to, .bytes = bytes, .worker = worker};
    if (!t->is_edge) {
        route(t, &m);
        return;
    }
    bool own = to != NULL && strcmp(to, t->name) == 0;
    if (!own) wrap_and_send(t, &m, t->ops.to_session, NULL);
    if (own || to == NULL) t->ops.to_workers(t->ops.ctx, t->name, bytes, worker);
}

static bool read_name(struct mp_reader *r, char out[DUN_NAME_MAX + 1])
{
    struct dun_slice name = mp_read_bytes(r, DUN_NAME_MAX);
    if (name.len > 0) memcpy(out, name.data, name.len);
    out[name.len] = '\0';
    return name.len == 0 || dun_name_ok(name);
}

void router_receive(struct router *t, const char *from, enum edge_hop hop, struct dun_slice bytes)
{
    char writer[DUN_NAME_MAX + 1], to[DUN_NAME_MAX + 1];
    struct message m = {.from = from, .bytes = bytes, .worker = ROUTER_NO_WORKER};
    struct mp_reader r = mp_reader(bytes);
    /* An edge that learns, to become a voter, would otherwise get everything twice. */
    if (t->is_edge && hop != EDGE_HOP_FROM_VOTER) return;
    mp_read_array(&r, UINT8_MAX);
    if (mp_read_uint(&r) != BUS_ROUTED) {
        if (hop == EDGE_HOP_NONE) deliver(t, &m);
        return;
    }
    bool valid = read_name(&r, writer) && read_name(&r, to) && writer[0] != '\0';
    m.bytes = mp_read_bytes(&r, DUN_PACKET_SOFT_MAX);
    if (!valid || !mp_at_end(&r)) return;
    m.from = writer;
    m.to = to[0] == '\0' ? NULL : to;
    m.from_edge = true; /* a voter's message for all has an envelope only on its way down */
    bool ours = m.to == NULL || strcmp(m.to, t->name) == 0;
    if (hop == EDGE_HOP_FROM_EDGE) {
        if (strcmp(writer, from) == 0) route(t, &m);
    } else if (hop == EDGE_HOP_FROM_VOTER) {
        if (ours) t->ops.to_workers(t->ops.ctx, m.from, m.bytes, ROUTER_NO_WORKER);
    } else if (ours) {
        deliver(t, &m);
    } else if (is_attached(t, m.to)) {
        t->ops.to_session(t->ops.ctx, m.to, bytes);
    }
}

void router_deinit(struct router *t)
{
    dun_free(t->names);
}
