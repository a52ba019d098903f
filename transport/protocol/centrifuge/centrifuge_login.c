/* transport/protocol/centrifuge/centrifuge_login.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_login.h"

#include "transport/protocol/centrifuge/centrifuge_backend.h"
#include "transport/protocol/centrifuge/centrifuge_subs.h"
#include "transport/protocol/convert.h"

#include <sodium.h>

void centrifuge_login_accept(struct session *s, uint32_t id)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct hub *h = s->hub;
    const struct hub_options *o = h->options;
    char text[HUB_CLIENT_ID_MAX], key[2 * RELAY_KEY_BYTES + 1];
    struct hub_client self;
    ping_grant(h, &conn->pings, o->ping_s);
    centrifuge_conn_identify(s, text, &self);
    struct cmd_result r = {
        .id = id,
        .type = CMD_CONNECT,
        .connect = {.client = self.id,
                    .version = dun_slice_str(o->version),
                    .ping_s = conn->pings.interval_s != 0 ? conn->pings.interval_s : o->ping_s,
                    .time_ms = o->server_time ? h->wall_ms : 0,
                    .pong = !conn->framing->codec->one_way,
                    .data = dun_blob_text(conn->extra->data),
                    .expires = conn->who.expires_s != 0 && conn->renews}};
    if (r.connect.expires) r.connect.ttl_s = token_ttl(h, conn->who.expires_s, 0);
    if (conn->extra->joining != NULL) r.connect.subs = dun_buf_view(&conn->extra->joining->subs);
    /* A client that cannot send commands on its connection gets a `session`. It posts them with
     * it, or if it is one-way, its backend names it in the server API. */
    if (conn->framing->codec->one_way || !centrifuge_framing_is_ws(conn->framing)) {
        centrifuge_extra(conn)->relay = relay_create(s);
        r.connect.session = dun_slice_str(
            sodium_bin2hex(key, sizeof key, conn->extra->relay->key, RELAY_KEY_BYTES));
        if (!conn->framing->codec->one_way) r.connect.node = dun_slice_str(o->name);
    }
    dun_blob_set(&centrifuge_extra(conn)->resume, dun_slice("", 0));
    conn->connected = true;
    centrifuge_backend_plan_refresh(s, 0);
    conn->ping_at_s =
        (uint32_t)(session_now_s(h) + dun_prng_range(&h->prng, (o->ping_s + 1) / 2, o->ping_s));
    centrifuge_conn_arm(s);
    if (s->encoding->precede != NULL) s->encoding->precede(s, NULL);
    centrifuge_conn_reply(s, &r);
    dun_blob_set(&centrifuge_extra(conn)->data, dun_slice("", 0));
    centrifuge_subs_end(s);
}

/* Acts on any result but a grant. */
static void defer_or_refuse(struct session *s, const struct cmd *c, enum login_result r)
{
    switch (r) {
    case LOGIN_WAIT:
    case LOGIN_BACKEND_REFUSED: (void)centrifuge_backend_result(s, BACKEND_CONNECT, c); return;
    case LOGIN_TOKEN_UNREADY: centrifuge_conn_fail(s, c->id, CMD_ERR_INTERNAL); return;
    case LOGIN_TOKEN_EXPIRED: centrifuge_conn_fail(s, c->id, CMD_ERR_TOKEN_EXPIRED); return;
    case LOGIN_TOKEN_INVALID: centrifuge_conn_close(s, CMD_CLOSE_INVALID_TOKEN); return;
    case LOGIN_TOKEN_ANONYMOUS: centrifuge_conn_close(s, CMD_CLOSE_PERMISSION_DENIED); return;
    case LOGIN_NO_CREDENTIALS: centrifuge_conn_close(s, CMD_CLOSE_BAD_REQUEST); return;
    case LOGIN_TERMS_ENDED: centrifuge_conn_fail(s, c->id, CMD_ERR_EXPIRED); return;
    case LOGIN_PEER_UNREADY:
    case LOGIN_PEER_FULL: centrifuge_conn_close(s, CMD_CLOSE_FORCE_RECONNECT); return;
    case LOGIN_USER_FULL: centrifuge_conn_close(s, CMD_CLOSE_CONNECTION_LIMIT); return;
    case LOGIN_USER_RATE: centrifuge_conn_close(s, CMD_CLOSE_TOO_MANY_REQUESTS); return;
    case LOGIN_CHANNEL_REFUSED:
    case LOGIN_GRANTED: break;
    }
    DUN_UNREACHABLE();
}

