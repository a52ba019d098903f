/* store/op.c: see the header. Per type, after the four common elements:
 *   PUBLISH  by id: unanswered, born; channel, key, data, tags, info; with a fence, also
 *            [connection, number, boot, packet id, has commands, state full, (limit, other, excess, hard)];
 *            or, in a chain, the digest of the earlier key;
 *            unless it is plain, also skip, version, its epoch; if it is kept as a value, also
 *            state full, lifetime
 *   DROP     until, keys before, [channel, ...]
 *   EPOCH    epoch
 *   SEAL     era, view, [name, id high, id low, ...]
 *   INTENT   bytes */
#include "store/op.h"

#include "base/assert.h"
#include "base/mp.h"
#include "base/name.h"
#include "store/pattern.h"

#include <sodium.h>

enum {
    OP_PUBLISH_ELEMENTS = 9,
    OP_OPTIONS_ELEMENTS = 3,
    OP_VALUE_ELEMENTS = 2,
    OP_DROP_ELEMENTS = 7,
    OP_EPOCH_ELEMENTS = 5,
    OP_INTENT_ELEMENTS = 5,
    OP_BY_ID_ELEMENTS = 2,
    OP_SEAL_ELEMENTS = 7,
    OP_MEMBER_ELEMENTS = 3,
    OP_FENCE_ELEMENTS = 6,
    OP_LIMIT_ELEMENTS = 4,
    OP_ELEMENTS_MAX = 17,
    OP_HEAD_MAX = 64, /* tags and integers of the longest head */
};

_Static_assert(STORE_DROP_MAX *(DUN_CHANNEL_MAX + 2) + OP_HEAD_MAX <= DUN_OP_MAX,
               "a full DROP is an operation like any other");

static void write_head(const struct store_op *op, uint32_t elements, struct dun_buf *out)
{
    mp_write_array(out, elements);
    mp_write_uint(out, (uint64_t)op->type);
    mp_write_uint(out, op->origin);
    mp_write_uint(out, op->origin_boot);
    mp_write_uint(out, op->request);
}

uint64_t store_fixed_hash(struct dun_slice bytes)
{
    static const uint8_t fixed_key[crypto_shorthash_KEYBYTES]; /* zero: every peer must agree */
    uint8_t hash[crypto_shorthash_BYTES];
    uint64_t h = 0;
    crypto_shorthash(hash, bytes.data, bytes.len, fixed_key);
    for (size_t i = sizeof hash; i-- != 0;)
        h = h << 8 | hash[i];
    return h;
}

uint64_t store_version_epoch(struct dun_slice name)
{
    if (name.len == 0) return 0;
    uint64_t number = __builtin_bswap64(store_fixed_hash(name));
    return number == 0 ? 1 : number;
}

static uint32_t plain_publish_elements(const struct store_op *op)
{
    return OP_PUBLISH_ELEMENTS + (op->origin == STORE_ORIGIN_BY_ID ? OP_BY_ID_ELEMENTS : 0);
}

static uint32_t publish_elements(const struct store_op *op)
{
    const struct store_publish_options *o = &op->publish.options;
    return plain_publish_elements(op) + (store_publish_is_plain(o) ? 0 : OP_OPTIONS_ELEMENTS) +
           (o->keep ? OP_VALUE_ELEMENTS : 0) + (store_fence_is_set(&o->fence) || o->chain.is_set);
}

static uint32_t fence_elements(const struct store_fence *f)
{
    return OP_FENCE_ELEMENTS + (f->limit.bytes_max != 0 ? OP_LIMIT_ELEMENTS : 0);
}

static void encode_fence(const struct store_fence *f, struct dun_buf *out)
{
    mp_write_array(out, fence_elements(f));
    mp_write_uint(out, f->conn);
    mp_write_uint(out, f->number);
    mp_write_uint(out, f->boot);
    mp_write_uint(out, f->packet_id);
    mp_write_bool(out, f->has_commands);
    mp_write_bool(out, f->state_full);
    if (f->limit.bytes_max == 0) return;
    mp_write_uint(out, f->limit.bytes_max);
    mp_write_uint(out, f->limit.other_bytes);
    mp_write_uint(out, f->limit.excess_bytes);
    mp_write_bool(out, f->limit.is_hard);
}

