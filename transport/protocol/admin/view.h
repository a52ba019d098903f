/* transport/protocol/admin/view.h: what the dashboard shows of the whole cluster, as JSON.
 * An edge gets neither the reports of other edges nor all messages. So it passes each request on to
 * the admin listener of its voter, and answers by itself only if that is silent.
 * All functions take the admin listener's hub. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_VIEW_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_VIEW_H

#include "transport/health/health.h"
#include "transport/hub/session.h"
#include "transport/protocol/admin/timeline.h"

/* The numbers are on the wire. */
enum view_topic { VIEW_CLUSTER = 0, VIEW_BUSIEST = 1 };

/* Zero-initialise to start. */
struct view {
    struct timeline timeline;
    struct health verdict; /* as of the last tick */
    struct dun_buf head;   /* the start of a VIEW_CLUSTER, up to the health */
    /* At an edge: */
    bool is_edge;
    char voter[DUN_NAME_MAX + 1];  /* whom to ask; "": nobody */
    char silent[DUN_NAME_MAX + 1]; /* a voter that is not asked until silent_ms */
    uint64_t silent_ms;
    struct dun_rate_window asked; /* each second */
};

void view_listen(struct hub *h);
/* Call it once a second. */
void view_tick(struct hub *h);
/* Answers the HTTP request of @s, now or within 2 s. @after: see timeline_write(). */
void view_send(struct session *s, enum view_topic topic, uint64_t after);
void view_deinit(struct view *v); /* after the last session */

#endif
