/* transport/hub/start.c: chooses how a subscription begins. The declaration is in sub.h. */
#include "base/assert.h"
#include "transport/hub/resume.h"
#include "transport/hub/resume_parts.h"
#include "transport/hub/resume_tree.h"

void sub_start(struct sub *sub, const struct sub_resume *r)
{
    DUN_ASSERT(sub->extra->parked == NULL && sub->owner->encoding != NULL);
    if (hub_namespace_is_tree(sub->channel->ns))
        resume_tree(sub, r);
    else if (sub->channel->has_parts)
        resume_parts(sub, r);
    else
        resume_channel(sub, r);
}