static void encode_publish(const struct store_op *op, struct dun_buf *out)
{
    const struct store_publish_options *o = &op->publish.options;
    DUN_ASSERT(op->publish.channel.len != 0);
    DUN_ASSERT(op->publish.channel.len <= DUN_CHANNEL_MAX);
    write_head(op, publish_elements(op), out);
    if (op->origin == STORE_ORIGIN_BY_ID) {
        mp_write_uint(out, op->unanswered);
        mp_write_uint(out, op->born_ms);
    }
    mp_write_bytes(out, op->publish.channel);
    mp_write_bytes(out, op->publish.key);
    mp_write_bytes(out, op->publish.data);
    mp_write_bytes(out, op->publish.tags);
    mp_write_bytes(out, op->publish.info);
    DUN_ASSERT(!(store_fence_is_set(&o->fence) && o->chain.is_set));
    if (store_fence_is_set(&o->fence)) encode_fence(&o->fence, out);
    if (o->chain.is_set) mp_write_bytes(out, dun_slice(o->chain.after.bytes, STORE_KEY_ID_SIZE));
    if (store_publish_is_plain(o)) return;
    mp_write_uint(out, o->skip_history);
    mp_write_uint(out, o->version);
    mp_write_uint(out, o->version_epoch);
    if (!o->keep) return;
    mp_write_bool(out, o->state_full);
    mp_write_uint(out, o->value_ttl_ms);
}

static void encode_seal(const struct store_op *op, struct dun_buf *out)
{
    DUN_ASSERT(op->seal.count <= DUN_VOTERS_MAX);
    write_head(op, OP_SEAL_ELEMENTS, out);
    mp_write_uint(out, op->seal.era);
    mp_write_uint(out, op->seal.num);
    mp_write_array(out, OP_MEMBER_ELEMENTS * op->seal.count);
    for (uint32_t i = 0; i < op->seal.count; i++) {
        mp_write_bytes(out, op->seal.members[i].name);
        mp_write_uint(out, op->seal.members[i].id.hi);
        mp_write_uint(out, op->seal.members[i].id.lo);
    }
}

void store_op_encode(const struct store_op *op, struct dun_buf *out)
{
    DUN_ASSERT(op->origin <= STORE_ORIGIN_BY_ID);
    switch (op->type) {
    case STORE_OP_PUBLISH: encode_publish(op, out); return;
    case STORE_OP_DROP:
        DUN_ASSERT(op->drop.count <= STORE_DROP_MAX);
        write_head(op, OP_DROP_ELEMENTS, out);
        mp_write_uint(out, op->drop.until_ms);
        mp_write_uint(out, op->drop.keys_before_ms);
        mp_write_array(out, op->drop.count);
        for (uint32_t i = 0; i < op->drop.count; i++)
            mp_write_bytes(out, op->drop.channels[i]);
        return;
    case STORE_OP_EPOCH:
        write_head(op, OP_EPOCH_ELEMENTS, out);
        mp_write_uint(out, op->epoch.epoch);
        return;
    case STORE_OP_SEAL: encode_seal(op, out); return;
    case STORE_OP_INTENT:
        write_head(op, OP_INTENT_ELEMENTS, out);
        mp_write_bytes(out, op->intent);
        return;
    }
    DUN_UNREACHABLE();
}

/* Reads @min to @max bytes. *e, unless already set: DUN_E_TOO_BIG for more, MALFORMED for fewer. */
static struct dun_slice take(struct mp_reader *r, size_t min, size_t max, dun_err *e)
{
    struct dun_slice s = mp_read_bytes(r, DUN_OP_MAX);
    if (*e == DUN_OK && s.len > max) *e = DUN_E_TOO_BIG;
    if (*e == DUN_OK && s.len < min) *e = DUN_E_MALFORMED;
    return s;
}

