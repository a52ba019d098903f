/* store/record.c: see the header. */
#include "store/record.h"

#include "base/alloc.h"
#include "store/group.h"
#include "store/internal_channels.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_index.h"
#include "store/retention/share.h"
#include "store/sessions/table.h"
#include "store/state_memory.h"

enum {
    SLOT_ELEMENTS = 3,
    PLACE_ELEMENTS = 4, /* of each position (parked.h) in the list of its slot */
    VALUE_ELEMENTS = 6,
    TREE_VALUE_ELEMENTS = 8,
    BITS_SIZE = DUN_REQUEST_WINDOW / 8,
};

_Static_assert(STORE_CHECKSUM_SIZE == sizeof(uint64_t), "one word");

static void checksum_of(struct dun_slice bytes, uint8_t out[STORE_CHECKSUM_SIZE])
{
    uint64_t hash = store_fixed_hash(bytes);
    for (size_t i = 0; i < STORE_CHECKSUM_SIZE; i++)
        out[i] = (uint8_t)(hash >> (8 * i));
}

void store_checksum_append(struct dun_buf *b, size_t from)
{
    uint8_t checksum[STORE_CHECKSUM_SIZE];
    checksum_of(dun_slice(b->data + from, b->len - from), checksum);
    mp_write_bytes(b, dun_slice(checksum, sizeof checksum));
}

bool store_checksum_matches(struct dun_slice bytes)
{
    uint8_t checksum[STORE_CHECKSUM_SIZE];
    if (bytes.len < STORE_CHECKSUM_ENCODED_SIZE) return false;
    size_t len = bytes.len - STORE_CHECKSUM_ENCODED_SIZE;
    checksum_of(dun_slice(bytes.data, len), checksum);
    struct mp_reader r = mp_reader(dun_slice(bytes.data + len, STORE_CHECKSUM_ENCODED_SIZE));
    return dun_slice_eq(mp_read_bytes(&r, sizeof checksum), dun_slice(checksum, sizeof checksum));
}

void store_write_origin(struct dun_buf *b, uint32_t origin, const struct store_request *w)
{
    uint8_t bits[BITS_SIZE];
    uint32_t count = 0;
    for (size_t i = 0; i < sizeof bits; i++)
        bits[i] = (uint8_t)(w->bits[i / 8] >> (i % 8 * 8));
    mp_write_uint(b, origin);
    mp_write_uint(b, w->boot);
    mp_write_uint(b, w->max);
    mp_write_bytes(b, dun_slice(bits, sizeof bits));
    uint64_t first = store_request_first_result(w);
    for (uint64_t i = 0; i <= w->max - first; i++)
        count += store_request_has(w, first + i);
    mp_write_array(b, 2 * count);
    for (uint64_t i = 0; i <= w->max - first; i++) {
        if (!store_request_has(w, first + i)) continue;
        const struct store_request_result *p = &w->results[(first + i) % DUN_INFLIGHT_MAX];
        mp_write_uint(b, p->seq);
        mp_write_uint(b, p->epoch);
    }
}

void store_write_key(struct dun_buf *b, const struct store_key *k)
{
    mp_write_bytes(b, dun_slice(k->id.bytes, sizeof k->id.bytes));
    mp_write_uint(b, k->seq);
    mp_write_uint(b, k->epoch);
    mp_write_uint(b, k->time_ms);
}

/* The logical part of a channel. */
void store_write_channel(struct dun_buf *b, const struct store_group *g,
                         const struct store_channel *c)
{
    mp_write_bytes(b, store_channel_name(c));
    mp_write_uint(b, store_group_channel_epoch(g, c));
    mp_write_uint(b, c->seq);
    mp_write_uint(b, c->active_ms);
}

void store_write_version(struct dun_buf *b, const struct store_group *g,
                         const struct store_channel *c)
{
    struct store_version v = store_version_get(&g->versions, c);
    if (v.number == 0) return;
    mp_write_uint(b, v.number);
    mp_write_uint(b, v.epoch);
}

void store_write_slot(struct dun_buf *b, const struct store_group *g, uint32_t i, bool all)
{
    const struct store_parked_slot *slot = &g->parked.slots[i];
    mp_write_array(b, SLOT_ELEMENTS);
    mp_write_uint(b, i);
    mp_write_uint(b, slot->floor);
    mp_write_array(b, PLACE_ELEMENTS * slot->count);
    for (uint32_t k = 0; k < slot->count; k++) {
        mp_write_uint(b, slot->at[k].tag);
        mp_write_uint(b, store_group_epoch_now(g, slot->at[k].epoch));
        mp_write_uint(b, slot->at[k].seq);
        mp_write_bool(b, all && slot->at[k].evicted);
    }
}

