/* store/snapshot.c: a group as bytes, and the digest of its logical state.
 * Why one file: both write the same records with the same functions, so a snapshot carries all that
 * the digest covers. Neither depends on this peer's hash key. This snapshot in one piece is for peers
 * of release 0.1.0; others get a stream (stream.h). It lacks the requests by id, which no group
 * has while there are such peers.
 *
 * Snapshot: [version, epoch, epoch floor, parked, clock, origins, forget, keys, channels, checksum]
 *   parked   [slot, epoch, [tag, epoch, seq, evicted, ...]]  slots that are not empty, ascending
 *   origin   [origin, boot, max, bits, [seq, epoch, ...]]  positions of applied numbers, ascending
 *   key      [id, seq, epoch, time]                         oldest first
 *   channel  [name, epoch, seq, active, evicted, messages]  longest idle first
 *   message  [epoch, time, data, tags, info]                oldest first
 *   checksum 8 bytes: unkeyed hash of all bytes before it. It finds damage, not forgery: peer links
 *            authenticate the sender, and the reader checks every value.
 *
 * Messages have consecutive seqs, and the last one has the channel's. A cluster is upgraded peer by
 * peer, so old and new peers restore each other's snapshots: keep the format, or read both. */
#include "base/assert.h"
#include "base/mp.h"
#include "store/record.h"
#include "store/retention.h"
#include "store/rules.h"

enum {
    SNAPSHOT_VERSION = 3,
    SNAPSHOT_ELEMENTS = 10,
    CHANNEL_ELEMENTS = 6,
    MESSAGE_ELEMENTS = 5,
};

static void write_messages(struct dun_buf *b, const struct store_channel *c)
{
    mp_write_array(b, c->count);
    for (uint32_t i = 0; i < c->count; i++) {
        const struct store_msg *m = store_channel_at(c, i);
        mp_write_array(b, MESSAGE_ELEMENTS);
        mp_write_uint(b, m->epoch);
        mp_write_uint(b, m->time_ms);
        mp_write_bytes(b, m->data);
        mp_write_bytes(b, m->tags);
        mp_write_bytes(b, m->info);
    }
}

/* @all: include what is local to this peer. */
static void write_parked(struct dun_buf *b, const struct store_group *g, bool all)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++)
        count += g->parked.slots[i].floor != 0 || g->parked.slots[i].count != 0;
    mp_write_array(b, count);
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS; i++) {
        const struct store_parked_slot *slot = &g->parked.slots[i];
        if (slot->floor != 0 || slot->count != 0) store_write_slot(b, g, i, all);
    }
}

static dun_err read_parked(struct mp_reader *r, struct store_group *g)
{
    uint32_t count = mp_read_array(r, STORE_PARKED_SLOTS), next = 0;
    dun_err e = mp_ok(r) ? DUN_OK : DUN_E_MALFORMED;
    for (uint32_t i = 0; i < count && e == DUN_OK; i++)
        e = store_read_slot(r, g, &next);
    return e;
}

void store_snapshot(const struct store *s, uint32_t group, struct dun_buf *out)
{
    DUN_ASSERT(group < s->replicated_count);
    const struct store_group *g = &s->groups[group];
    size_t from = out->len;
    uint32_t origins = 0;
    dun_buf_reserve(out, (size_t)store_group_use(g).bytes);
    mp_write_array(out, SNAPSHOT_ELEMENTS);
    mp_write_uint(out, SNAPSHOT_VERSION);
    mp_write_uint(out, g->epoch);
    mp_write_uint(out, g->epoch_floor);
    write_parked(out, g, true);
    mp_write_uint(out, g->clock_ms);
    for (uint32_t i = 0; i < DUN_VOTERS_MAX; i++)
        origins += g->requests[i] != NULL;
    mp_write_array(out, origins);
    for (uint32_t i = 0; i < DUN_VOTERS_MAX; i++) {
        if (g->requests[i] == NULL) continue;
        mp_write_array(out, STORE_ORIGIN_ELEMENTS);
        store_write_origin(out, i, g->requests[i]);
    }
    mp_write_uint(out, g->keys.forget_ms);
    bool drop_keys = !rules_snapshot_has_keys();
    mp_write_array(out, drop_keys ? 0 : (uint32_t)g->keys.map.count);
    struct store_key_walk w = store_key_walk(&g->keys);
    for (const struct store_key *k; !drop_keys && (k = store_key_next(&w)) != NULL;) {
        mp_write_array(out, STORE_KEY_ELEMENTS);
        store_write_key(out, k);
    }
    mp_write_array(out, (uint32_t)g->channels.count);
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        mp_write_array(out, CHANNEL_ELEMENTS);
        store_write_channel(out, g, c);
        mp_write_bool(out, c->evicted);
        write_messages(out, c);
    }
    store_checksum_append(out, from);
}

