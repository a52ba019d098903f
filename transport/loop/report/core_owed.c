/* transport/loop/report/core_owed.c: see the header. */
#include "transport/loop/report/core_owed.h"

#include "transport/codec/utf8.h"

#include <inttypes.h>

static void log_loss(const struct hub_status *st, enum store_loss_cause cause, const char *name,
                     const struct dun_log *log)
{
    const struct store_losses *losses = &st->backlogs.losses;
    char filter[sizeof losses->last_filter] = "";
    if (losses->last_cause == cause)
        utf8_for_log(dun_slice_str(losses->last_filter), filter, sizeof filter);
    dun_log(
        log, DUN_LOG_WARN,
        "%s name=%s messages=%" PRIu64 " filter=\"%s\" why=\"MQTT sessions had not acknowledged "
        "them\" remedy=\"remove abandoned sessions with `dunlin sessions remove`, or raise %s\"",
        cause == STORE_LOSS_MEMORY ? "owed_lost" : "owed_expired", name, st->owed_lost[cause],
        filter, hub_loss_cause(cause));
}

void core_owed_look(struct core_owed *o, struct hub_status *st, uint64_t now_ms, const char *name,
                    const struct dun_log *log)
{
    const struct store_backlogs *b = &st->backlogs;
    for (enum store_loss_cause cause = 0; cause < STORE_LOSS_CAUSES; cause++) {
        struct owed_series *s = &o->of[cause];
        /* A peer that replays its log repeats old losses, which are no news. */
        bool is_new = b->losses.count[cause] > s->total && b->loss_age_ms < CORE_OWED_RECENT_MS;
        if (now_ms >= s->until_ms) s->lost = 0;
        if (is_new) {
            s->lost += b->losses.count[cause] - s->total;
            s->until_ms = now_ms + CORE_OWED_RECENT_MS - b->loss_age_ms;
        }
        s->total = b->losses.count[cause];
        st->owed_lost[cause] = s->lost;
        if (is_new && dun_log_due(&s->log, now_ms, CORE_OWED_RECENT_MS))
            log_loss(st, cause, name, log);
    }
}
