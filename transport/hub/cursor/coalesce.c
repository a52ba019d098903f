/* transport/hub/cursor/coalesce.c: see the header.
 * Why: a write to a socket costs as much as putting some fifty messages into it. A worker that
 * finishes its share of a fan-out early would begin the next with the few messages that have come
 * by then, and more workers would only make more and smaller writes.
 * How: after a batch of several messages, the channel's next batch waits for as long as writing
 * the last one took, or until it is as large as recent ones.
 * (1) A message waits only behind a batch of several. So a channel whose messages the worker can
 *     write one by one is never delayed, and neither is the first burst after a pause.
 * (2) Any other output of a session is written at once, with the messages before it.
 * (3) A session with held output subscribes to the channel of a held batch, or is dirty. */
#include "transport/hub/cursor/coalesce.h"

#include "transport/hub/cursor/cursor.h"

enum {
    SUBSCRIBERS_MIN = 64,       /* at this worker */
    WAIT_US_MIN = 500,          /* the worker's timers count milliseconds */
    WAIT_US_MAX = 100000,       /* the worker may have been suspended while it wrote */
    BATCH_BYTES_MAX = 16 << 10, /* beyond it the bytes cost more than the write */
    PROBE_ROUNDS = 16 /* one batch of so many waits all its time, to learn how large it can get */
};

static struct coalesce_batch *batch_of(struct hub *h, const struct hub_channel *c)
{
    struct coalesce_batch *all = h->coalesce.batches, *unused = NULL;
    for (struct coalesce_batch *b = all; b < all + COALESCE_CHANNELS_MAX; b++) {
        if (b->channel == c) return b;
        if (unused == NULL && b->count == 0 && b->until_us <= h->now_us) unused = b;
    }
    if (unused != NULL) *unused = (struct coalesce_batch){.channel = c};
    return unused;
}

static bool is_probe(const struct coalesce_batch *b)
{
    return b->rounds % PROBE_ROUNDS == 1;
}

static bool may_wait(const struct hub *h, const struct coalesce_batch *b)
{
    return h->now_us < b->until_us && b->bytes < BATCH_BYTES_MAX &&
           (b->count < b->target || is_probe(b));
}

void coalesce_message(struct hub *h, const struct hub_channel *c, size_t bytes)
{
    struct coalesce_batch *b = c->sub_count < SUBSCRIBERS_MIN ? NULL : batch_of(h, c);
    if (b == NULL) return;
    b->count++;
    b->bytes += bytes;
    h->coalesce.holding = may_wait(h, b);
    b->held |= h->coalesce.holding;
}

uint64_t coalesce_release(struct hub *h)
{
    struct coalesce_batch *all = h->coalesce.batches;
    uint64_t wait_us = 0;
    h->coalesce.written = 0;
    for (struct coalesce_batch *b = all; b < all + COALESCE_CHANNELS_MAX; b++) {
        if (!b->held) continue;
        if (may_wait(h, b)) {
            uint64_t left_us = b->until_us - h->now_us;
            if (wait_us == 0 || left_us < wait_us) wait_us = left_us;
            continue;
        }
        b->held = false;
        DUN_LIST_EACH (sub, &b->channel->subs, struct sub, in_channel)
            if (sub->owner->out_bytes > 0) session_mark_dirty(sub->owner);
    }
    return wait_us;
}

/* The part of @spent_us that went into the subscribers of @b. */
static uint64_t cost_us(const struct hub *h, const struct coalesce_batch *b, uint64_t spent_us)
{
    uint32_t subs = b->channel->sub_count, written = h->coalesce.written;
    return subs < written ? spent_us * subs / written : spent_us;
}

static void begin_next(const struct hub *h, struct coalesce_batch *b, uint64_t now_us)
{
    uint64_t wait_us = cost_us(h, b, now_us - h->now_us);
    if (wait_us > WAIT_US_MAX) wait_us = WAIT_US_MAX;
    if (b->count < 2 || wait_us < WAIT_US_MIN) {
        *b = (struct coalesce_batch){0};
        return;
    }
    if (b->count > b->target || is_probe(b)) b->target = b->count;
    b->until_us = now_us + wait_us;
    b->rounds++;
    b->count = 0;
    b->bytes = 0;
}

bool coalesce_written(struct hub *h, uint64_t now_us)
{
    struct coalesce_batch *all = h->coalesce.batches;
    bool waits = false, wrote = false;
    for (struct coalesce_batch *b = all; b < all + COALESCE_CHANNELS_MAX; b++) {
        waits |= b->held;
        if (b->held || b->count == 0) continue;
        wrote = true;
        begin_next(h, b, now_us);
    }
    return waits && !wrote;
}
