/* transport/protocol/admin/metrics.h: what a peer counts, as Prometheus reads it.
 * Source: Prometheus text format, version 0.0.4, and its naming rules: base units, and _total for
 * what only grows.
 * (1) No label has a value that a stranger can choose: they are peers, and words of this program.
 * (2) Each counter is there from the start, with all its labels. So rate() sees the first event
 *     too. */
#ifndef DUN_TRANSPORT_PROTOCOL_METRICS_H
#define DUN_TRANSPORT_PROTOCOL_METRICS_H

#include "transport/hub/hub.h"

/* @commit: of the sources; NULL: unknown. */
void proto_metrics_write(const struct hub_status *st, const char *commit, struct dun_buf *b);
void proto_metrics_write_verdict(const struct hub *h, const struct hub_status *st,
                                 struct dun_buf *b);
/* This peer ends a client's connection with @code, one of enum cmd_close or of the WebSocket
 * protocol. Any further one counts as "other". */
void proto_metrics_closed(struct hub *h, uint16_t code);
/* Counts a command that was answered with this error. */
void proto_metrics_failed(struct hub *h, uint32_t code);

#endif
