/* store/stream_in.c: builds a group from a stream; see stream.h. */
#include "store/stream.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/backlog/copy.h"
#include "store/group.h"
#include "store/pattern/tree.h"
#include "store/record.h"
#include "store/retention/evict.h"
#include "store/retention/holds.h"
#include "store/retention/retention.h"
#include "store/retention/share.h"
#include "store/sessions/table.h"
#include "store/skips.h"

enum { HEAD_ELEMENTS = 6 };

/* No group applies so many operations, so the count cannot overflow. */
static const uint64_t op_max = (uint64_t)1 << 56;

struct store_stream_in {
    struct store *store;
    struct store_group group;
    uint64_t last_type; /* of a record; 0: none yet */
    uint32_t next_slot;
};

struct store_stream_in *store_stream_in_create(struct store *s)
{
    struct store_stream_in *in = dun_calloc(1, sizeof *in);
    in->store = s;
    store_group_init(&in->group, s->namespace_count);
    in->group.aside = true;
    store_share_count_in(&in->group, s->aside_uses);
    dun_list_append(&s->asides, &in->group.in_asides);
    return in;
}

void store_stream_in_destroy(struct store_stream_in *in)
{
    if (in == NULL) return;
    dun_list_remove(&in->group.in_asides);
    store_share_count_in(&in->group, NULL);
    store_group_discard(in->store, &in->group);
    dun_free(in);
}

static dun_err read_head(struct store_stream_in *in, struct mp_reader *r)
{
    struct store_group *g = &in->group;
    uint32_t count = mp_read_array(r, UINT8_MAX);
    if (mp_read_uint(r) != STORE_STREAM_VERSION) return mp_ok(r) ? DUN_E_VERSION : DUN_E_MALFORMED;
    g->op = mp_read_uint(r);
    g->epoch = mp_read_uint(r);
    g->epoch_floor = mp_read_uint(r);
    g->clock_ms = mp_read_uint(r);
    uint64_t forget_ms = mp_read_uint(r);
    if (!mp_ok(r) || count != HEAD_ELEMENTS || g->op >= op_max || g->epoch_floor > g->epoch ||
        forget_ms > g->clock_ms)
        return DUN_E_MALFORMED;
    store_idempotency_forget(&g->keys, forget_ms);
    return DUN_OK;
}

static dun_err read_op(struct store_stream_in *in, struct mp_reader *r)
{
    struct store_op op;
    if (mp_read_array(r, 2) != 2) return DUN_E_MALFORMED;
    uint64_t time_ms = mp_read_uint(r);
    struct dun_slice bytes = mp_read_bytes(r, DUN_OP_MAX);
    if (!mp_ok(r) || store_op_decode(bytes, &op) != DUN_OK) return DUN_E_MALFORMED;
    struct dun_blob *body = dun_blob_copy(bytes.data, bytes.len);
    store_group_apply(in->store, &in->group, time_ms, body);
    dun_blob_unref(body);
    return DUN_OK;
}

static dun_err read_message(struct store_stream_in *in, struct mp_reader *r)
{
    struct store_group *g = &in->group;
    struct store_old_msg m;
    if (store_read_message(r, &m) != DUN_OK) return DUN_E_MALFORMED;
    struct store_channel *c = store_group_find(g, store_name_hash(in->store, m.channel), m.channel);
    if (c == NULL || m.seq > c->seq || c->in_tree != m.in_tree || tree_is_mark(c))
        return DUN_E_MALFORMED;
    /* Once a message was left out, no older one of its channel can follow. */
    if (m.seq == store_channel_floor(c)) {
        if (!store_message_precedes(&m, g, c)) return DUN_E_MALFORMED;
        (void)store_retention_add_oldest(in->store, g, c, &m, NULL);
    }
    (void)backlogs_take_old(g->backlogs, &m, true);
    return DUN_OK;
}

static dun_err read_owed(struct store_group *g, struct mp_reader *r)
{
    struct store_old_msg m;
    if (store_read_message(r, &m) != DUN_OK || !m.in_tree || m.seq > tree_head(g))
        return DUN_E_MALFORMED;
    (void)backlogs_take_old(g->backlogs, &m, true);
    return DUN_OK;
}

