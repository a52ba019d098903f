/* transport/protocol/mqtt/lockout.c: see the header. */
#include "transport/protocol/mqtt/lockout.h"

#include "transport/protocol/mqtt/permit.h"
#include "transport/protocol/mqtt/subs.h"
#include "transport/protocol/mqtt/users.h"

/* Returns NULL if @c may stay. */
static const char *why_locked_out(const struct mqtt_conn *c)
{
    const struct hub *h = c->session->hub;
    const struct mqtt_users *users = h->options->mqtt.users;
    struct dun_slice user = dun_blob_text(c->who.user);
    if (mqtt_users_is_disabled(users, user)) return "the user is disabled";
    if (c->has_entry && !mqtt_users_has(users, user)) return "the user is removed";
    if (c->password_mark != 0 && c->password_mark != mqtt_users_password_mark(users, user))
        return "the user has a new password";
    if (signers_is_withdrawn(h, c->session->signer))
        return "the token's key, issuer or audience is withdrawn";
    if (origins_is_withdrawn(c->session))
        return "client.allowed_origins no longer has the page's origin";
    /* The cluster publishes a will without this peer, and only the end of its connection can withdraw it. */
    if (c->will_channel != NULL &&
        mqtt_permit_publish(c, dun_blob_text(c->will_channel)) != ACCESS_ALLOWED)
        return "the client has lost the right to publish its will";
    return h->ops.find_revoked == NULL ? NULL : h->ops.find_revoked(c->session);
}

void mqtt_lockout_note_user(struct mqtt_conn *c)
{
    c->has_entry = c->is_listed &&
                   mqtt_users_has(c->session->hub->options->mqtt.users, dun_blob_text(c->who.user));
}

void mqtt_lockout_review(struct session *s)
{
    struct mqtt_conn *c = mqtt_conn(s);
    if (c->state == MQTT_NEW || c->state >= MQTT_LEAVING) return;
    struct mqtt_problem problem = {MQTT_NOT_AUTHORIZED, why_locked_out(c)};
    if (problem.why == NULL) {
        mqtt_lockout_note_user(c);
        mqtt_subs_review(c);
        return;
    }
    c->keeps_will = false; /* Whoever has the device has chosen that message. */
    mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
    mqtt_conn_close(c, problem);
}
