/* store/journal/journal_format.c: see the header. Fixed fields are little-endian. */
#include "store/journal/journal_format.h"

#include "base/assert.h"
#include "base/name.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>
#ifdef DUN_XXH_DISPATCH
#include <xxh_x86dispatch.h>
#endif

static const char magic[8] = {'D', 'U', 'N', 'L', 'I', 'N', 'D', 'B'};

_Static_assert(JOURNAL_CHECKSUM_SIZE == crypto_shorthash_BYTES, "one word");

static void put_le(uint8_t *to, uint64_t value, size_t size)
{
    for (size_t i = 0; i < size; i++)
        to[i] = (uint8_t)(value >> 8 * i);
}

static uint64_t get_le(const uint8_t *from, size_t size)
{
    uint64_t value = 0;
    while (size-- != 0)
        value = value << 8 | from[size];
    return value;
}

static void add_le(struct dun_buf *b, uint64_t value, size_t size)
{
    uint8_t bytes[8];
    put_le(bytes, value, size);
    dun_buf_add(b, bytes, size);
}

/* The previous checksum is the key, so a record is valid only in its place. */
static uint64_t checksum(uint32_t format, const uint8_t *data, size_t len, uint64_t previous)
{
    if (format != OLD_FORMAT_WITH_SIPHASH) return XXH3_64bits_withSeed(data, len, previous);
    uint8_t key[crypto_shorthash_KEYBYTES] = {0}, hash[crypto_shorthash_BYTES];
    put_le(key, previous, 8);
    crypto_shorthash(hash, data, len, key);
    return get_le(hash, sizeof hash);
}

void journal_file_name(struct journal_file file, char out[JOURNAL_NAME_SIZE])
{
    const char *suffix = file.temporary ? ".tmp" : "";
    if (file.kind == JOURNAL_HEAD)
        (void)snprintf(out, JOURNAL_NAME_SIZE, "head%s", suffix);
    else if (file.kind == JOURNAL_SEGMENT)
        (void)snprintf(out, JOURNAL_NAME_SIZE, "log-%010" PRIu64 "%s", file.number, suffix);
    else
        (void)snprintf(out, JOURNAL_NAME_SIZE, "group-%03u-%010" PRIu64 "%s", file.group,
                       file.number, suffix);
}

bool journal_file_parse(const char *name, struct journal_file *out)
{
    struct journal_file file = {.kind = JOURNAL_HEAD, .temporary = strchr(name, '.') != NULL};
    char spelled[JOURNAL_NAME_SIZE];
    if (strncmp(name, "log-", 4) == 0) file.kind = JOURNAL_SEGMENT;
    if (strncmp(name, "group-", 6) == 0) {
        file.kind = JOURNAL_SNAPSHOT;
        file.group = (uint32_t)(strtoull(name + 6, NULL, 10) % DUN_GROUPS_MAX);
    }
    if (file.kind != JOURNAL_HEAD) {
        file.number = strtoull(strrchr(name, '-') + 1, NULL, 10);
        if (file.number == 0 || file.number >> 56 != 0) return false;
    }
    journal_file_name(file, spelled);
    *out = file;
    return strcmp(name, spelled) == 0;
}

uint64_t journal_header_write(struct dun_buf *b, const struct journal_header *h)
{
    size_t start = b->len;
    dun_buf_add(b, magic, sizeof magic);
    add_le(b, h->format, 4);
    add_le(b, h->kind, 4);
    add_le(b, h->id.hi, 8);
    add_le(b, h->id.lo, 8);
    add_le(b, h->number, 8);
    add_le(b, h->wall_ms, 8);
    add_le(b, h->previous, 8);
    uint64_t sum = checksum(OLD_FORMAT_WITH_SIPHASH, b->data + start, b->len - start, 0);
    add_le(b, sum, JOURNAL_CHECKSUM_SIZE);
    DUN_ASSERT(b->len - start == JOURNAL_HEADER_SIZE);
    return sum;
}

dun_err journal_header_read(struct dun_slice bytes, struct journal_header *out, uint64_t *chain)
{
    enum { SUMMED = JOURNAL_HEADER_SIZE - JOURNAL_CHECKSUM_SIZE };
    const uint8_t *p = bytes.data;
    if (bytes.len < JOURNAL_HEADER_SIZE || memcmp(p, magic, sizeof magic) != 0)
        return DUN_E_MALFORMED;
    uint64_t sum = checksum(OLD_FORMAT_WITH_SIPHASH, p, SUMMED, 0), kind = get_le(p + 12, 4);
    if (sum != get_le(p + SUMMED, JOURNAL_CHECKSUM_SIZE)) return DUN_E_MALFORMED;
    out->format = (uint32_t)get_le(p + 8, 4);
    if (out->format > JOURNAL_FORMAT) return DUN_E_VERSION;
    if (out->format == 0 || kind < JOURNAL_HEAD || kind > JOURNAL_SNAPSHOT) return DUN_E_MALFORMED;
    out->kind = (enum journal_kind)kind;
    out->id = (struct dun_id){get_le(p + 16, 8), get_le(p + 24, 8)};
    out->number = get_le(p + 32, 8);
    out->wall_ms = get_le(p + 40, 8);
    out->previous = get_le(p + 48, 8);
    *chain = sum;
    return DUN_OK;
}

size_t journal_record_begin(struct dun_buf *b, enum journal_record type)
{
    size_t start = b->len;
    add_le(b, 0, JOURNAL_LENGTH_SIZE);
    mp_write_uint(b, type);
    return start;
}

