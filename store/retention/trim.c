/* store/retention/trim.c: removes the messages that their namespace no longer asks for; see store_trim(). */
#include "base/assert.h"
#include "store/backlog/backlog.h"
#include "store/defrag.h"
#include "store/group.h"
#include "store/retention/evict.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"

enum {
    TRIM_BATCH = 1000, /* messages per hold of a guard, so a reader waits for microseconds only */
    SWEEP_MAX = 8192,  /* channels and messages that one store_trim() spends on a sweep */
    OWED_BATCHES_MAX = 128, /* of each kind of work for backlogs, in one store_trim() */
    AGE_BATCHES_MAX = 512,  /* in one store_trim(); more than a second of publishes */
};

static void expire_tombstones(struct store *s, uint64_t now_ms)
{
    enum { EXPIRED_MAX = 1024 }; /* in one call */
    s->tombstones.trimmed_ms = now_ms;
    for (uint32_t n = 0; n < EXPIRED_MAX; n++) {
        const struct store_tombstone *e = store_tombstones_first(&s->tombstones);
        if (e == NULL || now_ms < e->added_ms + STORE_TOMBSTONE_MS) return;
        store_forget_tombstone(s);
    }
}

static bool owed_has_expired(const struct store *s, const struct store_group *g, uint32_t ns)
{
    const struct msg_entry *e = msg_set_after(backlogs_messages(g->backlogs, ns), 0);
    return e != NULL && store_is_expired(e->msg->time_ms, s->namespaces[ns].history_ttl_ms,
                                         s->is_current ? g->trimmed_ms : g->clock_ms);
}

/* Takes the next step of the pass that fits the channels to changed namespaces. A channel that is
 * published to moves to the end of the order, so the pass misses none. */
static void sweep(struct store *s, uint32_t group)
{
    struct store_group *g = &s->groups[group];
    struct store_sweep *w = &g->sweep;
    if (w->begun != s->shrinks) w->next = store_channel_of(dun_list_first(&g->order));
    w->begun = s->shrinks;
    for (uint32_t work = 0; w->next != NULL && work < SWEEP_MAX; work++) {
        struct store_channel *c = w->next;
        if (c->ns == STORE_NS_NONE || store_retention_exceeds(s, g, c)) {
            struct store_use before = store_group_enter(s, group);
            store_share_adopt(s, g, c);
            work += store_retention_shrink(s, g, c, TRIM_BATCH);
            store_group_leave(s, group, before);
        }
        if (!store_retention_exceeds(s, g, c))
            w->next = store_channel_of(dun_list_next(&g->order, &c->order));
    }
    for (uint32_t ns = 0; ns < s->namespace_count; ns++)
        if (owed_has_expired(s, g, ns)) return;
    if (w->next == NULL) w->done = w->begun;
}

static bool has_expired(const struct store *s, const struct store_group *g, uint32_t ns)
{
    const struct store_msg *m = store_share_oldest(&g->shares[ns]);
    return m != NULL &&
           store_is_expired(m->time_ms, s->namespaces[ns].history_ttl_ms, g->trimmed_ms);
}

/* Drops the messages of @ns that are past their age, until about @max are gone. */
static void expire(struct store *s, uint32_t group, uint32_t ns, uint64_t max)
{
    struct store_group *g = &s->groups[group];
    for (uint64_t first = s->expired; s->expired - first < max && has_expired(s, g, ns);) {
        struct store_use before = store_group_enter(s, group);
        for (int n = 0; n < TRIM_BATCH && has_expired(s, g, ns); n++, s->expired++)
            store_retention_pop(g, store_share_oldest(&g->shares[ns])->owner, false);
        store_group_leave(s, group, before);
    }
}

/* As expire(), for backlogs. */
static void expire_owed(struct store *s, uint32_t group, uint32_t ns, uint64_t max)
{
    struct store_group *g = &s->groups[group];
    for (uint64_t gone = 0; gone < max && owed_has_expired(s, g, ns); gone += TRIM_BATCH) {
        struct store_use before = store_group_enter(s, group);
        for (int n = 0; n < TRIM_BATCH && owed_has_expired(s, g, ns); n++)
            backlogs_expire_oldest(g->backlogs, ns);
        store_group_leave(s, group, before);
    }
}

/* Operations do this too, but a long backlog may be acknowledged or abandoned by the last of them. */
static void release_owed(struct store *s, uint32_t group)
{
    struct backlogs *all = s->groups[group].backlogs;
    for (int batch = 0; batch < OWED_BATCHES_MAX && backlogs_can_release(all); batch++) {
        struct store_use before = store_group_enter(s, group);
        backlogs_release(all, TRIM_BATCH);
        store_group_leave(s, group, before);
    }
}

static bool has_aged(const struct store_group *g, const struct store_msg *m)
{
    return m != NULL && !store_is_young(m->time_ms, store_group_now(g));
}

/* Applies history_size to the messages of a tree that are no longer young. */
static void age_tree(struct store *s, uint32_t group, struct store_share *h)
{
    struct store_group *g = &s->groups[group];
    struct store_msg **at = &h->cuts[STORE_CUT_SURPLUS];
    for (int batch = 0; batch < AGE_BATCHES_MAX && has_aged(g, *at); batch++) {
        struct store_use before = store_group_enter(s, group);
        for (int n = 0; n < TRIM_BATCH && has_aged(g, *at); n++)
            if (store_retention_shrink(s, g, (*at)->owner, 1) == 0) *at = store_share_newer(h, *at);
        store_group_leave(s, group, before);
    }
}

void store_trim(struct store *s, uint32_t group, uint64_t now_ms)
{
    DUN_ASSERT(group < s->group_count);
    struct store_group *g = &s->groups[group];
    bool shrinks = store_group_shrinks(s, g), replicated = group < s->replicated_count;
    g->trimmed_ms = now_ms;
    store_group_free_discarded(s);
    release_owed(s, group);
    for (uint32_t ns = 0; ns < s->namespace_count; ns++) {
        struct store_share *h = &g->shares[ns];
        memmove(h->removed_then, h->removed_then + 1, sizeof h->removed_then - sizeof h->removed);
        h->removed_then[DUN_COUNT(h->removed_then) - 1] = h->removed;
        /* With a shorter history_ttl, most of the store may expire at once. */
        expire_owed(s, group, ns, shrinks ? SWEEP_MAX : UINT64_MAX);
        expire(s, group, ns, shrinks ? SWEEP_MAX : UINT64_MAX);
        if (replicated && s->namespaces[ns].name[0] == '@') age_tree(s, group, h);
    }
    if (shrinks) sweep(s, group);
    if (!replicated) {
        store_idle_drop(s, group, now_ms);
        expire_tombstones(s, now_ms);
    } else if (store_holds_are_needed(s, g)) {
        struct store_use before = store_group_enter(s, group);
        if (g->holds.since_ms == 0) g->holds.since_ms = now_ms;
        g->holds.now_ms = now_ms;
        store_group_leave(s, group, before);
    }
    store_evict(s);
    for (int batch = 0; batch < OWED_BATCHES_MAX && s->handing_over; batch++)
        store_evict(s);
    store_defrag_tick(s, group);
}
