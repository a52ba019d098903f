/* transport/loop/feed_health.c: see the header. */
#include "transport/loop/feed_health.h"

#include "transport/hub/options.h"
#include "transport/protocol/admin/status.h"

static bool is_better(const struct peer_report *other, struct hub_reading mine)
{
    return other->ready.value && other->kafka.reading.partitions > mine.logs &&
           other->kafka.reading.failing + mine.in_doubt < mine.failing;
}

/* NULL: there is none. */
static const char *find_better_peer(const struct hub *h, const struct hub_status *st,
                                    struct hub_reading mine)
{
    struct dun_buf text = {0};
    struct peer_report report;
    const char *better = NULL;
    for (uint32_t i = 0; i < st->member_count && mine.failing > 0 && better == NULL; i++) {
        const struct hub_member *m = &st->members[i];
        if (!hub_member_live(m) || strcmp(m->name, h->options->name) == 0) continue;
        status_read_report(h, m->name, &text, &report);
        if (is_better(&report, mine)) better = m->name;
    }
    dun_buf_deinit(&text);
    return better;
}

/* Returns true if the @voter is about to stop, or sends the feeds' clients away. */
static bool gives_up_feeds(const struct peer_report *voter)
{
    return dun_slice_is(voter->code, "draining") || dun_slice_is(voter->code, "kafka_lost");
}

/* How well this edge's voter reads for it. Returns false if it does not, or that is not known. */
static bool find_relayed(const struct hub *h, const struct hub_status *st, struct hub_reading *out)
{
    /* Any other cause, such as lag or a silent voter, holds up the feeds' channels too. */
    if (!st->ready && (st->node.code == NULL || strcmp(st->node.code, "no_majority") != 0))
        return false;
    struct dun_buf text = {0};
    struct peer_report voter;
    status_read_report(h, st->node.edge.voter, &text, &voter);
    bool found = voter.kafka.reading.json.len != 0 && !gives_up_feeds(&voter);
    *out = (struct hub_reading){.logs = (uint32_t)voter.kafka.reading.partitions,
                                .failing = (uint32_t)voter.kafka.reading.failing};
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