dun_err store_read_slot(struct mp_reader *r, struct store_group *g, uint32_t *next)
{
    if (mp_read_array(r, SLOT_ELEMENTS) != SLOT_ELEMENTS) return DUN_E_MALFORMED;
    uint64_t slot = mp_read_uint(r), floor = mp_read_uint(r);
    uint32_t count = mp_read_array(r, PLACE_ELEMENTS * STORE_PARKED_PER_SLOT);
    if (!mp_ok(r) || slot < *next || slot >= STORE_PARKED_SLOTS || floor > g->epoch ||
        (floor == 0 && count == 0) || count % PLACE_ELEMENTS != 0)
        return DUN_E_MALFORMED;
    *next = (uint32_t)slot + 1;
    store_parked_load_floor(&g->parked, (uint32_t)slot, floor);
    for (uint32_t i = 0; i < count / PLACE_ELEMENTS; i++) {
        struct store_place place = {.tag = mp_read_uint(r), .epoch = mp_read_uint(r)};
        uint64_t seq = mp_read_uint(r);
        place.seq = seq & STORE_SEQ_MAX;
        place.evicted = mp_read_bool(r);
        if (!mp_ok(r) || seq == 0 || seq > STORE_SEQ_MAX || place.epoch > g->epoch ||
            !store_parked_load(&g->parked, (uint32_t)slot, place))
            return DUN_E_MALFORMED;
    }
    return DUN_OK;
}

/* The bit of the highest number must be set, and none outside of the window. */
static bool bits_valid(const struct store_request *w)
{
    uint32_t set = 0, within = 0;
    for (size_t i = 0; i < DUN_COUNT(w->bits); i++)
        set += (uint32_t)__builtin_popcountll(w->bits[i]);
    uint64_t first = store_request_first(w);
    for (uint64_t i = 0; i <= w->max - first; i++)
        within += store_request_has(w, first + i);
    return set == within && store_request_has(w, w->max);
}

dun_err store_read_origin(struct mp_reader *r, struct store_group *g)
{
    if (mp_read_array(r, STORE_ORIGIN_ELEMENTS) != STORE_ORIGIN_ELEMENTS) return DUN_E_MALFORMED;
    uint64_t origin = mp_read_uint(r), boot = mp_read_uint(r), max = mp_read_uint(r);
    struct dun_slice bits = mp_read_bytes(r, BITS_SIZE);
    uint32_t left = mp_read_array(r, 2 * DUN_INFLIGHT_MAX);
    if (!mp_ok(r) || origin >= DUN_VOTERS_MAX || g->requests[origin] != NULL || max == 0 ||
        bits.len != BITS_SIZE)
        return DUN_E_MALFORMED;
    struct store_request *w = dun_calloc(1, sizeof *w);
    g->requests[origin] = w;
    w->boot = boot;
    w->max = max;
    for (size_t i = 0; i < bits.len; i++)
        w->bits[i / 8] |= (uint64_t)bits.data[i] << (i % 8 * 8);
    if (!bits_valid(w)) return DUN_E_MALFORMED;
    uint64_t first = store_request_first_result(w);
    for (uint64_t i = 0; i <= max - first; i++) {
        if (!store_request_has(w, first + i)) continue;
        if (left < 2) return DUN_E_MALFORMED;
        left -= 2;
        struct store_request_result *p = &w->results[(first + i) % DUN_INFLIGHT_MAX];
        p->seq = mp_read_uint(r);
        p->epoch = mp_read_uint(r);
    }
    return mp_ok(r) && left == 0 ? DUN_OK : DUN_E_MALFORMED;
}

