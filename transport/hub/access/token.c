/* transport/hub/access/token.c: see the header. */
#include "transport/hub/access/token.h"

#include "transport/hub/access/access.h"
#include "transport/hub/access/signers.h"
#include "transport/hub/conn/warn.h"
#include "transport/hub/options.h"

enum {
    TTL_S_MAX = 365 * 24 * 3600, /* some SDKs keep it in a signed 32-bit number */
    EARLY_PART = 10,             /* a renewal comes in the last tenth of the time that is left, */
    EARLY_S_MAX = 600,           /* and at most this much before the end */
    A_SECOND = 200,              /* tokens of one client; each of its subscriptions may have one */
    WAITING_COST = A_SECOND / 8 /* of these, for one that may be forged but cannot be refused yet */
};

/* To check a signature takes long, and other clients wait meanwhile. But a client may come back with
 * a token for each of its subscriptions, or renew them all. */
static bool too_many(struct session *s)
{
    uint32_t beyond =
        s->sub_count > DUN_CLIENT_CHANNELS_MAX ? s->sub_count - DUN_CLIENT_CHANNELS_MAX : 0;
    return !dun_rate_window_take(&s->tokens, (uint32_t)session_now_s(s->hub), 1, A_SECOND + beyond);
}
_Static_assert(A_SECOND > DUN_CLIENT_CHANNELS_MAX + 1, "the connect has a token too");

/* The log blames the secret only for a token whose signature was compared, and is wrong. */
static void count_refusal(struct session *s, dun_err e, const struct jwt_refusal *refusal)
{
    static const struct hub_warning no_jwt = {
        .event = "token_malformed",
        .key = "from",
        .why = "the token is not a JWT, so no secret was tried",
        .remedy = "send the bare token, without quotes, blanks or a prefix; check what the "
                  "client's getToken returns"};
    static const struct hub_warning too_long = {
        .event = "token_malformed",
        .key = "from",
        .why = "the token is over 16 KiB, so no secret was tried",
        .remedy = "put less into its claims"};
    char from[DUN_IP_TEXT_MAX + 1];
    bool well_signed = refusal->claim != NULL;
    s->refused_tokens++;
    if (!well_signed && e != DUN_E_MALFORMED && e != DUN_E_TOO_BIG) {
        session_bad_secret(s, COUNTER_BAD_TOKENS);
        s->hub->bad_signatures++;
        return;
    }
    counter_add(&s->hub->counters, COUNTER_BAD_TOKENS, 1);
    if (!well_signed)
        hub_warn(s->hub, e == DUN_E_TOO_BIG ? &too_long : &no_jwt,
                 dun_slice_str(dun_ip_print(&s->ip, from)));
}
_Static_assert(DUN_TOKEN_MAX == 16 << 10, "as the text above says");

/* An SDK gives up after an invalid token, but asks its application for another after an expired one. */
static bool was_good_until_reload(struct session *s, struct dun_slice token,
                                  struct jwt_policy policy)
{
    struct jwt_claims claims;
    struct jwt_refusal refusal;
    struct dun_buf scratch = {0};
    if (!signers_former_policy(s->hub, &policy)) return false;
    session_charge(s, WORK_TOKEN);
    dun_err e = jwt_verify(token, &policy, &scratch, &claims, &refusal);
    dun_buf_deinit(&scratch);
    return e == DUN_OK || e == DUN_E_EXPIRED;
}

static dun_err verify(struct session *s, struct dun_slice token, enum jwt_kind kind,
                      struct jwt_claims *out, struct jwt_refusal *refusal)
{
    const struct hub_options *o = s->hub->options;
    const struct hub_token_ops *ops = &o->token_ops;
    const struct jwt_policy policy = {.kind = kind,
                                      .keys = o->token_keys,
                                      .key_count = o->token_key_count,
                                      .issuer = o->issuer,
                                      .audience = o->audience,
                                      .now_s = s->hub->wall_ms / 1000,
                                      .leeway_s = o->token_leeway_s};
    if (too_many(s)) return DUN_E_UNREADY;
    session_charge(s, WORK_TOKEN);
    /* Not hub->scratch: the token itself may live there. */
    dun_err e = jwt_verify(token, &policy, session_buffer_empty(&s->hub->body), out, refusal);
    if (refusal->claim != NULL && ops->refused != NULL) ops->refused(ops->ctx, refusal);
    if (e == DUN_OK && access_has_ended(s->hub, out)) /* the caller refuses it, with error 110 */
        hub_token_refused(o, "expire_at", JWT_PASSED);
    if (e == DUN_OK) out->signer = signers_add(s->hub, out);
    if (e == DUN_OK || e == DUN_E_EXPIRED) return e;
    if (was_good_until_reload(s, token, policy)) {
        counter_add(&s->hub->counters, COUNTER_BAD_TOKENS, 1);
        return DUN_E_EXPIRED;
    }
    if (refusal->needs_key && ops->key_may_come != NULL &&
        ops->key_may_come(ops->ctx, token, ops->set_version)) {
        for (int cost = 1; cost < WAITING_COST && !too_many(s); cost++)
            ;
        return DUN_E_UNREADY;
    }
    count_refusal(s, e, refusal);
    return e;
}

dun_err token_verify(struct session *s, struct dun_slice token, enum jwt_kind kind,
                     struct jwt_claims *out)
{
    return verify(s, token, kind, out, &(struct jwt_refusal){0});
}

dun_err token_verify_renewal(struct session *s, struct dun_slice token, enum jwt_kind kind,
                             struct jwt_claims *out)
{
    struct jwt_refusal refusal = {0};
    dun_err e = verify(s, token, kind, out, &refusal);
    return refusal.early ? DUN_E_UNREADY : e;
}

uint32_t token_ttl(struct hub *h, uint64_t expires_s, uint64_t before_s)
{
    uint64_t now_s = h->wall_ms / 1000;
    uint64_t ttl = expires_s > now_s ? expires_s - now_s : 1;
    if (ttl > TTL_S_MAX) return TTL_S_MAX;
    /* An application that had no later end to give would be asked again and again. */
    if (expires_s <= before_s) return (uint32_t)ttl;
    uint64_t early_s_max = ttl / EARLY_PART < EARLY_S_MAX ? ttl / EARLY_PART : EARLY_S_MAX;
    return (uint32_t)(ttl - dun_prng_range(&h->prng, 0, early_s_max));
}