uint64_t store_digest(const struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->replicated_count);
    const struct store_group *g = &s->groups[group];
    uint8_t hash[STORE_CHECKSUM_SIZE];
    uint64_t channels = 0, keys = 0, origins = 0;
    struct dun_buf b = {0};
    /* Sums, because the order of channels and keys does not matter. */
    DUN_LIST_EACH (c, &g->order, const struct store_channel, order) {
        b.len = 0;
        store_write_channel(&b, g, c);
        store_write_version(&b, g, c);
        channels += store_fixed_hash(b.data, b.len, hash);
    }
    struct store_key_walk w = store_key_walk(&g->keys);
    for (const struct store_key *k; (k = store_key_next(&w)) != NULL;) {
        b.len = 0;
        store_write_key(&b, k);
        keys += store_fixed_hash(b.data, b.len, hash);
    }
    for (uint32_t i = 0; i < DUN_VOTERS_MAX; i++) {
        if (g->requests[i] == NULL) continue;
        b.len = 0;
        store_write_origin(&b, i, g->requests[i]);
        origins += store_fixed_hash(b.data, b.len, hash);
    }
    DUN_LIST_EACH (o, &g->origins->order, const struct store_origin, order) {
        b.len = 0;
        mp_write_uint(&b, origins); /* a chain, because their order decides which is removed */
        store_origin_write(o, &b);
        origins = store_fixed_hash(b.data, b.len, hash);
    }
    origins += g->origins->born_min;
    const uint64_t all[] = {g->epoch,          g->epoch_floor,    g->clock_ms,
                            g->channels.count, channels,          keys,
                            g->keys.map.count, g->keys.forget_ms, origins};
    b.len = 0;
    write_parked(&b, g, false);
    for (size_t i = 0; i < DUN_COUNT(all); i++)
        mp_write_uint(&b, all[i]);
    uint64_t digest = store_fixed_hash(b.data, b.len, hash);
    dun_buf_deinit(&b);
    return digest;
}

/* Reads all messages of @c and keeps as many as this peer's namespace asks for. */
static dun_err read_messages(struct mp_reader *r, const struct store *s, struct store_group *g,
                             struct store_channel *c)
{
    uint32_t count = mp_read_array(r, DUN_HISTORY_SIZE_MAX);
    uint32_t keep = store_history_size(s, c);
    if (!mp_ok(r) || count > c->seq) return DUN_E_MALFORMED;
    uint64_t seq = c->seq - count, last_ms = 0, last_epoch = 0;
    if (count > keep) c->evicted = false;
    for (uint32_t left = count; left != 0; left--) {
        if (mp_read_array(r, MESSAGE_ELEMENTS) != MESSAGE_ELEMENTS) return DUN_E_MALFORMED;
        uint64_t epoch = mp_read_uint(r), time_ms = mp_read_uint(r);
        struct dun_slice data = mp_read_bytes(r, DUN_PAYLOAD_MAX);
        struct dun_slice tags = mp_read_bytes(r, DUN_TAGS_MAX);
        struct dun_slice info = mp_read_bytes(r, DUN_INFO_MAX);
        if (!mp_ok(r) || data.len == 0 || time_ms < last_ms || time_ms > c->active_ms ||
            epoch < last_epoch || epoch > c->epoch)
            return DUN_E_MALFORMED;
        seq++;
        last_ms = time_ms;
        last_epoch = epoch;
        if (left > keep) continue;
        struct store_msg *m = store_copy_message(store_channel_name(c), data, tags, info);
        m->seq = seq;
        m->prev_seq = seq - 1;
        m->epoch = epoch;
        m->time_ms = time_ms;
        store_retention_add(g, c, m);
    }
    return DUN_OK;
}

