/* transport/protocol/admin/page.h: the status page, for people without further tools.
 * One answer without scripts or other files, so it works over any tunnel. */
#ifndef DUN_TRANSPORT_PROTOCOL_PAGE_H
#define DUN_TRANSPORT_PROTOCOL_PAGE_H

#include "transport/hub/hub.h"

void page_write(const struct hub *h, const struct hub_status *st, struct dun_buf *b);
/* Its beginning and its content, for a page with other styles. */
void page_write_title(const struct hub *h, struct dun_buf *b);
void page_write_body(const struct hub *h, const struct hub_status *st, struct dun_buf *b);

#endif