dun_err store_read_key(struct mp_reader *r, const struct store *s, struct store_group *g)
{
    if (mp_read_array(r, STORE_KEY_ELEMENTS) != STORE_KEY_ELEMENTS) return DUN_E_MALFORMED;
    struct store_key_id id;
    struct dun_slice bytes = mp_read_bytes(r, sizeof id);
    uint64_t seq = mp_read_uint(r), epoch = mp_read_uint(r), time_ms = mp_read_uint(r);
    uint64_t after_ms = store_idempotency_newest_ms(&g->keys);
    if (!mp_ok(r) || bytes.len != sizeof id || seq == 0 || epoch > g->epoch ||
        time_ms > g->clock_ms || time_ms < after_ms)
        return DUN_E_MALFORMED;
    memcpy(&id, bytes.data, sizeof id);
    if (store_idempotency_has(&g->keys, s->hash_key, &id)) return DUN_E_MALFORMED;
    store_idempotency_add(&g->keys, s->hash_key, &id, seq, epoch, time_ms);
    return DUN_OK;
}

void store_write_message(struct dun_buf *b, const struct store_msg *m, bool for_disk)
{
    bool blank = for_disk && !store_may_persist(dun_slice(m->channel, m->channel_len));
    bool in_tree =
        m->owner == NULL || m->owner->in_tree; /* only backlogs keep one without an owner */
    mp_write_array(b, in_tree ? STORE_TREE_MESSAGE_ELEMENTS : STORE_MESSAGE_ELEMENTS);
    mp_write_bytes(b, dun_slice(m->channel, m->channel_len));
    mp_write_uint(b, m->seq);
    mp_write_uint(b, m->epoch);
    mp_write_uint(b, m->time_ms);
    mp_write_bytes(b, blank ? dun_slice_str(STORE_BLANK_DATA) : m->data);
    mp_write_bytes(b, store_msg_tags(m));
    mp_write_bytes(b, store_msg_info(m));
    if (in_tree) mp_write_uint(b, m->prev_seq);
}

dun_err store_read_message(struct mp_reader *r, struct store_old_msg *m)
{
    uint32_t count = mp_read_array(r, STORE_TREE_MESSAGE_ELEMENTS);
    m->in_tree = count == STORE_TREE_MESSAGE_ELEMENTS;
    m->channel = mp_read_bytes(r, DUN_CHANNEL_MAX);
    m->seq = mp_read_uint(r);
    m->epoch = mp_read_uint(r);
    m->time_ms = mp_read_uint(r);
    m->payload.data = mp_read_bytes(r, DUN_PAYLOAD_MAX);
    m->payload.tags = mp_read_bytes(r, DUN_TAGS_MAX);
    m->payload.info = mp_read_bytes(r, DUN_INFO_MAX);
    m->prev_seq = m->in_tree ? mp_read_uint(r) : m->seq - 1;
    bool valid = mp_ok(r) && (m->in_tree || count == STORE_MESSAGE_ELEMENTS) &&
                 m->channel.len != 0 && m->prev_seq < m->seq && m->payload.data.len != 0;
    return valid ? DUN_OK : DUN_E_MALFORMED;
}

bool store_message_precedes(const struct store_old_msg *m, const struct store_group *g,
                            const struct store_channel *c)
{
    const struct store_msg *newer = c->count != 0 ? store_channel_at(c, 0) : NULL;
    return m->time_ms <= (newer != NULL ? newer->time_ms : c->active_ms) &&
           m->epoch <= (newer != NULL ? newer->epoch : store_group_channel_epoch(g, c));
}

/* A name in a tree is that of a channel, or that of a mark. */
static bool is_valid_in_tree(const struct store_group *g, struct dun_slice name, uint64_t epoch,
                             uint64_t seq)
{
    size_t root_len = pattern_root_len(name);
    if (root_len == 0) return true;
    if (epoch != g->epoch_floor || seq <= TREE_FIRST_SEQ) return false;
    if (name.len == root_len + 1 && name.data[root_len] == '#') return true;
    if (name.len >= root_len + 2 && memcmp(name.data + name.len - 2, "/#", 2) == 0) name.len--;
    return pattern_kind_of(name) == PATTERN_NONE;
}

