/* transport/loop/core_edge.c: see the header. */
#include "transport/loop/core_edge.h"

#include "base/clock.h"
#include "transport/loop/core.h"
#include "transport/loop/loop_impl.h"
#include "transport/loop/worker.h"

enum { OWN_MAX = 1024 /* one for each Kafka topic, and topics come and go */ };

struct own_channel {
    struct dun_list_node node;
    size_t len;
    char name[];
};

static dun_err push_request(struct loop *l, const struct edge_request *r, bool own)
{
    struct loop_edge *e = dun_malloc(sizeof *e + r->channel.len);
    *e = (struct loop_edge){.request = *r, .own = own};
    if (r->channel.len > 0) memcpy(e->channel, r->channel.data, r->channel.len);
    e->request.channel = dun_slice(e->channel, r->channel.len);
    struct inbox_item item = {.type = CORE_EDGE, .ptr = e, .bytes = sizeof *e + r->channel.len};
    struct inbox *to = core_inbox(l->core);
    dun_err err = r->type == EDGE_READ ? inbox_push(to, item) : inbox_force(to, item);
    if (err != DUN_OK) dun_free(e);
    return err;
}

dun_err loop_edge_request(struct loop *l, const struct edge_request *r)
{
    return push_request(l, r, false);
}

static void push_own(struct loop *l, const struct edge_request *r, bool own)
{
    dun_err e = push_request(l, r, own);
    (void)e; /* the peer is ending */
}

void loop_keep_open(struct loop *l, struct dun_slice channel)
{
    push_own(l, &(struct edge_request){.type = EDGE_OPEN, .channel = channel}, true);
}

dun_err core_edge_step(struct node *node, const struct edge_request *r)
{
    struct node_event ev = {.now_ms = dun_clock_mono_ms(),
                            .wall_ms = dun_clock_wall_ms(),
                            .type = NODE_EV_EDGE,
                            .edge = r};
    return node_step(node, &ev);
}

/* ---- the peer's own channels ---- */

static struct edge_request own_request(const struct core_edge *e, enum edge_request_type type,
                                       const struct own_channel *c)
{
    return (struct edge_request){.type = type,
                                 .turn = e->turn,
                                 .cookie = NODE_COOKIE_NONE,
                                 .channel = dun_slice(c->name, c->len)};
}

static void drop_own(struct core_edge *e, struct own_channel *c)
{
    dun_list_remove(&c->node);
    e->own_count--;
    dun_free(c);
}

/* If the node refuses it, its reader finds it missing, and asks again. */
static void open_own(struct core_edge *e, struct node *node, struct own_channel *c)
{
    struct edge_request r = own_request(e, EDGE_OPEN, c);
    if (core_edge_step(node, &r) != DUN_OK) drop_own(e, c);
}

static void keep_open(struct core_edge *e, struct node *node, struct dun_slice channel)
{
    DUN_LIST_EACH (c, &e->own, const struct own_channel, node)
        if (dun_slice_eq(dun_slice(c->name, c->len), channel)) return;
    if (e->own_count == OWN_MAX) {
        struct own_channel *oldest = DUN_ITEM(dun_list_first(&e->own), struct own_channel, node);
        struct edge_request r = own_request(e, EDGE_CLOSE, oldest);
        dun_err err = core_edge_step(node, &r);
        (void)err;
        drop_own(e, oldest);
    }
    struct own_channel *c = dun_calloc(1, sizeof *c + channel.len);
    c->len = channel.len;
    memcpy(c->name, channel.data, channel.len);
    dun_list_append(&e->own, &c->node);
    e->own_count++;
    open_own(e, node, c);
}

static void drop_all_own(struct core_edge *e)
{
    DUN_LIST_EACH_SAFE (c, &e->own, struct own_channel, node)
        drop_own(e, c);
}

/* ---- requests of the workers ---- */

static bool has_key(const struct dun_map_node *node, const void *key)
{
    return node->hash == *(const uint64_t *)key;
}

/* One to one, and with low bits that differ. */
static uint64_t key_of(uint64_t cookie)
{
    return cookie ^ cookie >> 17;
}

/* true: the OPEN with @cookie was refused. */
static bool take_refusal(struct core_edge *e, uint64_t cookie)
{
    uint64_t key = key_of(cookie);
    struct dun_map_node *n = dun_map_find(&e->refused, key, has_key, &key);
    if (n == NULL) return false;
    dun_map_remove(&e->refused, n);
    dun_free(n);
    return true;
}