void journal_record_end(struct dun_buf *b, size_t start, uint32_t format, uint64_t *chain)
{
    size_t body = b->len - start - JOURNAL_LENGTH_SIZE;
    DUN_ASSERT(body <= JOURNAL_RECORD_MAX);
    put_le(b->data + start, body, JOURNAL_LENGTH_SIZE);
    *chain = checksum(format, b->data + start, b->len - start, *chain);
    add_le(b, *chain, JOURNAL_CHECKSUM_SIZE);
}

size_t journal_record_size(const uint8_t *bytes)
{
    uint64_t body = get_le(bytes, JOURNAL_LENGTH_SIZE);
    if (body == 0 || body > JOURNAL_RECORD_MAX) return 0;
    return (size_t)body + JOURNAL_LENGTH_SIZE + JOURNAL_CHECKSUM_SIZE;
}

bool journal_record_open(struct dun_slice bytes, uint64_t *chain, struct mp_reader *body)
{
    DUN_ASSERT(bytes.len > JOURNAL_LENGTH_SIZE + JOURNAL_CHECKSUM_SIZE);
    size_t summed = bytes.len - JOURNAL_CHECKSUM_SIZE;
    uint64_t sum = get_le(bytes.data + summed, JOURNAL_CHECKSUM_SIZE);
    /* An upgrade may come in the middle of a file, and damage may have taken its header. */
    if (sum != checksum(JOURNAL_FORMAT, bytes.data, summed, *chain) &&
        sum != checksum(OLD_FORMAT_WITH_SIPHASH, bytes.data, summed, *chain))
        return false;
    *chain = sum;
    *body = mp_reader(dun_slice(bytes.data + JOURNAL_LENGTH_SIZE, summed - JOURNAL_LENGTH_SIZE));
    return true;
}

uint64_t journal_stored_checksum(const uint8_t *end)
{
    return get_le(end - JOURNAL_CHECKSUM_SIZE, JOURNAL_CHECKSUM_SIZE);
}

bool journal_record_open_at(struct dun_slice bytes, size_t at, struct mp_reader *body)
{
    if (at < JOURNAL_CHECKSUM_SIZE || bytes.len - at < JOURNAL_LENGTH_SIZE) return false;
    size_t size = journal_record_size(bytes.data + at);
    uint64_t chain = journal_stored_checksum(bytes.data + at);
    return size != 0 && size <= bytes.len - at &&
           journal_record_open(dun_slice(bytes.data + at, size), &chain, body);
}

uint64_t journal_record_checksum(struct dun_slice bytes, uint32_t format, uint64_t chain)
{
    DUN_ASSERT(bytes.len > JOURNAL_LENGTH_SIZE + JOURNAL_CHECKSUM_SIZE);
    size_t body = bytes.len - JOURNAL_LENGTH_SIZE - JOURNAL_CHECKSUM_SIZE;
    struct dun_buf b = {0};
    add_le(&b, body, JOURNAL_LENGTH_SIZE);
    dun_buf_add(&b, bytes.data + JOURNAL_LENGTH_SIZE, body);
    uint64_t sum = checksum(format, b.data, b.len, chain);
    dun_buf_deinit(&b);
    return sum;
}

bool journal_state_is_seed(struct dun_slice state)
{
    enum { NUMBERS = 6 }; /* the view, the last view entered, and the lineage */
    struct mp_reader r = mp_reader(state);
    for (int i = 0; i < NUMBERS; i++)
        (void)mp_read_uint(&r);
    return mp_read_bool(&r);
}

void journal_cluster_write(struct dun_buf *b, struct dun_id cluster)
{
    if (dun_id_is_none(cluster)) return;
    mp_write_uint(b, cluster.hi);
    mp_write_uint(b, cluster.lo);
}

struct dun_id journal_cluster_read(struct mp_reader *r)
{
    struct dun_id cluster = {0, 0};
    if (!mp_ok(r) || mp_at_end(r)) return cluster;
    cluster.hi = mp_read_uint(r);
    cluster.lo = mp_read_uint(r);
    return cluster;
}

void journal_end_write(struct dun_buf *b, const struct journal_end *end)
{
    mp_write_uint(b, end->batch);
    mp_write_uint(b, end->id.hi);
    mp_write_uint(b, end->id.lo);
    mp_write_bool(b, end->complete);
    mp_write_uint(b, end->first_segment);
    mp_write_uint(b, end->group_count);
    mp_write_bytes(b, dun_slice_str(end->name));
    journal_cluster_write(b, end->cluster);
}

bool journal_end_read(struct mp_reader *r, struct journal_end *out)
{
    struct journal_end end = {.batch = mp_read_uint(r)};
    end.id.hi = mp_read_uint(r);
    end.id.lo = mp_read_uint(r);
    end.complete = mp_read_bool(r);
    end.first_segment = mp_read_uint(r);
    uint64_t groups = mp_read_uint(r);
    struct dun_slice name = mp_read_bytes(r, DUN_NAME_MAX);
    end.cluster = journal_cluster_read(r);
    if (!mp_at_end(r) || end.batch == 0 || end.batch >> 56 != 0 || dun_id_is_none(end.id) ||
        end.first_segment == 0 || groups == 0 || groups > DUN_GROUPS_MAX || !dun_name_ok(name))
        return false;
    end.group_count = (uint32_t)groups;
    memcpy(end.name, name.data, name.len);
    *out = end;
    return true;
}
