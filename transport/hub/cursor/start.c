/* transport/hub/cursor/start.c: chooses how a subscription begins. The declarations are in sub.h. */
#include "base/assert.h"
#include "store/feed_rules.h"
#include "transport/hub/cursor/resume.h"
#include "transport/hub/cursor/resume_parts.h"
#include "transport/hub/cursor/resume_reply.h"
#include "transport/hub/cursor/resume_tree.h"

bool sub_resumes_pattern(const struct hub_namespace *ns, struct dun_slice channel,
                         const struct sub_resume *r)
{
    return r->recover && hub_source_feeds(ns->source) && r->epoch.len != 0 &&
           memchr(r->epoch.data, '.', r->epoch.len) != NULL &&
           pattern_kind_in_feed(channel) == PATTERN_VALID && !DUN_MUTATE(MUTATION_PATTERN_AS_KEY);
}

void sub_start(struct sub *sub, const struct sub_resume *r)
{
    DUN_ASSERT(sub->extra->parked == NULL && sub->owner->encoding != NULL);
    if (hub_namespace_is_tree(sub->channel->ns))
        resume_tree(sub, r);
    else if (sub->channel->has_parts)
        resume_parts(sub, r);
    else if (sub_resumes_pattern(sub->channel->ns, hub_channel_name(sub->channel), r))
        sub_reply(
            sub, r->recover,
            &(struct sub_start){.err = DUN_E_IO,
                                .why = "this peer lacks allow_wildcards; set it at all peers"});
    else
        resume_channel(sub, r);
}
