/* store/journal/journal_salvage.c: see the header. */
#include "store/journal/journal_salvage.h"

#include "store/record.h"
#include "store/stream.h"

/* Skips one value of the kinds that a stream has, with all that it contains. */
static void skip_value(struct mp_reader *r)
{
    for (uint64_t left = 1; left != 0 && mp_ok(r); left--) {
        struct mp_reader array = *r, bytes = *r, flag = *r;
        left += mp_read_array(&array, UINT32_MAX);
        (void)mp_read_bytes(&bytes, JOURNAL_RECORD_MAX);
        (void)mp_read_bool(&flag);
        (void)mp_read_uint(r);
        if (!mp_ok(r)) *r = mp_ok(&array) ? array : mp_ok(&bytes) ? bytes : flag;
    }
}

static void salvage_record(const struct journal_config *config, uint64_t type, struct mp_reader r)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    uint64_t seq = 0;
    (void)mp_read_array(&r, UINT32_MAX);
    if (type == STORE_RECORD_MESSAGE) {
        op.publish.channel = mp_read_bytes(&r, DUN_CHANNEL_MAX);
        seq = mp_read_uint(&r);
        (void)mp_read_uint(&r); /* the epoch */
    }
    uint64_t time_ms = mp_read_uint(&r);
    if (type == STORE_RECORD_MESSAGE) {
        op.publish.data = mp_read_bytes(&r, DUN_PAYLOAD_MAX);
        op.publish.tags = mp_read_bytes(&r, DUN_TAGS_MAX);
    } else if (store_op_decode(mp_read_bytes(&r, DUN_OP_MAX), &op) != DUN_OK) {
        return;
    }
    if (mp_ok(&r)) config->left_out(config->left_out_ctx, time_ms, seq, &op);
}

static void salvage_chunk(const struct journal_config *config, struct dun_slice chunk)
{
    if (!store_checksum_matches(chunk)) return;
    struct mp_reader r = mp_reader(dun_slice(chunk.data, chunk.len - STORE_CHECKSUM_ENCODED_SIZE));
    while (mp_ok(&r) && !mp_at_end(&r)) {
        uint64_t type = mp_read_uint(&r);
        if (type == STORE_RECORD_MESSAGE || type == STORE_RECORD_OP)
            salvage_record(config, type, r);
        skip_value(&r);
    }
}

/* A chunk has a checksum of its own, so the chain of the records is not needed. */
void journal_salvage_snapshot(const struct journal_config *config, struct journal_cursor *c,
                              struct journal_file file)
{
    struct dun_slice bytes;
    journal_cursor_seek(c, file, JOURNAL_HEADER_SIZE, 0);
    while (journal_cursor_peek(c, JOURNAL_LENGTH_SIZE, &bytes) == DUN_OK &&
           bytes.len == JOURNAL_LENGTH_SIZE) {
        size_t size = journal_record_size(bytes.data);
        if (size == 0 || journal_cursor_peek(c, size, &bytes) != DUN_OK || bytes.len != size)
            return;
        struct mp_reader r = mp_reader(dun_slice(
            bytes.data + JOURNAL_LENGTH_SIZE, size - JOURNAL_LENGTH_SIZE - JOURNAL_CHECKSUM_SIZE));
        if (mp_read_uint(&r) == JOURNAL_CHUNK)
            salvage_chunk(config, mp_read_bytes(&r, JOURNAL_RECORD_MAX));
        c->offset += size;
    }
}
