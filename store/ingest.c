/* store/ingest.c: messages of feeds, see store_ingest() in store.h.
 * Why apart from store.c: peers may read the same source at their own pace and drop other channels,
 * so nothing here is logical state. */
#include "base/alloc.h"
#include "base/assert.h"
#include "store/feed_rules.h"
#include "store/group.h"
#include "store/pattern/tree_index.h"
#include "store/retention/evict.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/runs.h"

/* What this store knows of a channel: where it is, or where it was when it was dropped. seq 0:
 * nothing. */
static struct store_place place_of(const struct store_group *g, const struct store_channel *c,
                                   struct dun_slice name)
{
    if (c == NULL) return store_place_find(g, name);
    return (struct store_place){.epoch = c->epoch, .seq = c->seq & STORE_SEQ_MAX};
}

/* The index is in the order of the epochs. */
static void set_epoch(struct store_group *g, struct store_channel *c, uint64_t epoch)
{
    bool moves = c->indexed && c->epoch != epoch;
    if (moves) tree_index_remove(&g->tree, c);
    c->epoch = epoch;
    if (moves) tree_index_insert(&g->tree, c);
}

/* Adds a channel at its last position. A full table drops the channel that is idle for longest. */
static struct store_channel *add(struct store *s, struct store_group *g, uint64_t hash,
                                 struct dun_slice name)
{
    struct store_place place = store_place_take(g, name);
    if (g->channels.count >= s->channels_max)
        store_group_park(s, g, store_channel_of(dun_list_first(&g->order)), 0);
    struct store_channel *c = store_group_add(s, g, hash, name);
    set_epoch(g, c, place.epoch);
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
static void note_move(struct store_group *g, struct dun_slice name, uint64_t epoch, uint64_t seq,
                      bool first)
{
    if (g->moves == NULL) g->moves = dun_calloc(1, sizeof *g->moves);
    store_parked_take(g->moves, store_place_key(name));
    struct store_place to = {.epoch = epoch, .seq = seq & STORE_SEQ_MAX, .evicted = first};
    store_parked_add(g->moves, store_place_key(name), to, 0);
}

/* NULL: the order in which messages are read counts. */
static struct store_run *run_of(const struct store_source *source, uint64_t hash)
{
    if (source == NULL || source->runs == NULL || source->written_ms == 0) return NULL;
    return RULE(NEWEST_RUN_PLACES_KEY) ? store_runs_get(source->runs, hash) : NULL;
}

static void extend_run(struct store_run *run, const struct store_msg *m, uint64_t written_ms)
{
    if (run->epoch != m->epoch) {
        run->epoch = m->epoch;
        run->first_seq = m->seq;
        run->first_ms = run->last_ms = written_ms;
    }
    if (run->last_ms < written_ms) run->last_ms = written_ms;
}

/* Another log has a message of the channel from @written_ms, which is before the end of @run, so
 * the channel stays @at and has moved there. If that message falls into the run, it is not known
 * where, so only a reader that has had the whole run is sure to have missed nothing since. */
static void note_earlier_move(struct store *s, uint32_t group, struct dun_slice name,
                              struct store_place at, const struct store_run *run,
                              uint64_t written_ms)
{
    struct store_group *g = &s->groups[group];
    struct store_place known = store_group_last_move(g, name);
    uint64_t seq = written_ms < run->first_ms ? run->first_seq : at.seq;
    if (known.epoch == at.epoch && !known.evicted && known.seq >= seq) return;
    struct store_use before = store_group_enter(s, group);
    note_move(g, name, at.epoch, seq, false);
    store_group_leave(s, group, before);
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
    uint64_t hash = store_name_hash(s, name);
    struct store_channel *c = store_group_find(g, hash, name);
    struct store_place place = place_of(g, c, name);
    bool same_epoch = place.seq != 0 && place.epoch == m->epoch;
    if (same_epoch && m->seq <= place.seq) return DUN_E_STALE;

    /* A channel that moves may have been in this epoch before, and that log is gone. */
    struct store_place was = place.seq != 0 ? place : store_group_last_move(g, name);
    bool moves = was.seq != 0 && was.epoch != m->epoch && source != NULL &&
                 source->has_epoch(source->ctx, was.epoch);
    struct store_run *run = run_of(source, hash);
    if (moves && run != NULL && run->epoch == was.epoch && source->written_ms < run->last_ms) {
        note_earlier_move(s, group, name, was, run, source->written_ms);
        return DUN_E_GONE;
    }
    if (run != NULL) extend_run(run, m, source->written_ms);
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
    if (moves) note_move(g, name, m->epoch, m->seq, !RULE(MOVE_IS_NOT_FIRST));
    if (strays) note_move(g, name, m->epoch, m->seq, RULE(FIRST_IS_NO_MOVE));
    if (c == NULL) c = add(s, g, hash, name);
    if (!same_epoch || m->prev_seq != c->seq) begin_anew(g, c);
    if (m->prev_guessed) c->evicted = true;
    set_epoch(g, c, m->epoch);
    store_group_append(s, g, c, m);
    store_group_leave(s, group, before);
    if (source != NULL && source->deletes) store_tombstones_push(&s->tombstones, group, c, m);
    store_evict(s);
    return DUN_OK;
}

uint64_t store_forgotten(const struct store *s, uint32_t group, uint64_t epoch)
{
    DUN_ASSERT(group < s->group_count);
    return store_forgotten_seq(&s->groups[group].forgotten, epoch);
}
