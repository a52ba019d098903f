/* transport/protocol/mqtt/lockout.c: see the header. */
#include "transport/protocol/mqtt/lockout.h"

#include "transport/protocol/mqtt/conn.h"
#include "transport/protocol/mqtt/users.h"

void mqtt_lockout_tick(struct mqtt_worker *w)
{
    const struct hub *h = w->session->hub;
    if (h->ops.take_reload == NULL || !h->ops.take_reload(h->ops.ctx)) return;
    DUN_MAP_EACH (c, &w->conns, struct mqtt_conn, node) {
        if (c->state == MQTT_LEAVING || c->session->phase != SESSION_OPEN) continue;
        struct mqtt_problem problem = {MQTT_NOT_AUTHORIZED, h->ops.find_revoked(c->session)};
        if (mqtt_users_is_disabled(h->options->mqtt.users, dun_blob_text(c->who.user)))
            problem.why = "the user is disabled";
        if (problem.why == NULL) continue;
        c->keeps_will = false; /* Whoever has the device has chosen that message. */
        mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
        mqtt_conn_close(c, problem);
    }
}
