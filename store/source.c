/* store/source.c: what all sources of logs have in common; see the header. */
#include "store/source.h"

bool log_guessed_wrong(const struct log_query *q, const struct store_position *pos)
{
    /* This peer has read the guessed log only from guess_from on. A reader with an earlier position
     * may have missed messages in that log, so return false for such a reader. */
    return pos->guess_epoch != 0 && pos->epoch != q->epoch && pos->guess_epoch == q->epoch &&
           q->seq >= pos->guess_from;
}

enum log_verdict log_compare(const struct log_query *q, struct log_span *out)
{
    const struct store_position *pos = &out->pos;
    out->next = q->seq;
    out->loss = LOG_NO_LOSS;
    if (!q->has_position) return LOG_HELD;
    if (log_guessed_wrong(q, pos)) {
        out->next = pos->stray_seq - 1;
        return LOG_MOVED;
    }
    bool other_epoch = q->epoch != 0 && q->epoch != pos->epoch;
    bool ahead = q->trust != LOG_PLACED && q->seq > log_end(pos);
    if ((other_epoch || ahead) && q->trust == LOG_UNSYNCED) return LOG_SYNC_FIRST;
    if (other_epoch && q->seq == 0 && pos->continues) return LOG_MOVED;
    /* Before moved_seq, a feed's channel had messages in another partition. */
    if (other_epoch || (q->seq < pos->moved_seq && !q->newest_only))
        out->loss = LOG_OTHER_EPOCH;
    else if (ahead)
        out->loss = LOG_UNKNOWN_POSITION;
    else if (q->seq + 1 < pos->first_seq)
        out->loss = LOG_TRIMMED;
    return out->loss == LOG_NO_LOSS ? LOG_HELD : LOG_GAP;
}

uint32_t log_read(const struct log_source *s, const struct log_query *q,
                  const struct log_range *range, struct store_msg **out)
{
    uint32_t count = 0;
    /* A feed's channel keeps its old log until it has a message in the new epoch. */
    if (s->fed && store_position(s->store, q->group, q->channel).epoch != range->epoch) return 0;
    if (range->newest)
        return store_read_until(s->store, q->group, q->channel, range->last, out, range->count_max);
    if (store_read(s->store, q->group, q->channel, range->after, out, range->count_max, &count) !=
        DUN_OK)
        return 0;
    while (count > 0 && out[count - 1]->seq > range->last)
        store_msg_unref(out[--count]);
    return count;
}
