/* transport/protocol/mqtt/lockout.c: see the header. */
#include "transport/protocol/mqtt/lockout.h"

#include "transport/protocol/mqtt/conn.h"
#include "transport/protocol/mqtt/subs.h"
#include "transport/protocol/mqtt/users.h"

/* Returns NULL if @c may stay. */
static const char *why_locked_out(const struct mqtt_conn *c)
{
    const struct hub *h = c->session->hub;
    const struct mqtt_users *users = h->options->mqtt.users;
    struct dun_slice user = dun_blob_text(c->who.user);
    if (mqtt_users_is_disabled(users, user)) return "the user is disabled";
    /* That is how Mosquitto's operators lock a device out. Others rely on changing passwords in peace. */
    if (mqtt_users_rules(users).file != NULL && c->password_mark != 0 &&
        c->password_mark != mqtt_users_password_mark(users, user))
        return "the user is removed, or has a new password";
    return h->ops.find_revoked(c->session);
}

void mqtt_lockout_tick(struct mqtt_worker *w)
{
    const struct hub *h = w->session->hub;
    if (h->ops.take_reload == NULL || !h->ops.take_reload(h->ops.ctx)) return;
    DUN_MAP_EACH (c, &w->conns, struct mqtt_conn, node) {
        if (c->state == MQTT_LEAVING || c->session->phase != SESSION_OPEN) continue;
        struct mqtt_problem problem = {MQTT_NOT_AUTHORIZED, why_locked_out(c)};
        if (problem.why == NULL) {
            mqtt_subs_check_shares(c);
            continue;
        }
        c->keeps_will = false; /* Whoever has the device has chosen that message. */
        mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
        mqtt_conn_close(c, problem);
    }
}
