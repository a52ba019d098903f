/* transport/loop/loop_impl.c: what all threads share: small helpers, the locks and the status.
 * Why apart from loop.c: that calls the core and the workers, and these call the functions here. */
#include "transport/loop/loop_impl.h"

#include "base/arena.h"
#include "base/clock.h"

#include <stdio.h>

enum { LOADING_PATIENCE_MS = 30000 }; /* for one read or write; then the start counts as stalled */

uint64_t loop_random(void)
{
    uint64_t v;
    int e = uv_random(NULL, NULL, &v, sizeof v, 0, NULL);
    DUN_ASSERT(e == 0);
    return v;
}

dun_err loop_step(struct node *node, struct node_event *ev)
{
    ev->now_ms = dun_clock_mono_ms();
    ev->wall_ms = dun_clock_wall_ms();
    dun_arena_enter();
    dun_err e = node_step(node, ev);
    dun_arena_leave();
    return e;
}

void loop_run(void *uv)
{
    uv_run(uv, UV_RUN_DEFAULT);
}

void loop_spin(uv_idle_t *idle)
{
    (void)idle;
}

void loop_guard_begin(void *loop, uint32_t group)
{
    struct loop *l = loop;
    pthread_rwlock_wrlock(&l->locks[group]);
}

void loop_guard_end(void *loop, uint32_t group)
{
    struct loop *l = loop;
    pthread_rwlock_unlock(&l->locks[group]);
}

/* Whoever reads that the peer is ready must be able to connect. */
static void await_listeners(const struct loop *l, struct hub_status *st)
{
    if (!st->ready || atomic_load(&l->shut) == 0) return;
    st->ready = false;
    st->node.code = "recovering";
    snprintf(st->reason, sizeof st->reason, "about to open client.listen");
}

static void add_feed_health(const struct loop *l, struct hub_status *st)
{
    bool stale = st->node.service != NODE_STARTS && st->node.service != NODE_SERVES;
    st->serves_feeds = stale && atomic_load(&l->feed_health.works) && atomic_load(&l->shut) == 0 &&
                       strcmp(st->node.code, "draining") != 0;
    if (!st->ready || !atomic_load(&l->feed_health.starved)) return;
    st->ready = false;
    st->serves_cluster = true;
    st->node.code = "kafka_lost";
    snprintf(st->reason, sizeof st->reason, "other peers read from Kafka what this one cannot");
}

static void add_drain(struct loop *l, struct hub_status *st)
{
    st->drain = drainer_status(&l->drainer);
    st->serves_own_clients = st->ready || st->serves_cluster || st->serves_feeds;
    if (st->drain.mode != DRAIN_FOR_STOP) return;
    st->ready = st->serves_cluster = st->serves_feeds = false;
    st->node.code = "draining";
    snprintf(st->reason, sizeof st->reason, "this peer is stopping");
}

static uint32_t count_reserved_seconds(struct loop *l)
{
    uint64_t now_ms = dun_clock_mono_ms(), until_ms = atomic_load(&l->stop_reserved_ms);
    if (until_ms == HUB_STOP_UNDECIDED) return 1;
    return now_ms < until_ms ? (uint32_t)((until_ms - now_ms + 999) / 1000) : 0;
}

uint64_t loop_status(struct loop *l, struct hub_status *out)
{
    uint64_t loading_ms = atomic_load(&l->loading_ms);
    pthread_mutex_lock(&l->status_lock);
    *out = l->status;
    uint64_t then = l->status_ms;
    pthread_mutex_unlock(&l->status_lock);
    await_listeners(l, out);
    add_feed_health(l, out);
    add_drain(l, out);
    out->reload_refused = atomic_load(&l->reload_refused);
    out->restart_needed = atomic_load(&l->restart_needed);
    out->renewal_failed = atomic_load(&l->renewal_failed);
    out->stop_reserved_s = count_reserved_seconds(l);
    out->stall_ms = loading_ms == 0 ? dun_clock_mono_ms() - then : 0;
    if (loading_ms == 0) return out->stall_ms;
    out->loading = true;
    snprintf(out->reason, sizeof out->reason, "reading the data directory");
    uint64_t idle_ms = dun_clock_mono_ms() - loading_ms;
    if (idle_ms >= JOURNAL_HUNG_MS) {
        out->node.code = "disk_hung";
        snprintf(
            out->reason, sizeof out->reason,
            "this peer is starting, and a read or write in store.dir has not ended for %llu s; "
            "check the disk",
            (unsigned long long)idle_ms / 1000);
    }
    return idle_ms < LOADING_PATIENCE_MS ? 0 : idle_ms;
}