static dun_err read_history(struct mp_reader *r, const struct store *s, struct store_group *g)
{
    if (mp_read_array(r, CHANNEL_ELEMENTS) != CHANNEL_ELEMENTS) return DUN_E_MALFORMED;
    struct store_channel *c = store_read_channel(r, s, g);
    return c == NULL ? DUN_E_MALFORMED : read_messages(r, s, g, c);
}

static dun_err read_group(struct mp_reader *r, const struct store *s, struct store_group *g)
{
    dun_err e = DUN_OK;
    if (mp_read_array(r, SNAPSHOT_ELEMENTS) != SNAPSHOT_ELEMENTS) return DUN_E_MALFORMED;
    if (mp_read_uint(r) != SNAPSHOT_VERSION) return DUN_E_MALFORMED;
    g->epoch = mp_read_uint(r);
    g->epoch_floor = mp_read_uint(r);
    if (g->epoch_floor > g->epoch || read_parked(r, g) != DUN_OK) return DUN_E_MALFORMED;
    g->clock_ms = mp_read_uint(r);
    uint32_t origins = mp_read_array(r, DUN_VOTERS_MAX);
    for (uint32_t i = 0; i < origins && e == DUN_OK; i++)
        e = store_read_origin(r, g);
    if (e != DUN_OK) return e;
    uint64_t forget_ms = mp_read_uint(r);
    if (forget_ms > g->clock_ms) return DUN_E_MALFORMED;
    store_idempotency_forget(&g->keys, forget_ms);
    uint32_t keys = mp_read_array(r, UINT32_MAX);
    if (keys > DUN_IDEMPOTENCY_PER_GROUP_MAX) return DUN_E_TOO_BIG;
    for (uint32_t i = 0; i < keys && e == DUN_OK; i++)
        e = store_read_key(r, s, g);
    if (e != DUN_OK) return e;
    uint32_t channels = mp_read_array(r, UINT32_MAX);
    if (channels > DUN_CHANNELS_PER_GROUP_MAX) return DUN_E_TOO_BIG;
    for (uint32_t i = 0; i < channels && e == DUN_OK; i++)
        e = read_history(r, s, g);
    if (e != DUN_OK) return e;
    mp_read_bytes(r, STORE_CHECKSUM_SIZE); /* compared already, see store_restore() */
    return mp_at_end(r) ? DUN_OK : DUN_E_MALFORMED;
}

dun_err store_restore(struct store *s, uint32_t group, struct dun_slice snapshot)
{
    DUN_ASSERT(group < s->replicated_count);
    if (!store_checksum_matches(snapshot)) return DUN_E_MALFORMED;
    struct store_group fresh;
    store_group_init(&fresh, s->namespace_count);
    struct mp_reader r = mp_reader(snapshot);
    dun_err e = read_group(&r, s, &fresh);
    if (e != DUN_OK) {
        store_group_deinit(&fresh);
        return e;
    }
    store_retention_sort(&fresh, s->namespace_count);
    store_group_replace(s, group, &fresh);
    return DUN_OK;
}

void store_reset(struct store *s, uint32_t group)
{
    DUN_ASSERT(group < s->group_count);
    struct store_group fresh;
    store_group_init(&fresh, s->namespace_count);
    store_group_replace(s, group, &fresh);
}