static void forget_refusals(struct core_edge *e)
{
    for (struct dun_map_node *n = dun_map_next(&e->refused, NULL), *next; n != NULL; n = next) {
        next = dun_map_next(&e->refused, n);
        dun_map_remove(&e->refused, n);
        dun_free(n);
    }
}

struct loop_page_msgs {
    atomic_uint refs;
    uint32_t count;
    struct store_msg *at[];
};

static struct loop_page_msgs *hold_messages(const struct log_page *page)
{
    struct loop_page_msgs *m = dun_malloc(sizeof *m + page->count * sizeof(struct store_msg *));
    atomic_init(&m->refs, 1);
    m->count = page->count;
    for (uint32_t i = 0; i < page->count; i++)
        m->at[i] = store_msg_ref(page->msgs[i]);
    return m;
}

static void release_messages(struct loop_page_msgs *m)
{
    if (m == NULL || atomic_fetch_sub(&m->refs, 1) != 1) return;
    for (uint32_t i = 0; i < m->count; i++)
        store_msg_unref(m->at[i]);
    dun_free(m);
}

/* @msgs: those of @page; NULL if it has none. */
static void send_page(struct loop *l, const struct log_page *page, struct loop_page_msgs *msgs)
{
    uint32_t w = (uint32_t)(page->cookie >> 56);
    DUN_ASSERT(w < l->config.workers);
    struct loop_page *p = dun_malloc(sizeof *p);
    *p = (struct loop_page){*page, msgs};
    if (msgs != NULL) {
        atomic_fetch_add(&msgs->refs, 1);
        p->page.msgs = msgs->at;
    }
    struct inbox_item item = {.type = WORKER_PAGE, .ptr = p};
    if (inbox_force(worker_inbox(l->workers[w]), item) != DUN_OK) loop_page_free(p);
}

void loop_page_free(struct loop_page *p)
{
    release_messages(p->shared);
    dun_free(p);
}

void core_edge_take(struct loop *l, struct node *node, const struct loop_edge *item)
{
    struct core_edge *e = &l->edge;
    const struct edge_request *r = &item->request;
    if (item->own) {
        if (e->turn != 0) keep_open(e, node, r->channel);
        return;
    }
    if (r->type == EDGE_CLOSE && take_refusal(e, r->cookie)) return;
    if (r->type == EDGE_OPENED && (r->turn != e->turn || ++e->workers_opened < l->config.workers))
        return;
    dun_err err = core_edge_step(node, r);
    if (err == DUN_OK) return;
    if (r->type == EDGE_READ)
        send_page(l, &(struct log_page){.cookie = r->cookie, .err = err}, NULL);
    if (r->type != EDGE_OPEN) return;
    dun_map_insert(&e->refused, dun_calloc(1, sizeof(struct dun_map_node)), key_of(r->cookie));
    loop_replied(l, &(struct node_reply){.cookie = r->cookie, .err = err});
}

void core_edge_send_pages(struct loop *l, const struct node_out *o)
{
    struct loop_page_msgs *msgs = NULL;
    for (uint32_t i = 0; i < o->page_count; i++) {
        if (i == 0 || o->pages[i].msgs != o->pages[i - 1].msgs) {
            release_messages(msgs);
            msgs = hold_messages(&o->pages[i]);
        }
        send_page(l, &o->pages[i], msgs);
    }
    release_messages(msgs);
}

/* ---- changes of role ---- */

static void tell_workers(struct loop *l, enum worker_item type)
{
    for (uint32_t i = 0; i < l->config.workers; i++) {
        dun_err e = inbox_force(worker_inbox(l->workers[i]), (struct inbox_item){.type = type});
        (void)e; /* it is ending */
    }
}

void core_edge_look(struct loop *l, const struct node_status *n)
{
    struct core_edge *e = &l->edge;
    const struct hub_feeds *f = l->config.feeds;
    if (n->edge.turn != e->turn) {
        e->turn = n->edge.turn;
        e->workers_opened = 0;
        forget_refusals(e);
        drop_all_own(e);
        atomic_store(&l->edge_turn, e->turn);
        tell_workers(l, WORKER_TURN);
    }
    if (n->edge.edges == 0) atomic_store(&l->relay.wanted, false);
    bool holds_groups = e->turn == 0 && n->service != NODE_STARTS;
    if (!holds_groups || e->reads_feeds || f == NULL || f->begin_reading == NULL) return;
    e->reads_feeds = true;
    tell_workers(l, WORKER_READS_FEEDS);
    f->begin_reading(f->ctx);
}

void core_edge_deinit(struct core_edge *e)
{
    forget_refusals(e);
    dun_map_deinit(&e->refused);
    drop_all_own(e);
}
