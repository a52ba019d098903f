/* transport/hub/cursor/place_parts.c: where a pattern over a Kafka topic begins (parts.h).
 * (1) The pattern's layout says which partitions there are. An edge may have to ask its voter for it.
 * (2) Each part is placed like a subscription to a channel. A gap in any of them is a gap of the whole.
 * (3) With kafka_latest, a new subscriber gets a round of values, and so does one that has a gap. All its
 *     parts then begin at the ends of their logs. */
#include "base/assert.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/cursor/subscribe.h"

static enum subscribe_step refuse(struct subscribe *sb, dun_err e, const char *why)
{
    sb->reply = (struct sub_start){.err = e, .why = why};
    return STEP_REPLY;
}

static enum subscribe_step reply(struct subscribe *sb, bool in_round)
{
    const struct parts_position *at = &sb->parts->position;
    uint64_t sum = parts_sum(sb->sub->extra->parts), epoch = sb->sub->extra->parts->epoch;
    enum hub_gap gap = sb->reply.gap.reason;
    /* In an empty topic, offset 0 was no round. */
    if (sum == 0 && sb->asked.seq == 0 && at->count == 1 && at->epoch == epoch) gap = HUB_GAP_NONE;
    bool knows_start = gap != HUB_GAP_EPOCH_CHANGED && gap != HUB_GAP_UNKNOWN_POSITION;
    sb->reply = (struct sub_start){.epoch = epoch,
                                   .top = sum,
                                   .from = in_round ? 0 : sum,
                                   .recovered = sb->asked.recover && gap == HUB_GAP_NONE};
    if (gap != HUB_GAP_NONE)
        sb->reply.gap = (struct sub_gap){gap, knows_start ? sb->asked.seq + 1 : 1, sum, epoch};
    sub_skip_to(sb->sub, epoch, sb->reply.from);
    return STEP_REPLY;
}

/* ---- (3) values ---- */

/* Whether the client gets them, unless it resumes. */
static bool gets_values(const struct subscribe *sb)
{
    return sb->sub->channel->ns->latest && !sb->asked.skips_values;
}

static enum subscribe_step after_values(struct subscribe *sb)
{
    enum round_start start = round_start_of(sb->sub);
    if (start == ROUND_EMPTY) sub_drop_pager(sb->sub);
    return start == ROUND_FAILED ? STEP_RETRY : reply(sb, start == ROUND_HAS_VALUES);
}

/* ---- (2) placing the parts ---- */

struct sub_resume place_parts_position(const struct subscribe *sb, uint32_t index,
                                       char epoch[SUB_EPOCH_MAX])
{
    const struct subscribe_parts *p = sb->parts;
    DUN_ASSERT(!p->resumes || index < p->position.count);
    /* Only a log that has synced can tell that an epoch is over, so the first part asks about it. */
    bool asks = index == 0 && sb->reply.gap.reason == HUB_GAP_NONE && p->position.epoch != 0;
    struct sub_resume r = {.recover = p->resumes || asks, .wants_messages = true};
    sub_epoch_text(p->resumes ? p->layout.epochs[index] : p->position.epoch, epoch);
    if (r.recover) r.epoch = dun_slice_str(epoch);
    if (p->resumes) r.seq = p->position.seqs[index];
    return r;
}

void place_parts_note(struct subscribe *sb, const struct sub *part, const struct sub_start *st)
{
    enum hub_gap *gap = &sb->reply.gap.reason;
    struct part name;
    bool parsed = part_parse(hub_channel_name(part->channel), &name);
    DUN_ASSERT(parsed && name.index < sb->parts->layout.count);
    dun_err e = st->err;
    if (e == DUN_OK && st->epoch != sb->parts->layout.epochs[name.index]) e = DUN_E_IO;
    if (sb->reply.err == DUN_OK) sb->reply.err = e;
    /* Other reasons say more than that one record is unreadable. */
    if (st->gap.reason != HUB_GAP_NONE && (*gap == HUB_GAP_NONE || *gap == HUB_GAP_UNREADABLE))
        *gap = st->gap.reason;
}

static enum subscribe_step after_parts(struct subscribe *sb)
{
    const struct parts *p = sb->sub->extra->parts;
    bool resumed = sb->parts->resumes;
    DUN_ASSERT(sb->parts->unplaced == 0);
    if (sb->reply.err != DUN_OK) return STEP_REPLY;
    if (!gets_values(sb) || (resumed && sb->reply.gap.reason == HUB_GAP_NONE))
        return reply(sb, false);
    sb->parts->resumes = false;
    sb->range = (struct log_range){.epoch = p->epoch, .last = parts_sum(p)};
    if (resumed) return STEP_PARTS;
    /* An empty topic has no values, and its offset 0 could not show that a round follows. */
    return sb->range.last == 0 ? reply(sb, false) : STEP_VALUES;
}