static bool decode_fence(struct mp_reader *r, struct store_op *out)
{
    struct store_fence *f = &out->publish.options.fence;
    uint32_t count = mp_read_array(r, OP_FENCE_ELEMENTS + OP_LIMIT_ELEMENTS);
    f->conn = mp_read_uint(r);
    f->number = mp_read_uint(r);
    f->boot = mp_read_uint(r);
    uint64_t packet_id = mp_read_uint(r);
    f->packet_id = (uint16_t)packet_id;
    f->has_commands = mp_read_bool(r);
    f->state_full = mp_read_bool(r);
    if (count > OP_FENCE_ELEMENTS) {
        f->limit.bytes_max = mp_read_uint(r);
        f->limit.other_bytes = mp_read_uint(r);
        f->limit.excess_bytes = mp_read_uint(r);
        f->limit.is_hard = mp_read_bool(r);
        if (f->limit.bytes_max > STORE_STATE_MAX || f->limit.other_bytes > STORE_STATE_MAX)
            return false;
    }
    return count == fence_elements(f) && packet_id <= UINT16_MAX && store_fence_is_set(f) &&
           pattern_in_tree(out->publish.channel);
}

/* Returns false, and reads nothing, if the next element is no chain. */
static bool decode_chain(struct mp_reader *r, struct store_chain *out)
{
    struct mp_reader rest = *r;
    struct dun_slice after = mp_read_bytes(&rest, STORE_KEY_ID_SIZE);
    if (after.len != STORE_KEY_ID_SIZE) return false;
    memcpy(out->after.bytes, after.data, after.len);
    out->is_set = true;
    *r = rest;
    return true;
}

static dun_err decode_publish(struct mp_reader *r, uint32_t elements, struct store_op *out)
{
    dun_err e = DUN_OK;
    if (out->origin == STORE_ORIGIN_BY_ID) {
        out->unanswered = mp_read_uint(r);
        out->born_ms = mp_read_uint(r);
        if (out->unanswered > out->request || out->born_ms > STORE_BORN_MS_MAX) e = DUN_E_MALFORMED;
    }
    out->publish.channel = take(r, 1, DUN_CHANNEL_MAX, &e);
    out->publish.key = take(r, 0, DUN_KEY_MAX, &e);
    out->publish.data = take(r, 1, DUN_PAYLOAD_MAX, &e);
    out->publish.tags = take(r, 0, DUN_TAGS_MAX, &e);
    out->publish.info = take(r, 0, DUN_INFO_MAX, &e);
    if (e == DUN_OK && pattern_kind_of(out->publish.channel) != PATTERN_NONE) e = DUN_E_MALFORMED;
    struct store_publish_options *o = &out->publish.options;
    *o = (struct store_publish_options){0};
    if (elements <= plain_publish_elements(out)) return e;
    uint32_t more = elements - plain_publish_elements(out);
    if (more != OP_OPTIONS_ELEMENTS && more != OP_OPTIONS_ELEMENTS + OP_VALUE_ELEMENTS) {
        if (!decode_chain(r, &o->chain) && !decode_fence(r, out)) return DUN_E_MALFORMED;
        if (--more == 0) return e;
    }
    uint64_t skip = mp_read_uint(r);
    o->skip_history = skip != 0;
    o->version = mp_read_uint(r);
    o->version_epoch = mp_read_uint(r);
    o->keep = more > OP_OPTIONS_ELEMENTS;
    if (o->keep) {
        o->state_full = mp_read_bool(r);
        o->value_ttl_ms = mp_read_uint(r);
    }
    bool unversioned = (o->version | o->version_epoch) == 0;
    bool valid =
        skip == 0 ? o->version != 0 || (o->keep && unversioned)
                  : skip == 1 && unversioned && !o->keep && !pattern_in_tree(out->publish.channel);
    return valid ? e : DUN_E_MALFORMED;
}

