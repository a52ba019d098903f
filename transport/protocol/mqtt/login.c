/* transport/protocol/mqtt/login.c: see the header. */
#include "transport/protocol/mqtt/login.h"

#include "transport/codec/base64.h"
#include "transport/codec/utf8.h"
#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/users.h"

/* ---- the backend ---- */

static const char *take_verdict(void *owner, enum backend_kind kind, dun_err e,
                                struct dun_slice body)
{
    struct mqtt_conn *c = owner;
    struct dun_buf scratch = {0};
    struct verdict verdict;
    const char *wrong = backend_read_verdict(kind, e, body, &scratch, &verdict);
    verdict.grant.issued_s = c->session->hub->backend_asked_s;
    mqtt_work(c)->verdict = &verdict;
    session_resume(c->session);
    c->work->verdict = NULL;
    mqtt_conn_trim(c);
    dun_buf_deinit(&scratch);
    return wrong;
}

static void write_credentials(struct dun_buf *b, const struct mqtt_conn *c,
                              const struct mqtt_connect *p)
{
    struct json_obj o = json_obj_begin(b);
    json_obj_text(&o, "client_id", dun_blob_text(c->client));
    if (p->has_user) json_obj_text_always(&o, "username", p->user);
    if (p->has_password && utf8_valid(p->password)) {
        json_obj_text_always(&o, "password", p->password);
    } else if (p->has_password) {
        json_obj_key(&o, "b64password");
        dun_buf_byte(b, '"');
        base64_write(b, p->password);
        dun_buf_byte(b, '"');
    }
    json_obj_end(&o);
}

static void ask_backend(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct session *s = c->session;
    struct dun_buf body = {0};
    struct json_obj o = backend_begin_body(s, "mqtt", "mqtt", &body);
    json_obj_key(&o, "data");
    write_credentials(&body, c, p);
    json_obj_end(&o);
    dun_err e = backend_ask(s->hub, &session_extra(s)->asking, BACKEND_CONNECT, dun_slice("", 0),
                            dun_buf_view(&body), take_verdict, c);
    dun_buf_deinit(&body);
    if (e != DUN_OK) mqtt_conn_fail(c, e);
}

/* ---- the decision ---- */

static void refuse(struct mqtt_conn *c, const struct mqtt_connect *p, enum mqtt_reason reason,
                   const char *why)
{
    dun_blob_set(&c->who.user, p->user); /* for the log */
    mqtt_conn_refuse(c, dun_slice("", 0), (struct mqtt_problem){reason, why});
}

/* The cause may pass, and most clients would give up after a CONNACK. */
static void put_off(struct mqtt_conn *c, const char *why)
{
    struct mqtt_problem problem = {MQTT_UNAVAILABLE, why};
    mqtt_log(c, "mqtt_closed", dun_slice("", 0), problem);
    mqtt_conn_close(c, problem);
}

/* Only the log says @why, because a stranger must not learn which users exist. */
static void refuse_quietly(struct mqtt_conn *c, const struct mqtt_connect *p, const char *why)
{
    c->wants_problems = false;
    refuse(c, p, MQTT_BAD_LOGIN, why);
}