/* ---- (1) the layout ---- */

static uint32_t count_parts(const struct session *s)
{
    uint32_t count = 0;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        if (sub->extra->parts != NULL) count += sub->extra->parts->count;
    return count;
}

/* Returns false if an edge has no room for them. */
static bool create_parts(struct sub *whole, const struct part_layout *layout)
{
    struct parts *p = dun_calloc(1, sizeof *p + layout->count * sizeof(struct sub *));
    struct part part = {.pattern = hub_channel_name(whole->channel),
                        .hides_hash = !whole->channel->ns->plain_hash};
    uint8_t name[DUN_CHANNEL_MAX];
    *p = (struct parts){.whole = whole,

                        .epoch = layout->epochs[0],
                        .advanced_ms = whole->owner->hub->now_ms};
    sub_extra(whole)->parts = p;
    for (; part.index < layout->count; part.index++)
        if (!sub_add_part(whole, part_name(&part, name))) return false;
    return true;
}

static void judge_position(struct subscribe *sb)
{
    struct subscribe_parts *p = sb->parts;
    const struct parts_position *at = &p->position;
    /* During a round the offset is 0. With several partitions its sum is then wrong anyway. */
    bool left_round = gets_values(sb) && at->count == 1 && sb->asked.seq == 0;
    bool other_epoch = at->epoch != 0 && at->epoch != p->layout.epochs[0];
    p->resumes = !other_epoch && at->count == p->layout.count && !left_round;
    if (sb->asked.recover && !p->resumes && !other_epoch)
        sb->reply.gap.reason = HUB_GAP_UNKNOWN_POSITION;
}

_Static_assert(PARTS_MAX == 128 && PARTS_PER_SESSION_MAX == 1024, "as the texts below say");

static enum subscribe_step take_layout(struct subscribe *sb)
{
    const struct part_layout *layout = &sb->parts->layout;
    if (layout->count == 0)
        return refuse(sb, DUN_E_IO,
                      "the pattern's Kafka topic is missing, or not being read yet; "
                      "dunlin status says which");
    if (layout->count > PARTS_MAX)
        return refuse(
            sb, DUN_E_CONFIG,
            "a pattern needs a topic of at most 128 partitions; subscribe to channels by name");
    if (count_parts(sb->sub->owner) + layout->count > PARTS_PER_SESSION_MAX)
        return refuse(
            sb, DUN_E_CONFIG,
            "the patterns of a connection may have 1024 partitions in all; use fewer patterns");
    if (!create_parts(sb->sub, layout)) return refuse(sb, DUN_E_FULL, NULL);
    judge_position(sb);
    return STEP_PARTS;
}

static enum subscribe_step after_layout(struct subscribe *sb, const struct log_page *page)
{
    if (page->position.epoch == 0 ||
        (page->count == 1 && part_layout_read(page->msgs[0], &sb->parts->layout)))
        return take_layout(sb);
    return refuse(sb, DUN_E_IO,
                  "this edge's voter does not offer the pattern; give it allow_wildcards");
}

static enum subscribe_step begin(struct subscribe *sb)
{
    struct sub *whole = sb->sub;
    struct subscribe_parts *p = sb->parts;
    const struct hub_feeds *f = whole->owner->hub->ops.feeds;
    struct part layout = {.pattern = sb->query.channel, .is_layout = true};
    if (sb->asked.recover) parts_read_position(sb->asked.epoch, sb->asked.seq, &p->position);
    whole->owed.gaps |= p->position.epoch != 0;
    if (whole->channel->log.source->standalone) {
        (void)f->layout(f->ctx, layout.pattern, &p->layout); /* access_decide() has checked it */
        return take_layout(sb);
    }
    sb->query.channel = part_name(&layout, p->layout_name);
    sb->range =
        (struct log_range){.last = UINT64_MAX, .count_max = 1, .bytes_max = sizeof p->layout};
    return STEP_ASK;
}

enum subscribe_step place_parts(struct subscribe *sb, const struct log_page *page)
{
    if (sb->wait_failed) return STEP_RETRY;
    if (sb->waited == STEP_BEGIN) return begin(sb);
    if (sb->waited == STEP_ASK) return after_layout(sb, page);
    if (sb->waited == STEP_PARTS) return after_parts(sb);
    DUN_ASSERT(sb->waited == STEP_VALUES);
    return after_values(sb);
}
