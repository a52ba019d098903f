/* transport/hub/log/quota.c: limits how many channels clients create a minute.
 * Why: a channel takes memory at every peer, and a new name costs its client nothing. One client
 * created 60,000 in half a second, and their messages pushed out the history of all other channels.
 * How: the answer to a publish says whether it created one. Only when a limit is reached do we look
 * up whether the channel exists; if it does, the client may still publish to it. Publishes in flight
 * count as new channels, so a client cannot exceed its limit with one burst. The server API is not
 * limited: it is for the operator. */
#include "transport/hub/log/quota.h"

#include "transport/hub/options.h"

static uint32_t minute_of(const struct hub *h)
{
    return (uint32_t)(h->now_ms / 60000);
}

/* @count if it is of the current minute, else 0. */
static uint32_t begun(const struct hub *h, uint32_t minute, uint32_t count)
{
    return minute == minute_of(h) ? count : 0;
}

/* One counter for all workers: the minute in the high half, the number of channels in the low. */
static uint32_t begun_in(const struct hub *h, const struct hub_namespace *ns)
{
    if (h->options->begun == NULL) return 0;
    uint64_t v =
        atomic_load_explicit(&h->options->begun[ns - h->options->namespaces], memory_order_relaxed);
    return begun(h, (uint32_t)(v >> 32), (uint32_t)v);
}

static uint32_t client_max(const struct hub *h)
{
    return h->options->new_channels != 0 ? h->options->new_channels
                                         : DUN_CLIENT_NEW_CHANNELS_DEFAULT;
}

bool quota_has_room(const struct session *s, const struct hub_namespace *ns)
{
    const struct hub *h = s->hub;
    uint32_t max = client_max(h), ns_max = ns->new_channels;
    if (ns_max == 0) ns_max = DUN_NAMESPACE_NEW_CHANNELS_DEFAULT;
    uint64_t mine =
        (uint64_t)begun(h, s->extra->begun.window, s->extra->begun.used) + s->pending_count;
    return mine < max && begun_in(h, ns) < ns_max;
}

bool quota_remembers(const struct session *s)
{
    return begun(s->hub, s->extra->begun.window, s->extra->begun.used) > 0;
}

void quota_begun(struct hub *h, struct session *s, uint8_t ns)
{
    uint32_t minute = minute_of(h);
    if (s != NULL) dun_rate_window_take(&session_extra(s)->begun, minute, 1, UINT32_MAX);
    if (h->options->begun == NULL) return;
    atomic_uint_least64_t *all = &h->options->begun[ns];
    uint64_t old = atomic_load_explicit(all, memory_order_relaxed), next;
    do
        next = (uint64_t)minute << 32 | (begun(h, (uint32_t)(old >> 32), (uint32_t)old) + 1u);
    while (!atomic_compare_exchange_weak(all, &old, next));
}

bool quota_admits_pattern(const struct session *s, const struct hub_namespace *ns,
                          struct dun_slice pattern, bool resumes)
{
    const struct hub *h = s->hub;
    uint32_t mine = begun(h, s->extra->begun.window, s->extra->begun.used);
    if (hub_find(h, pattern) != NULL) return true;
    return resumes ? mine < client_max(h) || mine < hub_channel_limit(h->options)
                   : quota_has_room(s, ns);
}

void quota_pattern_opened(struct session *s, const struct hub_namespace *ns, bool resumes)
{
    if (resumes)
        dun_rate_window_take(&session_extra(s)->begun, minute_of(s->hub), 1, UINT32_MAX);
    else
        quota_begun(s->hub, s, (uint8_t)(ns - s->hub->options->namespaces));
}
