/* transport/hub/cursor/parts.c: see the header. An epoch's text is the epoch and the seqs, all in hexadecimal
 * digits, with dots between them. */
#include "transport/hub/cursor/parts.h"

#include "store/feed_rules.h"

enum { AROUND = 256 /* what an encoding adds to the texts of a message, usually */ };

/* ---- positions ---- */

bool sub_resumes_pattern(const struct hub_namespace *ns, struct dun_slice channel,
                         const struct sub_resume *r)
{
    return r->recover && hub_source_feeds(ns->source) && r->epoch.len != 0 &&
           memchr(r->epoch.data, '.', r->epoch.len) != NULL &&
           pattern_kind_in_feed(channel) == PATTERN_VALID && RULE(PATTERN_IS_NO_KEY);
}

uint64_t parts_sum(const struct parts *p)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < p->count; i++)
        sum += p->at[i]->seq;
    return sum;
}

static void write_number(uint64_t number, struct dun_buf *out)
{
    char text[SUB_EPOCH_MAX];
    sub_epoch_text(number, text);
    dun_buf_str(out, text);
}

static void write_epoch(const struct parts *p, struct dun_buf *out)
{
    write_number(p->epoch, out);
    if (p->count == 1 && !RULE(PATTERN_HAS_OWN_EPOCH)) return;
    for (uint32_t i = 0; i < p->count; i++) {
        dun_buf_byte(out, '.');
        write_number(p->count == 1 ? 0 : p->at[i]->seq, out);
    }
}

uint64_t sub_write_position(const struct sub *sub, struct dun_buf *out)
{
    const struct parts *p = sub->extra->parts;
    if (p == NULL) {
        write_number(sub->epoch, out);
        return sub->seq;
    }
    write_epoch(p, out);
    /* The last value of a round gives the whole its first offset; see round.h. */
    return sub->state == CURSOR_VALUES && sub->seq == 0 ? 0 : parts_sum(p);
}

size_t sub_position_excess(const struct sub *sub)
{
    return sub->extra->parts == NULL ? 0 : (size_t)sub->extra->parts->count * SUB_EPOCH_MAX;
}

void parts_read_position(struct dun_slice epoch, uint64_t offset, struct parts_position *out)
{
    uint64_t sum = 0;
    uint32_t count = 0;
    bool ends_well = epoch.len != 0 && epoch.data[epoch.len - 1] != '.';
    out->count = 0;
    if (!sub_epoch_parse(dun_slice_take(&epoch, '.'), &out->epoch)) out->epoch = 0;
    if (out->epoch == 0 || !ends_well) return;
    for (; epoch.len != 0; count++) {
        if (count == PARTS_MAX ||
            !sub_epoch_parse(dun_slice_take(&epoch, '.'), &out->seqs[count]) ||
            __builtin_add_overflow(sum, out->seqs[count], &sum))
            return;
    }
    if (count == 0 && !RULE(PATTERN_HAS_OWN_EPOCH)) count = 1;
    if (count == 1 && sum != 0) return;
    if (count == 1) sum = out->seqs[0] = offset;
    if (sum == offset || !RULE(SUM_IS_CHECKED)) out->count = count;
}

/* ---- messages ---- */

/* Subscribers that have had the same messages have the same position, and then share the bytes. */
static bool has_position_of(const struct parts *p, const struct hub_parts_encoded *last)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->at[i]->seq != last->seqs[i]) return false;
    return true;
}

static struct dun_blob *encode(const struct parts *p, const struct store_msg *m,
                               const struct hub_encoding *by)
{
    struct store_msg *copy = store_msg_alias(m, hub_channel_name(p->whole->channel));
    struct dun_buf b = {0}, epoch = {0};
    copy->is_alias = true; /* also if a key is spelled like the pattern */
    copy->retained = m->retained;
    copy->skipped = m->skipped;
    if (m->seq != 0) copy->seq = parts_sum(p);
    if (m->seq != 0 && p->count > 1 && by->message_with_epoch != NULL) write_epoch(p, &epoch);
    dun_blob_begin(&b, copy->channel_len + store_msg_payload_bytes(m) + epoch.len + AROUND);
    if (epoch.len != 0)
        by->message_with_epoch(by, copy, dun_buf_view(&epoch), &b);
    else
        by->message(by, p->whole->owner->hub, copy, NULL, p->epoch, copy->seq != 0, &b);
    dun_buf_deinit(&epoch);
    store_msg_unref(copy);
    return dun_blob_take(&b);
}

void parts_encode(const struct parts *p, const struct store_msg *m, const struct hub_encoding *by,
                  struct dun_blob **blob)
{
    struct hub *h = p->whole->owner->hub;
    struct hub_parts_encoded *last = &h->parts_encoded;
    if (*blob != NULL && (p->count == 1 || (*blob == last->blob && has_position_of(p, last))))
        return;
    dun_blob_unref(*blob);
    *blob = encode(p, m, by);
    h->encoded++;
    dun_blob_unref(last->blob);
    last->blob = dun_blob_ref(*blob);
    for (uint32_t i = 0; i < p->count; i++)
        last->seqs[i] = p->at[i]->seq;
}
