/* transport/loop/feed_relay.c: see the header. */
#include "transport/loop/feed_relay.h"

#include "transport/loop/loop_impl.h"

static void lock_log(void *loop, uint32_t group)
{
    struct loop *l = loop;
    pthread_rwlock_rdlock(&l->locks[group]);
    atomic_store(&l->relay.wanted, true); /* under the lock, so that no message falls between */
}

static void unlock_log(void *loop, uint32_t group)
{
    pthread_rwlock_unlock(&((struct loop *)loop)->locks[group]);
}

static struct log_health health_of_feeds(void *loop, uint32_t group)
{
    struct feed_health *f = &((struct loop *)loop)->feed_health;
    (void)group;
    return (struct log_health){.lags = !atomic_load(&f->caught_up),
                               .unreachable = atomic_load(&f->starved)};
}

struct log_source *feed_relay_init(struct loop *l)
{
    if (l->config.feeds == NULL) return NULL;
    l->relay.host = (struct log_host){
        .ctx = l, .lock = lock_log, .unlock = unlock_log, .health = health_of_feeds};
    feed_source_init(&l->relay.source, &l->relay.host, l->config.feeds);
    return &l->relay.source.log;
}

void feed_relay_completed(struct node *node, const struct log_page *page)
{
    dun_err e = core_edge_step(node, &(struct edge_request){.type = EDGE_REFILLED, .page = page});
    (void)e; /* it cannot be refused */
}

void feed_relay_send(struct loop *l, struct loop_batch *b)
{
    struct feed_relay *r = &l->relay;
    if (!atomic_load(&r->wanted) || (b != NULL && b->count == 0)) return;
    if (b != NULL && atomic_load(&r->bytes) >= FEED_RELAY_BYTES_MAX) b = NULL;
    if (b == NULL && atomic_exchange(&r->changed, true)) return;
    if (b != NULL) {
        atomic_fetch_add(&r->bytes, b->bytes);
        atomic_fetch_add(&b->refs, 1);
    }
    mail_force_core(&l->mail, (struct inbox_item){.type = CORE_FED, .ptr = b});
}

void feed_relay_take(struct loop *l, struct node *node, struct loop_batch *b)
{
    struct edge_request r = {.type = EDGE_FED};
    if (b == NULL) {
        atomic_store(&l->relay.changed, false); /* before the logs are read */
    } else {
        r.msgs = b->msgs;
        r.count = b->count;
    }
    dun_err e = core_edge_step(node, &r);
    (void)e; /* it cannot be refused */
    if (b != NULL) atomic_fetch_sub(&l->relay.bytes, b->bytes);
}
