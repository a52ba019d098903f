/* transport/hub/resume.h: where the cursor of a new subscription begins; see resume.c. sub_start() is
 * in sub.h. */
#ifndef DUN_TRANSPORT_HUB_RESUME_H
#define DUN_TRANSPORT_HUB_RESUME_H

#include "transport/hub/sub.h"

/* sub->extra for writing. Call sub_trim() after clearing a member. */
struct sub_extra *sub_extra(struct sub *sub);
void sub_trim(struct sub *sub);

void sub_unpark(struct sub *sub); /* it waits for nothing any more */
void sub_end_backfill(struct sub *sub);
/* The subscription of @b goes on after a reply from the source. @b may be NULL. */
void sub_backfill_replied(const struct backfill *b);

#endif
