/* transport/hub/cursor/place_parts.c: see the header. */
#include "transport/hub/cursor/resume_parts.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "transport/hub/cursor/parts.h"
#include "transport/hub/cursor/resume.h"
#include "transport/hub/cursor/resume_reply.h"
#include "transport/hub/cursor/round.h"
#include "transport/hub/log/log.h"
#include "transport/hub/log/quota.h"

struct subscribe {
    struct waiter waiter;
    struct dun_list queue; /* has the waiter while parts wait */
    struct sub *whole;
    bool recover;
    bool gets_values; /* unless it resumes */
    bool resumes;     /* the parts that are being placed begin at `position` */
    uint64_t offset;  /* the client's */
    struct parts_position position;
    struct part_layout layout;
    uint32_t unplaced; /* parts, and one more while they are being started */
    dun_err err;       /* of any part */
    enum hub_gap gap;  /* likewise */
};

static struct subscribe *subscribe_of(const struct sub *whole)
{
    return DUN_CONTAINER(whole->extra->parked, struct subscribe, waiter);
}

/* ---- replies ---- */

/* @why may be NULL. */
static void fail(struct subscribe *sb, dun_err e, const char *why)
{
    sub_reply(sb->whole, sb->recover, &(struct sub_start){.err = e, .why = why});
}

static void reply(struct subscribe *sb, bool in_round)
{
    struct sub *whole = sb->whole;
    uint64_t sum = parts_sum(whole->extra->parts), epoch = whole->extra->parts->epoch;
    /* In an empty topic, offset 0 was no round. */
    if (sum == 0 && sb->offset == 0 && sb->position.count == 1 && sb->position.epoch == epoch)
        sb->gap = HUB_GAP_NONE;
    bool knows_start = sb->gap != HUB_GAP_EPOCH_CHANGED && sb->gap != HUB_GAP_UNKNOWN_POSITION;
    struct sub_start st = {.epoch = epoch,
                           .top = sum,
                           .from = in_round ? 0 : sum,
                           .recovered = sb->recover && sb->gap == HUB_GAP_NONE};
    if (sb->gap != HUB_GAP_NONE)
        st.gap = (struct sub_gap){sb->gap, knows_start ? sb->offset + 1 : 1, sum, epoch};
    sub_skip_to(whole, epoch, st.from);
    hub_lag(whole->owner);
    sub_reply(whole, sb->recover, &st);
}

/* ---- (3) values ---- */

static void after_values(struct waiter *w, bool ok, const struct log_page *page)
{
    struct subscribe *sb = DUN_CONTAINER(w, struct subscribe, waiter);
    (void)ok, (void)page;
    if (sb->whole->owner->phase != SESSION_OPEN) return; /* closing the session frees @sb */
    enum round_start start = round_start_of(sb->whole);
    if (start != ROUND_HAS_VALUES) sub_drop_pager(sb->whole);
    if (start == ROUND_FAILED)
        fail(sb, DUN_E_IO, NULL);
    else
        reply(sb, start == ROUND_HAS_VALUES);
}

static void begin_values(struct subscribe *sb)
{
    const struct parts *p = sb->whole->extra->parts;
    sb->waiter.done = after_values;
    if (!round_begin_values(sb->whole, p->epoch, parts_sum(p))) fail(sb, DUN_E_IO, NULL);
}

/* ---- (2) placing the parts ---- */

static void start_part(struct subscribe *sb, uint32_t i)
{
    struct sub *part = sb->whole->extra->parts->at[i];
    char epoch[SUB_EPOCH_MAX];
    /* Only a log that has synced can tell that an epoch is over, so the first part asks about it. */
    bool asks = i == 0 && sb->gap == HUB_GAP_NONE && sb->position.epoch != 0;
    struct sub_resume r = {.recover = sb->resumes || asks, .wants_messages = true};
    sub_epoch_text(sb->resumes ? sb->layout.epochs[i] : sb->position.epoch, epoch);
    if (r.recover) r.epoch = dun_slice_str(epoch);
    if (sb->resumes) r.seq = sb->position.seqs[i];
    part->started = false;
    sub_drop_pager(part);
    resume_channel(part, &r);
}

/* Returns true if all parts were placed at once. Otherwise the whole waits for them, as one command of its
 * session; a worker sends barriers only while a session waits. */
static bool start_parts(struct subscribe *sb)
{
    sb->unplaced = sb->layout.count + 1;
    for (uint32_t i = 0; i < sb->layout.count; i++)
        start_part(sb, i);
    if (--sb->unplaced == 0) return true;
    dun_err e = wait_in_queue(sb->whole->owner, &sb->waiter, &sb->queue, 0);
    if (e != DUN_OK) fail(sb, e == DUN_E_UNREADY ? e : DUN_E_IO, NULL);
    return false;
}

static void all_placed(struct subscribe *sb)
{
    wait_leave(&sb->waiter);
    if (sb->err == DUN_OK && sb->gets_values && sb->resumes && sb->gap != HUB_GAP_NONE) {
        sb->resumes = false;
        if (!start_parts(sb)) return;
    }
    if (sb->err != DUN_OK)
        fail(sb, sb->err, NULL);
    else if (sb->gets_values && !sb->resumes)
        begin_values(sb);
    else
        reply(sb, false);
}

