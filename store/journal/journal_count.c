/* store/journal/journal_count.c: see the header. */
#include "store/journal/journal_count.h"

#include "store/internal_channels.h"
#include "store/record.h"
#include "store/stream.h"

bool journal_count_is_message(struct dun_slice bytes)
{
    struct store_op op;
    return store_op_decode(bytes, &op) == DUN_OK && op.type == STORE_OP_PUBLISH &&
           !op.publish.options.skip_history && store_internal_channel(op.publish.channel) == NULL;
}

/* @r is at the record's array. Returns false if the record is malformed. */
static bool count_record(struct journal_count *count, uint64_t type, struct mp_reader r)
{
    (void)mp_read_array(&r, UINT32_MAX);
    if (type == STORE_RECORD_HEAD) {
        (void)mp_read_uint(&r);
        count->op = mp_read_uint(&r);
    } else if (type == STORE_RECORD_OP) {
        (void)mp_read_uint(&r);
        count->op++;
        count->messages += journal_count_is_message(mp_read_bytes(&r, DUN_OP_MAX));
    } else if (type == STORE_RECORD_MESSAGE || type == STORE_RECORD_VALUE) {
        count->messages += store_internal_channel(mp_read_bytes(&r, DUN_CHANNEL_MAX)) == NULL;
    }
    count->ended = type == STORE_RECORD_END;
    return mp_ok(&r);
}

bool journal_count_chunk(struct journal_count *count, struct dun_slice chunk)
{
    if (chunk.len < STORE_CHECKSUM_ENCODED_SIZE) return false;
    struct mp_reader r = mp_reader(dun_slice(chunk.data, chunk.len - STORE_CHECKSUM_ENCODED_SIZE));
    while (!mp_at_end(&r)) {
        uint64_t type = mp_read_uint(&r);
        if (count->ended || !count_record(count, type, r)) return false;
        mp_skip(&r);
    }
    return true;
}
