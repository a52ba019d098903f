/* transport/kafka/consume/latest.c: see the header. */
#include "transport/kafka/consume/latest.h"

#include "base/alloc.h"
#include "base/assert.h"

enum { SLOTS_MIN = 1024 };

/* The partition of a key's newest record, and the latest timestamp that the key has had there. */
struct newest {
    uint64_t epoch; /* 0: none is known */
    uint64_t written_ms;
};

struct latest_tombstone {
    uint64_t hash; /* of the channel; 0: the slot is free */
    struct newest at;
};

void latest_init(struct latest *l, const struct store *store, size_t bytes_max)
{
    *l = (struct latest){.store = store, .slot_count_max = SLOTS_MIN};
    while (2 * l->slot_count_max * sizeof *l->slots <= bytes_max)
        l->slot_count_max *= 2;
}

void latest_clear(struct latest *l)
{
    dun_free(l->slots);
    *l = (struct latest){.store = l->store, .slot_count_max = l->slot_count_max};
}

/* ---- the table of tombstones ---- */

/* Returns the slot that has @hash, or else the free one where it belongs. */
static struct latest_tombstone *find_slot(const struct latest *l, uint64_t hash)
{
    DUN_ASSERT(l->count < l->slot_count);
    size_t i = hash & (l->slot_count - 1);
    while (l->slots[i].hash != 0 && l->slots[i].hash != hash)
        i = (i + 1) & (l->slot_count - 1);
    return &l->slots[i];
}

static bool make_room(struct latest *l)
{
    if (l->count < l->slot_count - l->slot_count / 4) return true;
    if (l->slot_count == l->slot_count_max) return false;
    struct latest_tombstone *old = l->slots;
    size_t old_count = l->slot_count;
    l->slot_count = old_count == 0 ? SLOTS_MIN : 2 * old_count;
    l->slots = dun_calloc(l->slot_count, sizeof *l->slots);
    for (size_t i = 0; i < old_count; i++)
        if (old[i].hash != 0) *find_slot(l, old[i].hash) = old[i];
    dun_free(old);
    return true;
}

static struct latest_tombstone *find_tombstone(const struct latest *l, uint64_t hash)
{
    struct latest_tombstone *slot = l->count == 0 ? NULL : find_slot(l, hash);
    return slot != NULL && slot->hash != 0 ? slot : NULL;
}

static void note_tombstone(struct latest *l, uint64_t hash, struct newest at)
{
    if (find_tombstone(l, hash) == NULL) {
        if (!make_room(l)) {
            if (l->unnoted_ms < at.written_ms) l->unnoted_ms = at.written_ms;
            return;
        }
        l->count++;
    }
    *find_slot(l, hash) = (struct latest_tombstone){hash, at};
}

/* ---- records ---- */

static uint8_t *stamp_of(const struct store_msg *m)
{
    struct dun_blob *body = store_msg_body(m);
    uint8_t *stamp = body->data + body->len - LATEST_STAMP_SIZE;
    DUN_ASSERT(store_msg_tags(m).data + m->tags_len == stamp);
    return stamp;
}

static struct newest find_newest(const struct latest *l, const struct latest_record *r,
                                 struct dun_slice channel, uint64_t hash)
{
    const struct store_source *source = r->source;
    struct newest at = {0};
    struct store_msg *m;
    if (store_read_until(l->store, r->group, channel, UINT64_MAX, &m, 1) == 1) {
        at.epoch = m->epoch;
        memcpy(&at.written_ms, stamp_of(m), LATEST_STAMP_SIZE);
        store_msg_unref(m);
    } else if (r->home_epoch != 0 && r->home_epoch != r->msg->epoch) {
        /* If the value was evicted, its partition is still known. */
        struct store_position pos = store_position(l->store, r->group, channel);
        if (pos.seq != 0) at.epoch = pos.epoch;
    }
    if (at.epoch == r->msg->epoch || source->has_epoch(source->ctx, at.epoch)) return at;
    const struct latest_tombstone *gone = find_tombstone(l, hash);
    if (gone != NULL && source->has_epoch(source->ctx, gone->at.epoch)) return gone->at;
    return (struct newest){0};
}

static bool is_superseded(const struct latest_record *r, struct newest known)
{
    if (known.epoch == 0 || known.epoch == r->msg->epoch) return false;
    bool times_tell =
        r->written_ms != 0 && known.written_ms != 0 && r->written_ms != known.written_ms;
    return times_tell ? r->written_ms < known.written_ms : known.epoch == r->home_epoch;
}

enum latest_verdict latest_judge(struct latest *l, const struct latest_record *r)
{
    struct dun_slice channel = dun_slice(r->msg->channel, r->msg->channel_len);
    uint64_t hash = store_name_hash(l->store, channel) | (uint64_t)1 << 63;
    struct newest known = find_newest(l, r, channel, hash), at = {r->msg->epoch, r->written_ms};
    if (is_superseded(r, known)) return LATEST_SUPERSEDED;
    if (known.epoch == at.epoch && known.written_ms > at.written_ms)
        at.written_ms = known.written_ms;
    memcpy(stamp_of(r->msg), &at.written_ms, LATEST_STAMP_SIZE);
    if (r->deletes && !r->history_is_read) note_tombstone(l, hash, at);
    bool strays = r->home_epoch != 0 && r->home_epoch != at.epoch;
    bool unsure = !r->deletes && known.epoch == 0 && strays && r->written_ms < l->unnoted_ms;
    return unsure ? LATEST_UNSURE : LATEST_NEWEST;
}
