/* transport/loop/core_bus.c: see the header. */
#include "transport/loop/core_bus.h"

#include "base/clock.h"
#include "transport/loop/loop_impl.h"

#include <stdio.h>

enum { RECEIVED_KEEP = 256 << 10 /* bytes that the empty queue keeps */ };

/* In core_bus.received, before the bytes of each cast. */
struct received {
    char from[DUN_NAME_MAX + 1];
    enum edge_hop hop;
    size_t len;
};

static void step_cast(struct core_bus *b, const char *to, struct dun_slice bytes, bool by_session)
{
    struct node_event ev = {.type = NODE_EV_CAST,
                            .cast = {.to_name = to, .bytes = bytes, .by_session = by_session}};
    if (loop_step(b->node, &ev) != DUN_OK) atomic_fetch_add(&b->l->bus_dropped, 1);
    b->stepped = true;
}

static void to_replicas(void *ctx, const char *name, struct dun_slice bytes)
{
    step_cast(ctx, name, bytes, false);
}

static void to_session(void *ctx, const char *edge, struct dun_slice bytes)
{
    step_cast(ctx, edge, bytes, true);
}

static uint64_t type_of(struct dun_slice message)
{
    struct mp_reader in = mp_reader(message);
    (void)mp_read_array(&in, UINT32_MAX);
    return mp_read_uint(&in);
}

static bool is_for_admin(uint64_t type)
{
    return type == BUS_VIEW_ASK || type == BUS_VIEW_PART || type == BUS_STOP_REPLY;
}

static void to_workers(void *ctx, const char *from, struct dun_slice bytes, uint32_t except_worker)
{
    struct loop *l = ((struct core_bus *)ctx)->l;
    uint64_t type = type_of(bytes);
    bool for_admin = l->admin != NULL && is_for_admin(type);
    /* The admin listener's thread follows those of the workers. */
    uint32_t end = l->config.workers + (for_admin || (l->admin != NULL && type == BUS_DRAIN_REPLY));
    if (reports_take(&l->reports, from, bytes, dun_clock_mono_ms())) return;
    struct loop_heard *m = loop_heard_create(from, bytes);
    for (uint32_t i = for_admin ? l->config.workers : 0; i < end; i++) {
        struct inbox_item item = {.type = WORKER_HEARD, .ptr = m, .bytes = bytes.len};
        if (i == except_worker && !for_admin) continue;
        atomic_fetch_add(&m->refs, 1);
        if (!mail_push_worker(&l->mail, i, item)) atomic_fetch_add(&l->bus_dropped, 1);
    }
    loop_heard_unref(m);
}

static uint32_t edges(void *ctx, struct dun_slice channel, struct edge_attached *out, uint32_t max)
{
    return node_edges(((struct core_bus *)ctx)->node, channel, out, max);
}

/* A reload adds no feed, so the namespaces of the start will do. */
static bool is_fed(void *ctx, struct dun_slice channel)
{
    const struct hub_options *o = &((struct core_bus *)ctx)->l->config.session;
    bool slash = false;
    for (uint32_t i = 0; i < o->namespace_count; i++)
        slash |= strcmp(o->namespaces[i].store.name, STORE_NAMESPACE_SLASH) == 0;
    struct dun_slice name = store_namespace_of(channel, slash);
    for (uint32_t i = 0; i < o->namespace_count; i++)
        if (dun_slice_is(name, o->namespaces[i].store.name))
            return o->namespaces[i].source != HUB_SOURCE_CLUSTER;
    return false;
}

/* Only the core writes the status and the members, so it reads them without the lock. */
static void prepare(struct core_bus *b, struct node *node)
{
    const struct edge_status *edge = &b->l->status.node.edge;
    const struct loop_members *members = b->l->members;
    b->node = node;
    b->stepped = false;
    b->router.is_edge = hub_uses_voter(edge, b->router.name);
    b->router.knows_edges = edge->edges > 0 || (members != NULL && members->totals.edges > 0);
    b->router.members = members == NULL ? NULL : members->at;
    b->router.member_count = members == NULL ? 0 : members->count;
}

void core_bus_init(struct core_bus *b, struct loop *l, const char *name)
{
    b->l = l;
    b->router.name = name;
    b->router.ops = (struct router_ops){.ctx = b,
                                        .to_replicas = to_replicas,
                                        .to_session = to_session,
                                        .to_workers = to_workers,
                                        .edges = edges,
                                        .is_fed = is_fed};
}

void core_bus_deinit(struct core_bus *b)
{
    router_deinit(&b->router);
    dun_buf_deinit(&b->received);
}

void core_bus_send(struct core_bus *b, struct node *node, const struct loop_heard *m,
                   uint32_t worker)
{
    prepare(b, node);
    router_send(&b->router, m->name[0] == '\0' ? NULL : m->name, dun_slice(m->bytes, m->len),
                worker);
}

void core_bus_take(struct core_bus *b, const struct node_out *out)
{
    for (uint32_t i = 0; i < out->cast_count; i++) {
        const struct node_cast *cast = &out->casts[i];
        struct received head = {.hop = cast->hop, .len = cast->bytes.len};
        (void)snprintf(head.from, sizeof head.from, "%s", cast->from_name);
        dun_buf_add(&b->received, &head, sizeof head);
        dun_buf_slice(&b->received, cast->bytes);
    }
}

bool core_bus_route(struct core_bus *b, struct node *node)
{
    if (b->received.len == 0) return false;
    prepare(b, node);
    for (size_t at = 0; at < b->received.len;) {
        struct received head;
        memcpy(&head, b->received.data + at, sizeof head);
        at += sizeof head;
        router_receive(&b->router, head.from, head.hop, dun_slice(b->received.data + at, head.len));
        at += head.len;
    }
    b->received.len = 0;
    if (b->received.cap > RECEIVED_KEEP) dun_buf_deinit(&b->received);
    return b->stepped;
}