static void act_on(struct mqtt_conn *c, const struct mqtt_connect *p, enum login_result r,
                   const struct verdict *verdict)
{
    switch (r) {
    case LOGIN_WAIT: ask_backend(c, p); return;
    case LOGIN_TOKEN_UNREADY: put_off(c, "the keys for tokens are not known yet"); return;
    case LOGIN_TOKEN_EXPIRED:
    case LOGIN_TERMS_ENDED:
        refuse(c, p, MQTT_BAD_LOGIN, "the token or the grant has expired");
        return;
    case LOGIN_TOKEN_INVALID: refuse_quietly(c, p, "the password is no valid token"); return;
    case LOGIN_TOKEN_ANONYMOUS:
        refuse(c, p, MQTT_NOT_AUTHORIZED, "the token names no user");
        return;
    case LOGIN_BACKEND_REFUSED:
        DUN_ASSERT(verdict != NULL);
        /* The codes from 4000 to 4499 tell a client of the Centrifuge protocol to come back. */
        if (verdict->temporary || (verdict->kind == VERDICT_DISCONNECT && verdict->code / 500 == 8))
            put_off(c, "the backend has not decided");
        else
            refuse(c, p, MQTT_NOT_AUTHORIZED, "the backend has refused this client");
        return;
    case LOGIN_NO_CREDENTIALS:
        if (p->has_user || p->has_password)
            refuse_quietly(c, p, "this user is not listed; a new one needs a reload");
        else
            refuse(c, p, MQTT_NOT_AUTHORIZED, "this server needs a user name and a password");
        return;
    case LOGIN_PEER_UNREADY: put_off(c, "this peer is not ready, or is being drained"); return;
    case LOGIN_PEER_FULL: put_off(c, "this peer has no room for another client"); return;
    case LOGIN_USER_FULL: put_off(c, "the user has reached client.max_per_user"); return;
    case LOGIN_USER_RATE: put_off(c, "the user has exceeded client.connects_per_user"); return;
    case LOGIN_CHANNEL_REFUSED:
    case LOGIN_GRANTED: break;
    }
    DUN_UNREACHABLE();
}

void mqtt_login_cancel(struct mqtt_conn *c)
{
    const struct hub_ops *ops = &c->session->hub->ops;
    if (!mqtt_login_is_hashing(c)) return;
    ops->cancel_check(ops->ctx, c->work->hashing);
    c->work->hashing = NULL;
}

/* Each run of the CONNECT asks with the user's present hash, so no result outlasts a reload that changes it. */
static enum mqtt_user_verdict check_slow_hash(struct mqtt_conn *c, const struct password_hash *hash,
                                              struct dun_slice password)
{
    struct session *s = c->session;
    const struct hub_ops *ops = &s->hub->ops;
    bool begins = !mqtt_login_is_hashing(c);
    dun_err e = ops->check_password(ops->ctx, s, hash, password, &mqtt_work(c)->hashing);
    if (e == DUN_OK) return MQTT_USER_GRANTED;
    if (e == DUN_E_DENIED) return MQTT_USER_WRONG_PASSWORD;
    if (e != DUN_E_MORE) {
        put_off(c, "too many logins wait for the check of their password");
    } else if (begins) {
        /* The timer bounds the wait, and looks for a client that has hung up. */
        c->heard_ms = s->hub->now_ms;
        session_arm(s, session_now_s(s->hub) + 1);
    }
    return MQTT_USER_UNDECIDED;
}

static enum mqtt_user_verdict check_password(struct mqtt_conn *c, const struct mqtt_connect *p,
                                             struct jwt_claims *claims)
{
    const struct hub *h = c->session->hub;
    const struct mqtt_users *users = h->options->mqtt.users;
    if (users == NULL || !p->has_user) return MQTT_USER_UNKNOWN;
    const struct password_hash *hash = mqtt_users_password(users, p->user);
    /* A charge gets the waiting input another turn at once, which would never end while a hash is checked. */
    if (!mqtt_login_is_hashing(c)) session_charge(c->session, WORK_TOKEN);
    claims->sub = p->user;
    if (hash == NULL || !password_hash_is_slow(hash) || h->ops.check_password == NULL)
        return mqtt_users_check(users, p->user, p->password);
    return check_slow_hash(c, hash, p->password);
}