static dun_err read_session(struct store_stream_in *in, struct mp_reader *r)
{
    struct store_group *g = &in->group;
    store_group_open_sessions(in->store, g);
    backlogs_set_loading(g->backlogs, true);
    bool is_valid = session_read(r, g->sessions, g->epoch_floor);
    backlogs_set_loading(g->backlogs, false);
    return is_valid ? DUN_OK : DUN_E_MALFORMED;
}

static dun_err read_born_min(struct store_group *g, struct mp_reader *r)
{
    uint32_t count = mp_read_array(r, 1);
    uint64_t born_min = mp_read_uint(r);
    if (!mp_ok(r) || count != 1 || g->origins->born_min != 0 || born_min == 0 ||
        born_min - 1 > g->clock_ms)
        return DUN_E_MALFORMED;
    g->origins->born_min = born_min;
    return DUN_OK;
}

static dun_err read_intent(struct store_group *g, struct mp_reader *r)
{
    uint32_t count = mp_read_array(r, 1);
    struct dun_slice bytes = mp_read_bytes(r, STORE_INTENT_MAX);
    if (!mp_ok(r) || count != 1 || bytes.len == 0 || g->intent.len != 0) return DUN_E_MALFORMED;
    dun_buf_slice(&g->intent, bytes);
    return DUN_OK;
}

/* Records come in the order of their ranks. */
static const uint8_t ranks[] = {
    [STORE_RECORD_HEAD] = 1,  [STORE_RECORD_SLOT] = 2,     [STORE_RECORD_ORIGIN] = 3,
    [STORE_RECORD_KEY] = 4,   [STORE_RECORD_CHANNEL] = 5,  [STORE_RECORD_BORN_MIN] = 6,
    [STORE_RECORD_BY_ID] = 7, [STORE_RECORD_INTENT] = 8,   [STORE_RECORD_VALUE] = 9,
    [STORE_RECORD_OP] = 10,   [STORE_RECORD_MESSAGE] = 10, [STORE_RECORD_END] = 11,
    [STORE_RECORD_HOLDS] = 2, [STORE_RECORD_SKIPS] = 8,    [STORE_RECORD_SESSION] = 8,
    [STORE_RECORD_OWED] = 10, [STORE_RECORD_LACK] = 10,
};

static bool in_order(uint64_t last, uint64_t type)
{
    if (last == 0 || type == STORE_RECORD_HEAD) return last == 0 && type == STORE_RECORD_HEAD;
    if (last == STORE_RECORD_END || type >= DUN_COUNT(ranks)) return false;
    return ranks[type] >= ranks[last];
}

static dun_err read_record(struct store_stream_in *in, struct mp_reader *r)
{
    struct store_group *g = &in->group;
    uint64_t type = mp_read_uint(r);
    if (!mp_ok(r) || !in_order(in->last_type, type)) return DUN_E_MALFORMED;
    in->last_type = type;
    switch ((enum store_record)type) {
    case STORE_RECORD_HEAD: return read_head(in, r);
    case STORE_RECORD_INTENT: return read_intent(g, r);
    case STORE_RECORD_SLOT: return store_read_slot(r, g, &in->next_slot);
    case STORE_RECORD_HOLDS: return store_read_holds(r, g) ? DUN_OK : DUN_E_MALFORMED;
    case STORE_RECORD_SKIPS: return store_read_skips(r, g) ? DUN_OK : DUN_E_MALFORMED;
    case STORE_RECORD_SESSION: return read_session(in, r);
    case STORE_RECORD_ORIGIN: return store_read_origin(r, g);
    case STORE_RECORD_KEY:
        if (g->keys.map.count >= DUN_IDEMPOTENCY_PER_GROUP_MAX) return DUN_E_TOO_BIG;
        return store_read_key(r, in->store, g);
    case STORE_RECORD_CHANNEL:
        if (g->channels.count >= DUN_CHANNELS_PER_GROUP_MAX) return DUN_E_TOO_BIG;
        return store_read_channel(r, in->store, g);
    case STORE_RECORD_BORN_MIN: return read_born_min(g, r);
    case STORE_RECORD_BY_ID: return store_origins_read(g->origins, r, g->clock_ms);
    case STORE_RECORD_VALUE: return store_read_value(r, in->store, g);
    case STORE_RECORD_OP: return read_op(in, r);
    case STORE_RECORD_MESSAGE: return read_message(in, r);
    case STORE_RECORD_OWED: return read_owed(g, r);
    case STORE_RECORD_LACK: return backlogs_read_lack(g->backlogs, r) ? DUN_OK : DUN_E_MALFORMED;
    case STORE_RECORD_END:
        backlogs_end_stream(g->backlogs);
        (void)mp_read_array(r, 0);
        return mp_at_end(r) ? DUN_OK : DUN_E_MALFORMED;
    }
    DUN_UNREACHABLE();
}

