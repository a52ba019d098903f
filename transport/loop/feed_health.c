/* transport/loop/feed_health.c: see the header. */
#include "transport/loop/feed_health.h"

#include "transport/codec/json.h"
#include "transport/hub/options.h"

static bool find_u32(struct dun_slice object, const char *name, uint32_t *out)
{
    struct json_member m;
    return json_find(object, name, &m) && json_get_u32(m.value, out) == DUN_OK;
}

/* @feed: the feeds' member of a peer's report. */
static bool find_reading(struct dun_slice feed, struct hub_reading *out)
{
    struct json_member m;
    return json_find(feed, "reading", &m) && find_u32(m.value, "partitions", &out->logs) &&
           find_u32(m.value, "failing", &out->failing);
}

/* @report: what another peer says of itself; see status_write_report(). */
static bool is_better(struct dun_slice report, const char *feeds, struct hub_reading mine)
{
    struct json_member ready, feed;
    struct hub_reading theirs;
    if (report.len == 0 || !json_find(report, "ready", &ready) ||
        !dun_slice_is(ready.value, "true") || !json_find(report, feeds, &feed))
        return false;
    return find_reading(feed.value, &theirs) && theirs.logs > mine.logs &&
           theirs.failing < mine.failing;
}

/* NULL: there is none. */
static const char *find_better_peer(const struct hub *h, const struct hub_status *st,
                                    struct hub_reading mine)
{
    struct dun_buf report = {0};
    const char *better = NULL;
    for (uint32_t i = 0; i < st->member_count && mine.failing > 0 && better == NULL; i++) {
        const struct hub_member *m = &st->members[i];
        if (!hub_member_live(m) || strcmp(m->name, h->options->name) == 0) continue;
        report.len = 0;
        h->ops.report(h->ops.ctx, m->name, &report);
        if (is_better(dun_buf_view(&report), h->ops.feeds->name, mine)) better = m->name;
    }
    dun_buf_deinit(&report);
    return better;
}

/* Returns true if the voter with this @report is about to stop, or sends the feeds' clients away. */
static bool gives_up_feeds(struct dun_slice report)
{
    struct json_member code;
    return json_find(report, "code", &code) &&
           (dun_slice_is(code.value, "\"draining\"") || dun_slice_is(code.value, "\"kafka_lost\""));
}

/* How well this edge's voter reads for it. Returns false if it does not, or that is not known. */
static bool find_relayed(const struct hub *h, const struct hub_status *st, struct hub_reading *out)
{
    /* Any other cause, such as lag or a silent voter, holds up the feeds' channels too. */
    if (!st->ready && (st->node.code == NULL || strcmp(st->node.code, "no_majority") != 0))
        return false;
    struct dun_buf text = {0};
    struct json_member feed;
    h->ops.report(h->ops.ctx, st->node.edge.voter, &text);
    struct dun_slice report = dun_buf_view(&text);
    bool found = report.len != 0 && !gives_up_feeds(report) &&
                 json_find(report, h->ops.feeds->name, &feed) && find_reading(feed.value, out);
    dun_buf_deinit(&text);
    return found;
}

static bool follow_reading(struct feed_health *f, const struct hub *h, struct hub_reading now)
{
    if (h->mode.serving || now.failing < f->failing) f->failing = now.failing;
    return now.logs > 0 && now.failing <= f->failing;
}

void feed_health_look(struct feed_health *f, const struct hub *h, const struct hub_status *st,
                      const struct dun_log *log)
{
    const struct hub_feeds *feeds = h->ops.feeds;
    struct hub_reading mine = feeds->reading(feeds->ctx);
    const char *better = find_better_peer(h, st, mine);
    if (better == NULL)
        f->worse_looks = 0;
    else if (f->worse_looks < FEED_STARVED_LOOKS)
        f->worse_looks++;
    struct hub_reading source = mine;
    bool works =
        (!h->sources.relays_feeds || find_relayed(h, st, &source)) && follow_reading(f, h, source);
    atomic_store(&f->caught_up, !h->sources.relays_feeds && !mine.filling && better == NULL);
    bool starved = f->worse_looks == FEED_STARVED_LOOKS;
    atomic_store(&f->works, !starved && works);
    if (atomic_exchange(&f->starved, starved) || !starved) return;
    dun_log(
        log, DUN_LOG_WARN,
        "kafka_lost better=%s why=\"that peer reads what this one cannot, so this one is not "
        "ready, and sends Kafka's clients away\" remedy=\"check this host's way to the brokers\"",
        better);
}
