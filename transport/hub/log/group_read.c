/* transport/hub/log/group_read.c: see the header. */
#include "transport/hub/log/group_read.h"

#include "base/alloc.h"
#include "transport/hub/log/log.h"
#include "transport/hub/options.h"

static void finish(struct group_read *r, dun_err e)
{
    if (r->s->phase == SESSION_OPEN) r->done(r, e);
    dun_free(r);
}

/* Returns DUN_E_MORE if the group needs a read barrier first. */
static dun_err try_read(struct group_read *r)
{
    struct hub *h = r->s->hub;
    struct hub_log log = {&h->sources.replicated.log, r->sync.group};
    dun_err e = DUN_E_MORE;
    if (!group_read_is_possible(h)) return DUN_E_UNREADY;
    h->ops.log_lock(h->ops.ctx, log.group);
    enum log_verdict verdict = replicated_admit(log.source, &r->sync);
    if (verdict == LOG_RETRY || !hub_log_shows_history(h, &log)) {
        e = DUN_E_UNREADY;
    } else if (verdict == LOG_HELD) {
        r->read(r, h->store, log.group);
        e = DUN_OK;
    }
    h->ops.log_unlock(h->ops.ctx, log.group);
    return e;
}

static void read_or_wait(struct group_read *r)
{
    dun_err e = try_read(r);
    if (e == DUN_E_MORE) {
        e = wait_for_sync(r->s, &r->waiter, &r->s->hub->sources.replicated.log, &r->sync);
        if (e == DUN_OK) return;
    }
    finish(r, e);
}

static void on_synced(struct waiter *w, bool ok, const struct log_page *page)
{
    struct group_read *r = DUN_CONTAINER(w, struct group_read, waiter);
    (void)page;
    r->sync.trust = LOG_SYNCED;
    if (ok && r->s->phase == SESSION_OPEN)
        read_or_wait(r);
    else
        finish(r, DUN_E_STALE);
}

void group_read_ask(struct session *s, struct group_read *r, struct dun_slice channel)
{
    r->waiter.done = on_synced;
    r->s = s;
    r->sync = (struct log_query){.channel = channel,
                                 .group = store_group_of(channel, s->hub->options->group_count),
                                 .trust = LOG_UNSYNCED,
                                 .needs_current = true};
    read_or_wait(r);
}
