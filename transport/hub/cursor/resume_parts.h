/* transport/hub/cursor/resume_parts.h: begins a subscription to a pattern over a Kafka topic (parts.h).
 * (1) The pattern's layout says which partitions there are. An edge may have to ask its voter for it.
 * (2) Each part is placed like a subscription to a channel. A gap in any of them is a gap of the whole.
 * (3) With kafka_latest, a new subscriber gets a round of values, and so does one that has a gap. All its
 *     parts then begin at the ends of their logs. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_RESUME_PARTS_H
#define DUN_TRANSPORT_HUB_CURSOR_RESUME_PARTS_H

#include "transport/hub/cursor/cursor.h"

/* As sub_start(). */
void resume_parts(struct sub *whole, const struct sub_resume *r);

#endif
