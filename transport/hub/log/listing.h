/* transport/hub/log/listing.h: collects one page of last values from the groups, for the server API.
 * (1) A replicated group is read after a read barrier, here or at this edge's voter. So the page reflects
 *     every publish and deletion that was acknowledged before the request.
 * (2) A page is bounded in values, bytes, work and time. It may be empty although more follow. */
#ifndef DUN_TRANSPORT_HUB_LOG_LISTING_H
#define DUN_TRANSPORT_HUB_LOG_LISTING_H

#include "store/pattern/value_list.h"
#include "transport/hub/conn/session_io.h"

/* The namespace of a channel, prefix or pattern. NULL: it is not configured. */
const struct hub_namespace *listing_namespace(const struct hub *h, struct dun_slice text);

/* @page has no holes. If it is partial, @rest asks for the next one. Both are borrowed.
 * Errors, in the page: DUN_E_IO the feed is not read yet; any other is temporary. */
typedef void (*listing_done_fn)(struct session *s, const struct log_page *page,
                                const struct value_list *rest);
/* Calls @done now or later, unless the session ends first. @list is copied. */
void listing_ask(struct session *s, const struct value_list *list, listing_done_fn done);

#endif
