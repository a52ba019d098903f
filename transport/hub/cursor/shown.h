/* transport/hub/cursor/shown.h: a message of a tree or of a Kafka pattern, as its subscribers see it.
 * The peer owns three tags there, and drops those of a publisher:
 *   channel   only in a pattern: the channel that the message was published to
 *   retained  "true" on a last value that a new subscriber gets
 *   encoding  "text" or "base64", if data that is not JSON was made a JSON string */
#ifndef DUN_TRANSPORT_HUB_CURSOR_SHOWN_H
#define DUN_TRANSPORT_HUB_CURSOR_SHOWN_H

#include "base/buf.h"
#include "store/msg.h"

/* Returns the tags of @m, which may lie in @scratch. */
struct dun_slice shown_tags(const struct store_msg *m, struct dun_buf *scratch);
/* Returns @m, or a copy with other tags and data. @json: the client takes no other data. */
const struct store_msg *shown_message(const struct store_msg *m, bool json);

/* Frees @shown, which shown_message() has made of @m, if it is a copy. */
static inline void shown_release(const struct store_msg *m, const struct store_msg *shown)
{
    if (shown != m) store_msg_unref((struct store_msg *)(uintptr_t)shown);
}

#endif
