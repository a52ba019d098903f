/* store/ingest.c: messages of feeds, see store_ingest() in store.h.
 * Why apart from store.c: peers may read the same source at their own pace and drop other channels,
 * so nothing here is logical state. */
#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "store/retention.h"

/* What this store knows of a channel: where it is, or where it was when it was dropped. seq 0:
 * nothing. */
static struct store_place place_of(const struct store_group *g, const struct store_channel *c,
                                   struct dun_slice name)
{
    if (c == NULL) return store_parked_place(&g->parked, name);
    return (struct store_place){.epoch = c->epoch, .seq = c->seq & STORE_SEQ_MAX};
}

/* Adds a channel at its last position. A full table drops the channel that is idle for longest. */
static struct store_channel *add(const struct store *s, struct store_group *g, uint64_t hash,
                                 struct dun_slice name)
{
    struct store_place place = store_parked_take(&g->parked, name);
    if (g->channels.count >= s->channels_max)
        store_group_park(s, g, store_channel_of(dun_list_first(&g->order)), 0);
    struct store_channel *c = store_group_add(s, g, hash, name);
    c->epoch = place.epoch;
    c->seq = place.seq;
    c->evicted = place.evicted;
    return c;
}

/* Empties the log of @c, because it does not reach to the next message. */
static void begin_anew(struct store_group *g, struct store_channel *c)
{
    store_retention_clear(g, c);
    c->seq = 0;
    c->evicted = false;
}

/* The table is bounded like that of dropped channels, and forgets the oldest move in a slot. */
static void note_move(struct store_group *g, struct dun_slice name, const struct store_msg *m,
                      bool first)
{
    if (g->moves == NULL) g->moves = dun_calloc(1, sizeof *g->moves);
    store_parked_take(g->moves, name);
    struct store_place to = {.epoch = m->epoch, .seq = m->seq & STORE_SEQ_MAX, .evicted = first};
    store_parked_add(g->moves, name, to, 0);
}

dun_err store_ingest(struct store *s, uint32_t group, struct store_msg *m,
                     const struct store_source *source)
{
    DUN_ASSERT(group < s->group_count);
    DUN_ASSERT(m->channel_len <= DUN_CHANNEL_MAX);
    DUN_ASSERT(m->prev_seq < m->seq);
    DUN_ASSERT(m->seq <= STORE_SEQ_MAX);
    DUN_ASSERT(m->owner == NULL);
    if (group < s->replicated_count) return DUN_E_DENIED;

    struct store_group *g = &s->groups[group];
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    uint64_t hash = store_group_hash(s, name);
    struct store_channel *c = store_group_find(g, hash, name);
    struct store_place place = place_of(g, c, name);
    bool same_epoch = place.seq != 0 && place.epoch == m->epoch;
    if (same_epoch && m->seq <= place.seq) return DUN_E_STALE;

    /* A channel that moves may have been in this epoch before, and that log is gone. */
    struct store_place was = place.seq != 0 ? place : store_group_last_move(g, name);
    bool moves = was.seq != 0 && was.epoch != m->epoch && source != NULL &&
                 source->has_epoch(source->ctx, was.epoch);
    bool first = !moves && (was.seq == 0 || was.epoch != m->epoch);
    bool strays =
        first && source != NULL && source->is_stray != NULL && source->is_stray(source->stray_ctx);
    if (moves) m->prev_seq = m->seq - 1;
    /* A channel that is new in this epoch may be one whose position was forgotten. */
    uint64_t last_seq = same_epoch ? place.seq : store_forgotten_seq(&g->forgotten, m->epoch);
    if (last_seq >= m->seq) last_seq = m->seq - 1;
    m->prev_guessed = !same_epoch && m->prev_seq < last_seq;
    if (m->prev_seq < last_seq) m->prev_seq = last_seq;
    if (m->time_ms < g->clock_ms) m->time_ms = g->clock_ms;

    struct store_use before = store_group_enter(s, group);
    g->clock_ms = m->time_ms;
    if (g->epoch < m->epoch) g->epoch = m->epoch;
    if (moves) note_move(g, name, m, DUN_MUTATE(MUTATION_MOVE_IS_FIRST));
    if (strays) note_move(g, name, m, !DUN_MUTATE(MUTATION_FIRST_IS_MOVE));
    if (c == NULL) c = add(s, g, hash, name);
    if (!same_epoch || m->prev_seq != c->seq) begin_anew(g, c);
    if (m->prev_guessed) c->evicted = true;
    c->epoch = m->epoch;
    store_group_append(s, g, c, m);
    store_group_leave(s, group, before);
    store_retention_evict(s);
    return DUN_OK;
}

uint64_t store_forgotten(const struct store *s, uint32_t group, uint64_t epoch)
{
    DUN_ASSERT(group < s->group_count);
    return store_forgotten_seq(&s->groups[group].forgotten, epoch);
}