static enum login_result decide(struct mqtt_conn *c, const struct mqtt_connect *p,
                                struct login_request q, struct login_grant *grant)
{
    const struct hub_options *o = c->session->hub->options;
    bool has_backend = o->backend.urls[BACKEND_CONNECT] != NULL;
    /* Every token begins with a JSON object in base64. */
    if (q.verdict == NULL && dun_slice_starts(p->password, "eyJ")) q.token = p->password;
    /* A mistyped name must not become an anonymous client, whose rights its user would not expect. */
    if (p->has_password && q.known == NULL && q.token.len == 0 && !has_backend && !o->insecure &&
        o->mqtt.users != NULL)
        return LOGIN_NO_CREDENTIALS;
    enum login_result r = login_decide(c->session, &q, grant);
    return r == LOGIN_TOKEN_INVALID && has_backend ? LOGIN_WAIT : r;
}

/* @listed: the client has the rules of mqtt.users. Returns false after a refusal. */
static bool take_grant(struct mqtt_conn *c, const struct login_grant *grant, bool listed)
{
    identity_grant(&c->who, grant);
    if (RULE_IF(LOGIN_REFUSES_DISABLED,
                mqtt_users_is_disabled(c->session->hub->options->mqtt.users, grant->claims.sub))) {
        mqtt_conn_refuse(c, dun_slice("", 0),
                         (struct mqtt_problem){MQTT_NOT_AUTHORIZED, "this user is disabled"});
        return false;
    }
    c->is_listed = listed;
    dun_blob_set(&c->acl, grant->claims.acl);
    return true;
}

static bool log_in_by_password(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct jwt_claims listed = {0};
    struct login_grant grant;
    struct login_request q = {.verdict = c->work != NULL ? c->work->verdict : NULL};
    enum login_result r = login_check_peer(c->session->hub);
    enum mqtt_user_verdict verdict =
        r == LOGIN_GRANTED ? check_password(c, p, &listed) : MQTT_USER_UNKNOWN;
    if (verdict == MQTT_USER_UNDECIDED) return false;
    mqtt_login_cancel(c); /* A reload may have removed the hash. */
    if (verdict == MQTT_USER_GRANTED) {
        q.known = &listed;
        c->password_mark = mqtt_users_password_mark(c->session->hub->options->mqtt.users, p->user);
    }
    if (verdict == MQTT_USER_WRONG_PASSWORD) {
        refuse_quietly(c, p, "the password of this user is wrong");
        return false;
    }
    if (r == LOGIN_GRANTED) r = decide(c, p, q, &grant);
    if (r == LOGIN_GRANTED) return take_grant(c, &grant, q.known != NULL);
    act_on(c, p, r, q.verdict);
    return false;
}

/* This never waits for the backend, so the certificate is needed only once. */
static bool log_in_by_certificate(struct mqtt_conn *c, const struct mqtt_connect *p,
                                  struct dun_slice name)
{
    struct hub *h = c->session->hub;
    if (!mqtt_users_is_name(name)) {
        refuse(c, p, MQTT_NOT_AUTHORIZED,
               "the certificate has no common name or DNS name that can be a user name");
        return false;
    }
    struct jwt_claims claims = {.sub = name};
    struct login_grant grant;
    enum login_result r = login_check_peer(h);
    if (r == LOGIN_GRANTED)
        r = login_decide(c->session, &(struct login_request){.known = &claims}, &grant);
    if (r == LOGIN_GRANTED) return take_grant(c, &grant, true);
    act_on(c, p, r, NULL);
    return false;
}

bool mqtt_login(struct mqtt_conn *c, const struct mqtt_connect *p)
{
    struct session *s = c->session;
    const struct hub_ops *ops = &s->hub->ops;
    struct dun_buf name = {0};
    if (s->extra->asking != NULL) return false;
    bool certified = ops->take_certificate != NULL && ops->take_certificate(s, &name);
    bool granted = false;
    if (certified)
        granted = log_in_by_certificate(c, p, dun_buf_view(&name));
    else if (RULE_IF(LOGIN_NEEDS_CERTIFICATE, s->hub->options->mqtt.require_certificate))
        refuse(c, p, MQTT_NOT_AUTHORIZED,
               "this server needs a client certificate, at its port for TLS");
    else
        granted = log_in_by_password(c, p);
    dun_buf_deinit(&name);
    return granted;
}