dun_err store_read_channel(struct mp_reader *r, struct store *s, struct store_group *g)
{
    enum { WITH_VERSION = STORE_CHANNEL_ELEMENTS + STORE_VERSION_ELEMENTS };
    uint32_t count = mp_read_array(r, WITH_VERSION);
    if (count != STORE_CHANNEL_ELEMENTS && count != WITH_VERSION) return DUN_E_MALFORMED;
    struct dun_slice name = mp_read_bytes(r, DUN_CHANNEL_MAX);
    uint64_t epoch = mp_read_uint(r), seq = mp_read_uint(r), active_ms = mp_read_uint(r);
    bool evicted = mp_read_bool(r);
    const struct store_channel *last = store_channel_of(dun_list_last(&g->order));
    uint64_t after_ms = last != NULL ? last->active_ms : 0;
    if (!mp_ok(r) || name.len == 0 || seq == 0 || seq > STORE_SEQ_MAX || epoch > g->epoch ||
        active_ms > g->clock_ms || active_ms < after_ms)
        return DUN_E_MALFORMED;
    if (!is_valid_in_tree(g, name, epoch, seq)) return DUN_E_MALFORMED;
    uint64_t hash = store_name_hash(s, name);
    if (store_group_find(g, hash, name) != NULL) return DUN_E_MALFORMED;
    struct store_channel *c = store_group_add(s, g, hash, name);
    c->epoch = epoch;
    c->seq = seq;
    c->active_ms = active_ms;
    c->evicted = evicted;
    tree_index_update(c);
    if (count != WITH_VERSION) return DUN_OK;
    struct store_version v = {.number = mp_read_uint(r)};
    v.epoch = mp_read_uint(r);
    if (!mp_ok(r) || v.number == 0) return DUN_E_MALFORMED;
    store_version_set(&g->versions, c, v);
    return DUN_OK;
}

void store_write_value(struct dun_buf *b, const struct store_msg *m, uint64_t ttl_ms,
                       const struct dun_blob *user)
{
    bool in_tree = pattern_in_tree(store_msg_origin(m));
    mp_write_array(b, in_tree ? TREE_VALUE_ELEMENTS + (user != NULL ? 1U : 0U) : VALUE_ELEMENTS);
    mp_write_bytes(b, dun_slice(m->channel, m->channel_len));
    mp_write_uint(b, m->epoch);
    mp_write_uint(b, ttl_ms);
    mp_write_bytes(b, m->data);
    mp_write_bytes(b, store_msg_tags(m));
    mp_write_bytes(b, store_msg_info(m));
    if (!in_tree) return;
    mp_write_uint(b, m->seq);
    mp_write_uint(b, m->time_ms);
    if (user != NULL) mp_write_bytes(b, dun_blob_slice(user));
}

dun_err store_read_value(struct mp_reader *r, struct store *s, struct store_group *g)
{
    uint32_t count = mp_read_array(r, TREE_VALUE_ELEMENTS + 1);
    bool has_user = count > TREE_VALUE_ELEMENTS;
    struct dun_slice name = mp_read_bytes(r, DUN_CHANNEL_MAX);
    uint64_t epoch = mp_read_uint(r), ttl_ms = mp_read_uint(r);
    struct dun_slice data = mp_read_bytes(r, DUN_PAYLOAD_MAX);
    struct dun_slice tags = mp_read_bytes(r, DUN_TAGS_MAX);
    struct dun_slice info = mp_read_bytes(r, DUN_INFO_MAX);
    if (!mp_ok(r) || name.len == 0 || data.len == 0) return DUN_E_MALFORMED;
    struct store_channel *c = store_group_find(g, store_name_hash(s, name), name);
    if (c == NULL || c->valued || epoch > c->epoch || tree_is_mark(c) ||
        count - has_user != (c->in_tree ? TREE_VALUE_ELEMENTS : VALUE_ELEMENTS))
        return DUN_E_MALFORMED;
    uint64_t seq = c->in_tree ? mp_read_uint(r) : c->seq;
    uint64_t time_ms = c->in_tree ? mp_read_uint(r) : c->active_ms;
    struct dun_slice user = has_user ? mp_read_bytes(r, STORE_USER_NAME_MAX) : dun_slice("", 0);
    if (!mp_ok(r) || seq == 0 || seq > c->seq || time_ms > c->active_ms ||
        !store_values_admit(&g->values, ttl_ms, time_ms))
        return DUN_E_MALFORMED;
    struct store_msg *m = store_msg_create(name, (struct store_payload){data, tags, info}, NULL);
    m->seq = seq;
    m->prev_seq = seq - 1;
    m->epoch = epoch;
    m->time_ms = time_ms;
    store_share_set_value(g, c, m, ttl_ms);
    store_msg_unref(m);
    if (!has_user) return DUN_OK;
    store_group_open_sessions(s, g);
    store_value_charge(&g->values, c, session_user_of(&g->sessions->users, user));
    return DUN_OK;
}