static dun_err decode_drop(struct mp_reader *r, struct store_op *out)
{
    dun_err e = DUN_OK;
    out->drop.until_ms = mp_read_uint(r);
    out->drop.keys_before_ms = mp_read_uint(r);
    out->drop.count = mp_read_array(r, STORE_DROP_MAX);
    for (uint32_t i = 0; i < out->drop.count; i++)
        out->drop.channels[i] = take(r, 1, DUN_CHANNEL_MAX, &e);
    return e;
}

static bool sorts_before(struct dun_slice a, struct dun_slice b)
{
    int order = memcmp(a.data, b.data, a.len < b.len ? a.len : b.len);
    return order != 0 ? order < 0 : a.len < b.len;
}

static dun_err decode_seal(struct mp_reader *r, struct store_op *out)
{
    out->seal.era = mp_read_uint(r);
    out->seal.num = mp_read_uint(r);
    uint32_t elements = mp_read_array(r, OP_MEMBER_ELEMENTS * DUN_VOTERS_MAX);
    out->seal.count = elements / OP_MEMBER_ELEMENTS;
    if (out->request != 0 || out->seal.era == 0 || out->seal.era > INT64_MAX ||
        out->seal.num <= UINT32_MAX || elements == 0 || elements % OP_MEMBER_ELEMENTS != 0)
        return DUN_E_MALFORMED;
    for (uint32_t i = 0; i < out->seal.count; i++) {
        struct store_member *m = &out->seal.members[i];
        m->name = mp_read_bytes(r, DUN_NAME_MAX);
        m->id.hi = mp_read_uint(r);
        m->id.lo = mp_read_uint(r);
        if (!mp_ok(r) || !dun_name_ok(m->name)) return DUN_E_MALFORMED;
        if (i != 0 && !sorts_before(out->seal.members[i - 1].name, m->name)) return DUN_E_MALFORMED;
    }
    return DUN_OK;
}

/* Sets only the fields of the type: zeroing all of @out would cost more than decoding a publish.
 * With all calls inlined, the reader stays in registers. */
__attribute__((flatten)) dun_err store_op_decode(struct dun_slice bytes, struct store_op *out)
{
    if (bytes.len > DUN_OP_MAX) return DUN_E_TOO_BIG;
    struct mp_reader r = mp_reader(bytes);
    uint32_t elements = mp_read_array(&r, OP_ELEMENTS_MAX), want = 0;
    uint64_t type = mp_read_uint(&r);
    uint64_t origin = mp_read_uint(&r);
    out->origin_boot = mp_read_uint(&r);
    out->request = mp_read_uint(&r);
    if (!mp_ok(&r) || origin > STORE_ORIGIN_BY_ID) return DUN_E_MALFORMED;
    if (origin == STORE_ORIGIN_BY_ID && type != STORE_OP_PUBLISH && out->request != 0)
        return DUN_E_MALFORMED;
    out->unanswered = out->born_ms = 0;
    out->origin = (uint32_t)origin;

    dun_err e = DUN_OK;
    switch (type) {
    case STORE_OP_PUBLISH:
        e = decode_publish(&r, elements, out);
        want = publish_elements(out);
        break;
    case STORE_OP_DROP:
        want = OP_DROP_ELEMENTS;
        e = decode_drop(&r, out);
        break;
    case STORE_OP_EPOCH:
        want = OP_EPOCH_ELEMENTS;
        out->epoch.epoch = mp_read_uint(&r);
        break;
    case STORE_OP_SEAL:
        want = OP_SEAL_ELEMENTS;
        e = decode_seal(&r, out);
        break;
    case STORE_OP_INTENT:
        want = OP_INTENT_ELEMENTS;
        out->intent = take(&r, 1, STORE_INTENT_MAX, &e);
        break;
    default: return DUN_E_MALFORMED;
    }
    out->type = (enum store_op_type)type;
    if (!mp_at_end(&r) || elements != want) return DUN_E_MALFORMED;
    return e;
}

uint64_t store_op_origin_boot(struct dun_slice bytes)
{
    struct mp_reader r = mp_reader(bytes);
    (void)mp_read_array(&r, OP_ELEMENTS_MAX);
    (void)mp_read_uint(&r);
    (void)mp_read_uint(&r);
    return mp_read_uint(&r);
}
