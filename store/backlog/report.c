/* store/backlog/report.c: see the header. */
#include "store/backlog/report.h"

#include "store/backlog/internal.h"

static uint64_t age_ms(const struct store_group *g, uint64_t time_ms)
{
    return store_group_now(g) > time_ms ? store_group_now(g) - time_ms : 0;
}

static void offer(struct store_backlogs *out, const struct store_group *g,
                  const struct backlog_queue *q)
{
    uint32_t i = out->count;
    for (; i != 0 && out->largest[i - 1].bytes < q->bytes; i--)
        if (i < STORE_LARGEST_BACKLOGS) out->largest[i] = out->largest[i - 1];
    if (i == STORE_LARGEST_BACKLOGS) return;
    out->count += out->count < STORE_LARGEST_BACKLOGS;
    out->largest[i] = (struct store_backlog){.messages = q->msgs.count,
                                             .bytes = q->bytes,
                                             .age_ms = age_ms(g, backlog_oldest(q)->time_ms),
                                             .subscribers = q->backlog->claims.count};
    memcpy(out->largest[i].filter, q->backlog->name, q->backlog->len);
}

void store_backlogs(const struct store *s, struct store_backlogs *out)
{
    *out = (struct store_backlogs){.losses = s->owed_losses};
    uint32_t loser = store_group_of(dun_slice_str(out->losses.last_filter), s->replicated_count);
    out->loss_age_ms = age_ms(&s->groups[loser], out->losses.last_ms);
    for (const struct store_group *g = s->groups; g < s->groups + s->replicated_count; g++) {
        for (uint32_t ns = 0; g->backlogs != NULL && ns < s->namespace_count; ns++) {
            const struct backlog_tree *tree = &g->backlogs->trees[ns];
            out->messages += tree->msgs.count;
            out->bytes += tree->bytes;
            for (uint32_t i = 0; i < 1U << STORE_LARGEST_BACKLOGS; i++) {
                const struct backlog_queue *q = backlog_ranked(tree, i);
                if (q != NULL) offer(out, g, q);
            }
        }
    }
}
