/* transport/hub/start.c: chooses how a subscription begins. The declaration is in sub.h. */
#include "base/assert.h"
#include "transport/hub/resume.h"
#include "transport/hub/resume_parts.h"
#include "transport/hub/resume_reply.h"
#include "transport/hub/resume_tree.h"

/* Returns true if another peer has taken the name for a pattern. Here it would name a key, and stay silent. */
static bool resumes_foreign_pattern(const struct sub *sub, const struct sub_resume *r)
{
    return r->recover && hub_source_feeds(sub->channel->ns->source) && r->epoch.len != 0 &&
           memchr(r->epoch.data, '.', r->epoch.len) != NULL &&
           pattern_kind_in_feed(hub_channel_name(sub->channel)) == PATTERN_VALID;
}

void sub_start(struct sub *sub, const struct sub_resume *r)
{

    DUN_ASSERT(sub->extra->parked == NULL && sub->owner->encoding != NULL);
    if (hub_namespace_is_tree(sub->channel->ns))
        resume_tree(sub, r);
    else if (sub->channel->has_parts)
        resume_parts(sub, r);
    else if (resumes_foreign_pattern(sub, r))
        sub_reply(
            sub, r->recover,
            &(struct sub_start){.err = DUN_E_IO,
                                .why = "this peer lacks allow_wildcards; set it at all peers"});
    else
        resume_channel(sub, r);
}