dun_err store_stream_in_add(struct store_stream_in *in, struct dun_slice chunk)
{
    return store_checksum_matches(chunk) ? store_stream_in_add_intact(in, chunk) : DUN_E_MALFORMED;
}

dun_err store_stream_in_add_intact(struct store_stream_in *in, struct dun_slice chunk)
{
    if (chunk.len < STORE_CHECKSUM_ENCODED_SIZE) return DUN_E_MALFORMED;
    struct mp_reader r = mp_reader(dun_slice(chunk.data, chunk.len - STORE_CHECKSUM_ENCODED_SIZE));
    dun_err e = DUN_OK;
    while (e == DUN_OK && !mp_at_end(&r))
        e = read_record(in, &r);
    store_evict_aside(in->store);
    return e;
}

bool store_stream_in_ended(const struct store_stream_in *in)
{
    return in->last_type == STORE_RECORD_END;
}

uint64_t store_stream_in_op(const struct store_stream_in *in)
{
    return in->group.op;
}

static bool contradicts(const struct store *s, const struct store_group *later,
                        const struct store_group *g, const struct store_channel *c)
{
    struct dun_slice name = store_channel_name(c);
    const struct store_channel *theirs = store_group_find(later, store_name_hash(s, name), name);
    struct store_place place =
        theirs != NULL
            ? (struct store_place){.epoch = theirs->epoch, .seq = theirs->seq & STORE_SEQ_MAX}
            : store_place_find(later, name);
    if (theirs == NULL && c->in_tree) place = (struct store_place){0};
    /* A mark may have moved up, and an older channel may then have left a lower one in its place. */
    if (c->in_tree && place.seq < c->seq && (theirs == NULL || tree_is_mark(c)))
        place.seq = tree_forgotten(s, later, name) & STORE_SEQ_MAX;
    if (store_group_epoch_now(later, place.epoch) != store_group_channel_epoch(g, c)) return false;
    if (place.seq < c->seq) return true;
    if (theirs == NULL || c->count == 0) return false;
    uint32_t at = store_channel_after(theirs, c->seq - 1);
    const struct store_msg *m = at < theirs->count ? store_channel_at(theirs, at) : NULL;
    return m != NULL && m->seq == c->seq &&
           m->time_ms != store_channel_at(c, c->count - 1)->time_ms;
}

bool store_stream_in_contradicts(const struct store_stream_in *in, uint32_t group)
{
    enum { CHANNELS_MAX = 256 };
    const struct store_group *g = &in->store->groups[group];
    struct dun_list_node *at = dun_list_last(&g->order);
    for (uint32_t n = 0; at != NULL && n < CHANNELS_MAX; n++, at = dun_list_prev(&g->order, at))
        if (contradicts(in->store, &in->group, g, store_channel_of(at))) return true;
    return false;
}

void store_stream_in_install(struct store_stream_in *in, uint32_t group)
{
    DUN_ASSERT(group < in->store->replicated_count);
    DUN_ASSERT(store_stream_in_ended(in));
    dun_list_remove(&in->group.in_asides);
    in->group.aside = false;
    store_group_replace(in->store, group, &in->group);
    store_evict(in->store);
    dun_free(in);
}