void centrifuge_login_connect(struct session *s, const struct cmd *c)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    const struct login_request q = {.token = c->connect.token, .verdict = conn->extra->verdict};
    struct login_grant grant;
    if (conn->connected) {
        centrifuge_conn_close(s, CMD_CLOSE_BAD_REQUEST);
        return;
    }
    centrifuge_backend_keep_emulated(s, &c->connect);
    enum login_result r = login_decide(s, &q, &grant);
    if (r != LOGIN_GRANTED) {
        struct centrifuge_running *running = s->hub->command;
        running->user = grant.claims.sub;
        defer_or_refuse(s, c, r);
        return;
    }
    identity_grant(&conn->who, &grant);
    dun_blob_set(&centrifuge_extra(conn)->meta, grant.claims.meta);
    dun_blob_set(&centrifuge_extra(conn)->data, grant.claims.data);
    dun_blob_set(&centrifuge_extra(conn)->acl, grant.claims.acl);
    conn->renews = c->connect.token.len > 0 && centrifuge_backend_leaves_renewal(s);
    session_settle(s);
    session_watch(s);
    enum cmd_error code = centrifuge_subs_start(s, c->id, c->connect.subs, &grant.claims);
    if (code == CMD_ERR_TOO_MANY_REQUESTS) {
        centrifuge_subs_refuse(s, c->id);
    } else if (code != 0) {
        centrifuge_conn_fail(s, c->id, code);
    } else if (conn->extra->joining == NULL || centrifuge_subs_begun(s)) {
        centrifuge_login_accept(s, c->id);
    }
}

static bool same_user(const struct session *s, const struct jwt_claims *claims)
{
    if (dun_slice_eq(dun_blob_text(centrifuge_conn(s)->who.user), claims->sub)) return true;
    hub_token_refused(s->hub->options, "sub", "a refresh must keep the user of the connection");
    return false;
}

static void reply_refreshed(struct session *s, const struct cmd *c, uint64_t expires_s,
                            uint64_t before_s)
{
    struct cmd_result r = {.id = c->id, .type = c->type, .refresh.expires = expires_s != 0};
    if (r.refresh.expires) r.refresh.ttl_s = token_ttl(s->hub, expires_s, before_s);
    centrifuge_conn_reply(s, &r);
}

void centrifuge_login_refresh(struct session *s, const struct cmd *c)
{
    struct centrifuge_conn *conn = centrifuge_conn(s);
    struct jwt_claims claims;
    uint64_t before_s = conn->who.expires_s;
    if (c->refresh.token.len == 0) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_BAD_REQUEST);
        return;
    }
    dun_err e = token_verify_renewal(s, c->refresh.token, JWT_CONNECTION, &claims);
    if (e == DUN_E_UNREADY) {
        centrifuge_conn_fail(s, c->id, convert_token_error(e));
        return;
    }
    if (e == DUN_E_EXPIRED) {
        centrifuge_conn_close(s, CMD_CLOSE_EXPIRED);
        return;
    }
    if (e != DUN_OK || !same_user(s, &claims)) {
        centrifuge_conn_close(s, CMD_CLOSE_INVALID_TOKEN);
        return;
    }
    mistakes_check_claims(s->hub, &claims);
    /* It comes back, and gets the subscriptions that the new token names and grants. */
    if (!centrifuge_subs_same(s, &claims) ||
        !acl_keeps(s->hub, claims.acl, dun_blob_text(conn->extra->acl))) {
        centrifuge_conn_close(s, CMD_CLOSE_INSUFFICIENT_STATE);
        return;
    }
    if (centrifuge_subs_ended(s, &claims) ||
        access_connection(s->hub, ACCESS_LOGIN, &claims, &conn->who.expires_s) != DUN_OK) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_EXPIRED);
        return;
    }
    s->signer = claims.signer;
    dun_blob_set(&conn->who.info, claims.info);
    dun_blob_set(&centrifuge_extra(conn)->meta, claims.meta);
    dun_blob_set(&centrifuge_extra(conn)->acl, claims.acl);
    centrifuge_backend_plan_refresh(s, before_s);
    centrifuge_conn_arm(s);
    reply_refreshed(s, c, conn->who.expires_s, before_s);
}

void centrifuge_login_sub_refresh(struct session *s, const struct cmd *c)
{
    struct sub *sub = sub_find(s, c->sub_refresh.channel);
    struct jwt_claims claims;
    if (sub == NULL) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_PERMISSION_DENIED);
        return;
    }
    dun_err e = token_verify_renewal(s, c->sub_refresh.token, JWT_SUBSCRIPTION, &claims);
    if (e == DUN_E_EXPIRED || e == DUN_E_UNREADY) {
        centrifuge_conn_fail(s, c->id, convert_token_error(e));
        return;
    }
    struct access_request q = centrifuge_conn_request(s, RIGHTS_SUBSCRIBE, c->sub_refresh.channel);
    struct access_grant grant;
    char id[HUB_CLIENT_ID_MAX];
    struct hub_client self;
    centrifuge_conn_identify(s, id, &self);
    q.basis = ACCESS_BY_RENEWAL;
    q.client = self.id;
    q.terms = &claims;
    if (e == DUN_OK) e = access_decide(s->hub, &q, &grant);
    if (e == DUN_E_EXPIRED) {
        centrifuge_conn_fail(s, c->id, CMD_ERR_EXPIRED);
        return;
    }
    if (e != DUN_OK) {
        centrifuge_conn_close(s, CMD_CLOSE_INVALID_TOKEN);
        return;
    }
    if (!centrifuge_subs_fit(s, c->id, 0, grant.sub.chan_info.len, sub)) return;
    uint64_t before_s = sub_expires_s(sub);
    sub_renew(sub, &grant.sub);
    centrifuge_subs_set_signer(sub, &grant);
    centrifuge_conn_arm(s);
    reply_refreshed(s, c, sub_expires_s(sub), before_s);
}
