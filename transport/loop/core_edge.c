/* transport/loop/core_edge.c: see the header. */
#include "transport/loop/core_edge.h"

#include "transport/loop/loop_impl.h"

#include <sodium.h>

enum { OWN_MAX = 1024 /* one for each Kafka topic, and topics come and go */ };

struct own_channel {
    struct dun_list_node node;
    size_t len;
    char name[];
};

static void lock_budget(void *lock)
{
    pthread_mutex_lock(lock);
}

static void unlock_budget(void *lock)
{
    pthread_mutex_unlock(lock);
}

void core_edge_init(struct core_edge *e, const struct dun_log *log)
{
    *e = (struct core_edge){.budget = {.lock = lock_budget,
                                       .unlock = unlock_budget,
                                       .ctx = &e->budget_lock,
                                       .log = log,
                                       .max = UINT64_MAX}}; /* until a voter grants one */
    pthread_mutex_init(&e->budget_lock, NULL);
    randombytes_buf(e->budget.hash_key, sizeof e->budget.hash_key);
}

static dun_err push_request(struct loop *l, const struct edge_request *r, bool own)
{
    struct dun_slice after = r->range.after_name;
    size_t size = sizeof(struct loop_edge) + r->channel.len + after.len;
    struct loop_edge *e = dun_malloc(size);
    *e = (struct loop_edge){.request = *r, .own = own};
    if (r->channel.len > 0) memcpy(e->channel, r->channel.data, r->channel.len);
    e->request.channel = dun_slice(e->channel, r->channel.len);
    if (after.len > 0) memcpy(e->channel + r->channel.len, after.data, after.len);
    e->request.range.after_name = dun_slice(e->channel + r->channel.len, after.len);
    struct inbox_item item = {.type = CORE_EDGE, .ptr = e, .bytes = size};
    if (r->type == EDGE_READ) return mail_push_core(&l->mail, item) ? DUN_OK : DUN_E_OVERLOADED;
    mail_force_core(&l->mail, item);
    return DUN_OK;
}

dun_err loop_edge_request(struct loop *l, const struct edge_request *r)
{
    return push_request(l, r, false);
}

void loop_keep_open(struct loop *l, struct dun_slice channel)
{
    (void)push_request(l, &(struct edge_request){.type = EDGE_OPEN, .channel = channel}, true);
}

dun_err core_edge_step(struct node *node, const struct edge_request *r)
{
    return loop_step(node, &(struct node_event){.type = NODE_EV_EDGE, .edge = r});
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

/* One to one, and with low bits that differ. */
static uint64_t key_of(uint64_t cookie)
{
    return cookie ^ cookie >> 17;
}

/* true: the OPEN with @cookie was refused. */
static bool take_refusal(struct core_edge *e, uint64_t cookie)
{
    uint64_t key = key_of(cookie);
    struct dun_map_node *n = dun_map_get(&e->refused, key);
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
        mail_pages(&l->mail, &(struct log_page){.cookie = r->cookie, .err = err}, 1);
    if (r->type != EDGE_OPEN) return;
    dun_map_insert(&e->refused, dun_calloc(1, sizeof(struct dun_map_node)), key_of(r->cookie));
    mail_reply(&l->mail, &(struct node_reply){.cookie = r->cookie, .err = err});
}

/* ---- changes of role ---- */

void core_edge_look(struct loop *l, const struct node_status *n)
{
    struct core_edge *e = &l->edge;
    const struct hub_feeds *f = l->config.feeds;
    if (n->edge.channel_bytes_max != 0) e->budget.max = n->edge.channel_bytes_max;
    if (n->edge.turn != e->turn) {
        e->turn = n->edge.turn;
        e->workers_opened = 0;
        forget_refusals(e);
        drop_all_own(e);
        atomic_store(&l->edge_turn, e->turn);
        mail_force_workers(&l->mail, WORKER_TURN, 0);
    }
    if (n->edge.edges == 0) atomic_store(&l->relay.wanted, false);
    bool holds_groups = e->turn == 0 && n->service != NODE_STARTS;
    if (!holds_groups || e->reads_feeds || f == NULL || f->begin_reading == NULL) return;
    e->reads_feeds = true;
    mail_force_workers(&l->mail, WORKER_READS_FEEDS, 0);
    f->begin_reading(f->ctx);
}

void core_edge_deinit(struct core_edge *e)
{
    forget_refusals(e);
    dun_map_deinit(&e->refused);
    budget_deinit(&e->budget);
    pthread_mutex_destroy(&e->budget_lock);
    drop_all_own(e);
}
