/* cluster/edge/client_watermark.c: an edge's watermark, and the channels that it does not cover.
 * Each change goes into the cache first, and then as a notice among the commits (store/cache.h).
 * The watermark outlasts a session, and the next voter may be behind it. What that voter has sent then
 * proves nothing, until one of its own watermarks has reached the edge's. */
#include "cluster/edge/client_internal.h"

#include "cluster/rules.h"
#include "store/pattern.h"
#include "store/pattern/tree.h"

static void set_watermark(struct edge_client *c, uint64_t epoch, uint64_t seq)
{
    struct edge_watermark *w = &c->watermark;
    if (seq == w->seq && epoch == w->epoch) return;
    w->epoch = epoch;
    w->seq = seq;
    store_cache_set_watermark(c->host->store, w->group, seq);
    c->host->ops->commit(c->host, w->group, 0,
                         store_watermark_notice(dun_slice(w->root, w->root_len), epoch, seq));
}

/* @list is `excluded` or `recovering`, or NULL for a channel that the watermark covers. */
static void set_lag(struct edge_client *c, struct edge_channel *ch, struct dun_list *list)
{
    struct store *store = c->host->store;
    dun_list_remove(&ch->lag);
    if (list != NULL) dun_list_append(list, &ch->lag);
    if (ch->cached->lags == (list != NULL)) return;
    store_cache_set_lags(store, ch->cached, list != NULL);
    c->host->ops->commit(
        c->host, ch->cached->group, 0,
        store_cache_notice(store, store_channel_name(ch->cached->log), STORE_MSG_LAG));
}

/* What one step leaves over is done with the next heartbeat at the latest. */
static void end_lags(struct edge_client *c)
{
    const struct dun_list *recovering = &c->watermark.recovering;
    for (uint32_t n = 0; n < EDGE_STEP_WORK && !dun_list_empty(recovering); n++) {
        c->host->work++;
        set_lag(c, DUN_ITEM(dun_list_first(recovering), struct edge_channel, lag), NULL);
    }
}

dun_err edge_watermark_take(struct edge_client *c, const struct edge_frame *f)
{
    struct edge_watermark *w = &c->watermark;
    if (f->epoch == 0 || f->seq == 0 || pattern_root_len(f->channel) != f->channel.len)
        return DUN_E_MALFORMED;
    uint32_t group = store_group_of(f->channel, c->host->group_count);
    if (group != w->group || f->epoch != w->epoch) set_watermark(c, w->epoch, 0);
    w->group = group;
    w->root_len = (uint8_t)f->channel.len;
    memcpy(w->root, f->channel.data, f->channel.len);
    bool reached = f->seq >= w->seq;
    if (reached) {
        w->session = c->session;
        set_watermark(c, f->epoch, f->seq);
    }
    if (reached || !RULE(LAG_AWAITS_WATERMARK)) end_lags(c);
    return DUN_OK;
}

void edge_watermark_take_lag(struct edge_client *c, struct edge_channel *ch,
                             const struct edge_frame *f)
{
    if ((f->flags & EDGE_FLAG_DONE) == 0)
        set_lag(c, ch, &c->watermark.excluded);
    else if (ch->cached->lags)
        set_lag(c, ch, &c->watermark.recovering);
}

void edge_watermark_before_position(struct edge_client *c, struct edge_channel *ch,
                                    const struct edge_frame *f)
{
    struct edge_watermark *w = &c->watermark;
    const struct store_channel *log = ch->cached->log;
    if (w->seq == 0 || ch->cached->group != w->group || f->epoch == log->epoch ||
        !pattern_in_tree(store_channel_name(log)))
        return;
    if (f->epoch != w->epoch) {
        /* The new epoch may repeat offsets. Its messages wait for its first real watermark. */
        set_watermark(c, w->epoch, 0);
        set_watermark(c, f->epoch, TREE_FIRST_SEQ);
    } else if (!ch->cached->lags &&
               RULE_IF(LATE_CHANNEL_LAGS, w->session != c->session && f->seq < w->seq)) {
        set_lag(c, ch, &w->recovering);
    }
}

/* The next voter names again the channels that it excludes, before its first watermark. */
void edge_watermark_rewind(struct edge_client *c)
{
    dun_list_splice(&c->watermark.recovering, &c->watermark.excluded);
}

void edge_watermark_end(struct edge_client *c)
{
    set_watermark(c, c->watermark.epoch, 0);
    edge_watermark_rewind(c);
    end_lags(c);
}
