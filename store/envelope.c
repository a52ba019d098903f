/* store/envelope.c: see the header. */
#include "store/envelope.h"

enum { HASH_BYTES = 8, EXPIRY_BYTES = 4, LENGTH_BYTES = 2 };

static void write_number(struct dun_buf *b, uint64_t n, size_t bytes)
{
    for (; bytes != 0; bytes--, n >>= 8)
        dun_buf_byte(b, (uint8_t)n);
}

static void write_name(struct dun_buf *b, struct dun_slice name)
{
    if (name.len > STORE_ENVELOPE_NAME_MAX) name.len = STORE_ENVELOPE_NAME_MAX;
    write_number(b, name.len, LENGTH_BYTES);
    dun_buf_slice(b, name);
}

void store_envelope_write(struct dun_buf *tags, const struct store_envelope *e)
{
    dun_buf_byte(tags, '\0');
    dun_buf_byte(tags, e->flags);
    write_number(tags, e->publisher, HASH_BYTES);
    if ((e->flags & STORE_ENVELOPE_EXPIRY) != 0) write_number(tags, e->expiry_s, EXPIRY_BYTES);
    if ((e->flags & STORE_ENVELOPE_SENDER) != 0) {
        write_name(tags, e->user);
        write_name(tags, e->client);
    }
    dun_buf_slice(tags, e->properties);
}

static struct dun_slice take_bytes(struct dun_slice *rest, size_t len)
{
    struct dun_slice bytes = dun_slice(rest->data, len < rest->len ? len : rest->len);
    *rest = dun_slice(rest->data + bytes.len, rest->len - bytes.len);
    return bytes;
}

static uint64_t take_number(struct dun_slice *rest, size_t len)
{
    struct dun_slice bytes = take_bytes(rest, len);
    uint64_t n = 0;
    for (size_t i = bytes.len; i != 0; i--)
        n = n << 8 | bytes.data[i - 1];
    return n;
}

struct store_envelope store_envelope_read(struct dun_slice tags)
{
    struct dun_slice rest = store_tags_envelope(tags);
    struct store_envelope e = {.flags = 2};
    if (rest.len == 0) return e;
    e.flags = (uint8_t)take_number(&rest, 1);
    e.publisher = take_number(&rest, HASH_BYTES);
    if ((e.flags & STORE_ENVELOPE_EXPIRY) != 0)
        e.expiry_s = (uint32_t)take_number(&rest, EXPIRY_BYTES);
    if ((e.flags & STORE_ENVELOPE_SENDER) != 0) {
        e.user = take_bytes(&rest, take_number(&rest, LENGTH_BYTES));
        e.client = take_bytes(&rest, take_number(&rest, LENGTH_BYTES));
    }
    e.properties = rest;
    return e;
}