static void on_placed(struct sub *part, const struct sub_start *st)
{
    struct sub *whole = part->extra->parts->whole;
    struct subscribe *sb = subscribe_of(whole);
    struct part name;
    bool parsed = part_parse(hub_channel_name(part->channel), &name);
    DUN_ASSERT(parsed);
    part->behind = true; /* it sends nothing before the reply and the round */
    part->resumed = whole->resumed;
    dun_err e = st->err;
    if (e == DUN_OK && st->epoch != sb->layout.epochs[name.index]) e = DUN_E_IO;
    if (sb->err == DUN_OK) sb->err = e;
    /* Other reasons say more than that one record is unreadable. */
    if (st->gap.reason != HUB_GAP_NONE &&
        (sb->gap == HUB_GAP_NONE || sb->gap == HUB_GAP_UNREADABLE))
        sb->gap = st->gap.reason;
    if (--sb->unplaced == 0) all_placed(sb);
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
static bool create_parts(struct subscribe *sb)
{
    struct sub *whole = sb->whole;
    struct parts *p = dun_calloc(1, sizeof *p + sb->layout.count * sizeof(struct sub *));
    struct part part = {.pattern = hub_channel_name(whole->channel),
                        .hides_hash = !whole->channel->ns->plain_hash};
    uint8_t name[DUN_CHANNEL_MAX];
    *p = (struct parts){.whole = whole,
                        .placed = on_placed,
                        .epoch = sb->layout.epochs[0],
                        .advanced_ms = whole->owner->hub->now_ms};
    sub_extra(whole)->parts = p;
    for (; part.index < sb->layout.count; part.index++)
        if (!sub_add_part(whole, part_name(&part, name))) return false;
    whole->conflated = false; /* its parts are */
    return true;
}

static void judge_position(struct subscribe *sb)
{
    const struct parts_position *at = &sb->position;
    /* During a round the offset is 0. With several partitions its sum is then wrong anyway. */
    bool left_round = sb->gets_values && at->count == 1 && sb->offset == 0;
    bool other_epoch = at->epoch != 0 && at->epoch != sb->layout.epochs[0];
    sb->resumes = !other_epoch && at->count == sb->layout.count && !left_round;
    if (sb->recover && !sb->resumes && !other_epoch) sb->gap = HUB_GAP_UNKNOWN_POSITION;
}

_Static_assert(PARTS_MAX == 128 && PARTS_PER_SESSION_MAX == 1024, "as the texts below say");

static void take_layout(struct subscribe *sb)
{
    if (sb->layout.count == 0) {
        fail(sb, DUN_E_IO,
             "the pattern's Kafka topic is missing, or not being read yet; dunlin status says "
             "which");
    } else if (sb->layout.count > PARTS_MAX) {
        fail(sb, DUN_E_CONFIG,
             "a pattern needs a topic of at most 128 partitions; subscribe to channels by name");
    } else if (count_parts(sb->whole->owner) + sb->layout.count > PARTS_PER_SESSION_MAX) {
        fail(sb, DUN_E_CONFIG,
             "the patterns of a connection may have 1024 partitions in all; use fewer patterns");
    } else if (!create_parts(sb)) {
        fail(sb, DUN_E_FULL, NULL);
    } else {
        judge_position(sb);
        if (start_parts(sb)) all_placed(sb);
    }
}

static void after_layout(struct waiter *w, bool ok, const struct log_page *page)
{
    struct subscribe *sb = DUN_CONTAINER(w, struct subscribe, waiter);
    if (sb->whole->owner->phase != SESSION_OPEN) return;
    if (!ok)
        fail(sb, DUN_E_IO, NULL);
    else if (page->position.epoch == 0 ||
             (page->count == 1 && part_layout_read(page->msgs[0], &sb->layout)))
        take_layout(sb);
    else
        fail(
            sb, DUN_E_IO,
            "this edge's voter does not offer the pattern; upgrade it, or give it allow_wildcards");
}

static void ask_layout(struct subscribe *sb)
{
    static const struct log_range all = {
        .last = UINT64_MAX, .count_max = 1, .bytes_max = sizeof sb->layout};
    struct session *s = sb->whole->owner;
    const struct hub_channel *c = sb->whole->channel;
    const struct hub_feeds *f = s->hub->ops.feeds;
    struct part layout = {.pattern = hub_channel_name(c), .is_layout = true};
    uint8_t name[DUN_CHANNEL_MAX];
    if (c->log.source->standalone) {
        (void)f->layout(f->ctx, layout.pattern, &sb->layout); /* access_decide() has checked it */
        take_layout(sb);
        return;
    }
    dun_err e =
        wait_for_page(s->hub, s, &sb->waiter, c->log.source, part_name(&layout, name), &all);
    if (e != DUN_OK) fail(sb, e == DUN_E_UNREADY ? e : DUN_E_IO, NULL);
}

void resume_parts(struct sub *whole, const struct sub_resume *r)
{
    struct subscribe *sb = dun_calloc(1, sizeof *sb);
    sb->waiter.done = after_layout;
    sb->whole = whole;
    sb->recover = r->recover;
    sb->gets_values = whole->channel->ns->latest && !r->skips_values;
    sb->offset = r->seq;
    if (r->recover) parts_read_position(r->epoch, r->seq, &sb->position);
    sub_extra(whole)->parked = &sb->waiter;
    whole->resumed = sb->position.epoch != 0;
    whole->behind = true;
    if (whole->channel->sub_count == 1)
        quota_pattern_opened(whole->owner, whole->channel->ns, r->recover);
    ask_layout(sb);
}
