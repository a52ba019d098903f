/* transport/hub/log/expiry.c: see the header. */
#include "transport/hub/log/expiry.h"

#include "store/envelope.h"
#include "store/pattern.h"
#include "transport/hub/options.h"

/* This peer's wall clock may be wrong, so a message ages by the clock that has stamped it. */
uint64_t hub_msg_age_ms(const struct hub *h, const struct store_msg *m)
{
    uint32_t group = store_group_of(store_msg_origin(m), h->options->group_count);
    uint64_t now_ms = h->ops.clock != NULL ? h->ops.clock(h->ops.ctx, group, h->now_ms) : 0;
    return now_ms > m->time_ms ? now_ms - m->time_ms : 0;
}

bool hub_msg_has_expired(const struct hub *h, const struct store_msg *m)
{
    if (m->tags_len == 0 || !pattern_in_tree(store_msg_origin(m))) return false;
    uint64_t lifetime_ms = store_msg_lifetime_ms(m);
    return lifetime_ms != UINT64_MAX && hub_msg_age_ms(h, m) >= lifetime_ms;
}

bool hub_hides(const struct hub *h, const struct hub_namespace *ns, const struct store_msg *m)
{
    return store_msg_deletes(m) ? hub_namespace_hides(ns, m) : hub_msg_has_expired(h, m);
}
