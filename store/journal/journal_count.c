/* store/journal/journal_count.c: see the header. */
#include "store/journal/journal_count.h"

#include "store/internal_channels.h"
#include "store/record.h"
#include "store/stream.h"

static uint32_t *length_of(const struct journal_count *count, struct dun_slice channel)
{
    return &count->lengths[store_name_hash(count->store, channel) % JOURNAL_COUNTERS];
}

/* Returns false for an internal channel, which does not count. */
static bool count_in(struct journal_count *count, struct dun_slice channel)
{
    if (store_internal_channel(channel) != NULL) return false;
    count->messages++;
    ++*length_of(count, channel);
    return true;
}

static void count_message(struct journal_count *count, struct dun_slice channel, uint64_t time_ms,
                          size_t bytes, bool in_snapshot)
{
    if (count_in(count, channel) && count->census != NULL)
        shrink_census_add(count->census, count->group, channel, time_ms, bytes, in_snapshot);
}

void journal_count_op(struct journal_count *count, uint64_t time_ms, struct dun_slice bytes)
{
    struct store_op op;
    if (store_op_decode(bytes, &op) != DUN_OK || op.type != STORE_OP_PUBLISH) return;
    if (dun_slice_starts(op.publish.channel, STORE_REMOVE_PREFIX)) {
        uint32_t *length = length_of(count, op.publish.data);
        count->removed += *length;
        *length = 0;
    }
    if (!op.publish.options.skip_history)
        count_message(count, op.publish.channel, time_ms,
                      op.publish.data.len + op.publish.tags.len + op.publish.info.len, false);
}

/* @r is at the record's array. Returns false if the record is malformed. */
static bool count_record(struct journal_count *count, uint64_t type, struct mp_reader r)
{
    count->ended = type == STORE_RECORD_END;
    if (type == STORE_RECORD_MESSAGE || type == STORE_RECORD_OWED) {
        struct store_old_msg m;
        if (store_read_message(&r, &m) != DUN_OK) return false;
        count_message(count, m.channel, m.time_ms,
                      m.payload.data.len + m.payload.tags.len + m.payload.info.len, true);
        return true;
    }
    (void)mp_read_array(&r, UINT32_MAX);
    if (type == STORE_RECORD_HEAD) {
        (void)mp_read_uint(&r);
        count->op = mp_read_uint(&r);
    } else if (type == STORE_RECORD_OP) {
        uint64_t time_ms = mp_read_uint(&r);
        count->op++;
        journal_count_op(count, time_ms, mp_read_bytes(&r, DUN_OP_MAX));
    } else if (type == STORE_RECORD_VALUE) {
        (void)count_in(count, mp_read_bytes(&r, DUN_CHANNEL_MAX));
    }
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
