/* transport/protocol/centrifuge/centrifuge_offsets.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_offsets.h"

#include "store/store.h"

/* The channel has no message with from < offset <= to. A mark may have come between the two, as
 * when memory is short, so the tree could no longer show that. */
struct skip {
    uint64_t channel_hash, epoch, from, to;
    /* The low bits of the client's offset. A cursor can go on to `from` without a message. */
    uint64_t told_bits;
};

static uint64_t offset_bits(uint64_t offset)
{
    return offset << CENTRIFUGE_OFFSET_SHIFT & CENTRIFUGE_OFFSET;
}

static bool has_moved(const struct sub *sub)
{
    return (sub_tag(sub) & CENTRIFUGE_OFFSET) != offset_bits(sub_position(sub).seq);
}

static void note(struct sub *sub, uint32_t told_s)
{
    sub_remove_tag(sub, CENTRIFUGE_OFFSET | UINT32_MAX);
    sub_add_tag(sub, offset_bits(sub_position(sub).seq) | told_s);
}

void centrifuge_offsets_note(struct sub *sub)
{
    note(sub, (uint32_t)session_now_s(sub_session(sub)->hub));
}

/* Half of the offset's lifetime is left for the client's absence, so the next ping would be too
 * late. */
static bool is_old(struct sub *sub)
{
    const struct hub *h = sub_session(sub)->hub;
    uint32_t now_s = (uint32_t)session_now_s(h), ping_s = h->options->ping_s;
    uint64_t lifetime_ms = sub_offset_lifetime_ms(sub);
    /* A subscription by the API would not come back with the next connection. */
    if (lifetime_ms == 0 || (sub_tag(sub) & CENTRIFUGE_BY_API) != 0) return false;
    if (has_moved(sub) && sub_terms(sub).has_offset) {
        note(sub, now_s - ping_s); /* The message came at some time after the last ping. */
        return false;
    }
    uint32_t age_s = now_s - (uint32_t)sub_tag(sub);
    return age_s != 0 && (uint64_t)age_s + ping_s > lifetime_ms / 2000;
}

void centrifuge_offsets_renew(struct session *s)
{
    struct centrifuge_conn *c = centrifuge_conn(s);
    if (c->extra->skips.len != 0) dun_buf_deinit(&centrifuge_extra(c)->skips);
    for (struct sub *sub = sub_first(s), *next; sub != nullptr && s->phase == SESSION_OPEN;
         sub = next) {
        next = sub_next(sub);
        if (!is_old(sub)) continue;
        struct sub_position from = sub_position(sub);
        if (sub_advance(sub) && !has_moved(sub)) continue; /* The whole tree has been quiet. */
        struct skip skip = {store_name_hash(s->hub->store, sub_channel(sub)), from.epoch, from.seq,
                            sub_position(sub).seq, sub_tag(sub) & CENTRIFUGE_OFFSET};
        dun_buf_add(&centrifuge_extra(c)->skips, &skip, sizeof skip);
        s->proto->restart(s, sub);
    }
}

void centrifuge_offsets_resume(const struct sub *sub, struct sub_resume *r)
{
    const struct session *s = sub_session(sub);
    const struct dun_buf *skips = &centrifuge_conn(s)->extra->skips;
    uint64_t epoch;
    if (skips->len == 0 || !r->recover || !sub_epoch_parse(r->epoch, &epoch)) return;
    uint64_t hash = store_name_hash(s->hub->store, sub_channel(sub));
    for (size_t at = 0; at < skips->len; at += sizeof(struct skip)) {
        struct skip skip;
        memcpy(&skip, skips->data + at, sizeof skip);
        bool is_current =
            r->seq == skip.from || (r->seq < skip.from && offset_bits(r->seq) == skip.told_bits);
        if (skip.channel_hash == hash && skip.epoch == epoch && is_current) r->seq = skip.to;
    }
}
