/* transport/protocol/admin/status.h: GET /status, the whole cluster as this peer knows it, in JSON. */
#ifndef DUN_TRANSPORT_PROTOCOL_STATUS_H
#define DUN_TRANSPORT_PROTOCOL_STATUS_H

#include "transport/codec/json_obj.h"
#include "transport/health/health.h"
#include "transport/health/report.h"
#include "transport/hub/hub.h"
#include "transport/protocol/admin/edge_watch.h"

enum { STATUS_REPORT_MAX = 4096 /* bytes; other peers ignore a longer report */ };

/* hub_ops.report() returns the last status_write_edges() under this name, which no peer can have. */
#define STATUS_OF_EDGES "of edges"

/* {"name":"n1","whole":false,"voters":[{"name":"n1","state":"alive","report":{...}},
 * {"name":"n2","state":"dead","missing":"dead"}],...}. A voter without a report has sent none for
 * some seconds. */
void status_write(const struct hub *h, const struct hub_status *st, struct dun_buf *b);
/* What this peer says of itself, for the others; see loop/report/reports.h. */
void status_write_report(const struct hub *h, const struct hub_status *st, struct dun_buf *b);
/* Appends the last report of @m, unless that is from a boot before the one in the gossip. */
void status_append_report(const struct hub *h, const struct hub_member *m, struct dun_buf *b);
/* The verdict that status_write() would include. The caller ends it with health_deinit(). */
void status_judge(const struct hub *h, const struct hub_status *st, struct health *out);
/* What a voter's report says of the edges: which are dead, and the findings of @v about the rest. */
void status_write_edges(const struct edge_watch *w, const struct health *v, struct dun_buf *b);
const char *status_state_name(enum swim_state state);
/* Writes the missing voters as the member @name, such as "causes":{"n2":"dead"}. */
void status_write_causes(struct json_obj *o, const char *name, const struct node_status *n);

/* Reads what the peer @name has said of itself. @out borrows from @text, which is overwritten. */
static inline void status_read_report(const struct hub *h, const char *name, struct dun_buf *text,
                                      struct peer_report *out)
{
    text->len = 0;
    h->ops.report(h->ops.ctx, name, text);
    report_read(dun_buf_view(text), out);
}

#endif
