/* transport/hub/cursor/view.c: a subscription as its protocol sees it. The declarations are in sub.h. */
#include "transport/hub/cursor/parts.h"

struct sub *sub_first(const struct session *s)
{
    return s->subs;
}

struct sub *sub_next(const struct sub *sub)
{
    return sub->next;
}

struct session *sub_session(const struct sub *sub)
{
    return sub->owner;
}

struct dun_slice sub_channel(const struct sub *sub)
{
    return hub_channel_name(sub->channel);
}

const struct hub_namespace *sub_namespace(const struct sub *sub)
{
    return sub->channel->ns;
}

struct sub_terms sub_terms(const struct sub *sub)
{
    /* A deletion may take an offset unseen. A reload can end announce_deletions, so that does not count. */
    bool skips = sub->owed.conflated || hub_namespace_has_values(sub->channel->ns);
    return (struct sub_terms){.recoverable = sub->recoverable,
                              .positioned = sub->positioned,
                              .numbered = sub->owed.numbers,
                              .gets_gaps = sub->owed.gaps,
                              .sparse = !sub->owed.dense || skips,
                              .has_parts = sub->channel->has_parts,
                              .has_offset = sub->based,
                              .has_encoding = sub->extra->encoding != NULL,
                              .data = dun_blob_text(sub->extra->data)};
}

uint64_t sub_expires_s(const struct sub *sub)
{
    return sub->extra->expires_s;
}

uint64_t sub_tag(const struct sub *sub)
{
    return sub->tag;
}

void sub_remove_tag(struct sub *sub, uint64_t bits)
{
    sub->tag &= ~bits;
}

void sub_add_tag(struct sub *sub, uint64_t bits)
{
    sub->tag |= bits;
}

struct sub_position sub_position(const struct sub *sub)
{
    return (struct sub_position){sub->epoch, sub->seq};
}

bool sub_is_placing(const struct sub *sub)
{
    return sub->state == CURSOR_PLACING;
}

bool sub_is_behind(const struct sub *sub)
{
    if (sub->state != CURSOR_PARTS)
        return sub->state != CURSOR_PLACING && sub->state != CURSOR_LIVE;
    for (uint32_t i = 0; i < sub->extra->parts->count; i++)
        if (sub->extra->parts->at[i]->state != CURSOR_LIVE) return true;
    return false;
}
