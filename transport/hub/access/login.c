/* transport/hub/access/login.c: see the header. */
#include "transport/hub/access/login.h"

#include "base/assert.h"
#include "transport/codec/json.h"
#include "transport/codec/verdict.h"
#include "transport/hub/access/mistakes.h"
#include "transport/hub/access/token.h"
#include "transport/hub/options.h"

/* ---- the channels that a grant names ---- */

struct named_iter {
    struct json_iter subs, channels;
    bool in_subs, in_channels;
};

static struct named_iter begin_named(struct dun_slice subs, struct dun_slice channels)
{
    struct named_iter it = {0};
    it.in_subs = subs.len > 0 && json_object(subs, &it.subs) == DUN_OK;
    it.in_channels = channels.len > 0 && json_array(channels, &it.channels) == DUN_OK;
    return it;
}

/* A name that cannot be decoded comes out empty, which no channel's name is. */
static bool next_named(struct named_iter *it, struct dun_buf *scratch, struct login_channel *out)
{
    struct json_member m;
    struct dun_slice name, none = dun_slice("", 0);
    it->in_subs = it->in_subs && json_next_member(&it->subs, &m);
    if (!it->in_subs && !(it->in_channels && json_next_item(&it->channels, &m))) return false;
    dun_err e = it->in_subs ? json_get_key(m.key, scratch, &name)
                            : json_get_string(m.value, scratch, &name);
    *out = (struct login_channel){e == DUN_OK ? name : none, it->in_subs ? m.value : none};
    return true;
}

dun_err login_add_channel(struct login_channels *list, struct login_channel entry)
{
    for (uint32_t i = 0; i < list->count; i++)
        if (dun_slice_eq(list->at[i].channel, entry.channel)) return DUN_OK;
    if (!access_name_ok(entry.channel)) return DUN_E_MALFORMED;
    if (list->count == DUN_CLIENT_CHANNELS_MAX) return DUN_E_FULL;
    list->at[list->count++] = entry;
    return DUN_OK;
}

/* "#USER", or "NAMESPACE:#USER". None for a user whose id would make that a channel of others, or
 * of another namespace: such a client is to connect all the same. */
static dun_err add_personal(struct login_channels *list, const char *ns, struct dun_slice user)
{
    size_t at = list->texts.len;
    if (ns == NULL || user.len == 0 || strlen(ns) + 2 + user.len > DUN_CHANNEL_MAX) return DUN_OK;
    if (dun_slice_has(user, ',') || dun_slice_has(user, '#') ||
        (ns[0] == '\0' && dun_slice_has(user, ':')))
        return DUN_OK;
    dun_buf_str(&list->texts, ns);
    dun_buf_str(&list->texts, ns[0] == '\0' ? "#" : ":#");
    dun_buf_slice(&list->texts, user);
    struct dun_slice channel = dun_slice(list->texts.data + at, list->texts.len - at);
    return login_add_channel(list, (struct login_channel){.channel = channel});
}

dun_err login_list_channels(const struct hub *h, const struct jwt_claims *claims,
                            struct login_channels *out)
{
    struct dun_slice subs = claims->subs, channels = claims->channels;
    struct dun_buf *texts = &out->texts;
    dun_err e = DUN_OK;
    out->count = 0;
    *texts = (struct dun_buf){0};
    /* The list outlives the hub's buffers. It has room for each text and its decoded form, so none moves. */
    dun_buf_reserve(texts, 2 * (subs.len + channels.len) + DUN_CHANNEL_MAX);
    dun_buf_slice(texts, subs);
    dun_buf_slice(texts, channels);
    struct named_iter it = begin_named(dun_slice(texts->data, subs.len),
                                       dun_slice(texts->data + subs.len, channels.len));
    for (struct login_channel entry; e == DUN_OK && next_named(&it, texts, &entry);)
        e = login_add_channel(out, entry);
    return e != DUN_OK ? e : add_personal(out, h->options->personal_namespace, claims->sub);
}

/* A subscription token grants its channel. A connection token grants the channels that it names, on
 * its terms, and else those that its user may have. */
static dun_err decide_stream_channel(const struct session *s, const struct jwt_claims *c,
                                     struct dun_slice channel, bool resumes,
                                     struct access_grant *out)
{
    bool by_token = c->channel.len > 0, named = false;
    struct access_request q = {.right = RIGHTS_SUBSCRIBE,
                               .basis = by_token ? ACCESS_BY_TOKEN : ACCESS_BY_NAMESPACE,
                               .channel = channel,
                               .session = s,
                               .user = c->sub,
                               .acl = by_token ? dun_slice("", 0) : c->acl,
                               .terms = by_token ? c : NULL,
                               .stream = true,
                               .resumes = resumes};
    struct named_iter it = begin_named(c->subs, c->channels);
    struct login_channel entry;
    struct dun_buf scratch = {0};
    while (!by_token && !named && next_named(&it, &scratch, &entry))
        named = dun_slice_eq(entry.channel, channel);
    dun_err e = named ? access_decide_granted(s->hub, q, entry.terms, &scratch, out)
                      : access_decide(s->hub, &q, out);
    dun_buf_deinit(&scratch); /* the grant of a stream borrows nothing */
    return e;
}

/* ---- who the client is ---- */

static bool is_stream(const struct login_request *q)
{
    return q->channel_count > 0;
}

static enum login_result check_token(struct session *s, const struct login_request *q,
                                     struct jwt_claims *claims)
{
    dun_err e = token_verify(s, q->token, is_stream(q) ? JWT_EITHER : JWT_CONNECTION, claims);
    if (e == DUN_E_UNREADY) return LOGIN_TOKEN_UNREADY;
    if (e != DUN_OK) return e == DUN_E_EXPIRED ? LOGIN_TOKEN_EXPIRED : LOGIN_TOKEN_INVALID;
    bool anonymous = claims->sub.len == 0 && claims->channel.len == 0;
    return anonymous && s->hub->options->no_anonymous_tokens ? LOGIN_TOKEN_ANONYMOUS
                                                             : LOGIN_GRANTED;
}

static enum login_result authenticate(struct session *s, const struct login_request *q,
                                      struct jwt_claims *claims)
{
    const struct hub_options *o = s->hub->options;
    if (q->known != NULL) {
        *claims = *q->known;
        return LOGIN_GRANTED;
    }
    if (q->token.len > 0) return check_token(s, q, claims);
    if (o->backend.urls[BACKEND_CONNECT] != NULL) {
        /* A stream cannot ask the backend, which might refuse an anonymous client. */
        if (is_stream(q)) return o->insecure ? LOGIN_GRANTED : LOGIN_NO_CREDENTIALS;
        if (q->verdict == NULL) return LOGIN_WAIT;
        if (q->verdict->kind == VERDICT_RESULT) {
            *claims = q->verdict->grant;
            return LOGIN_GRANTED;
        }
        if (q->verdict->kind != VERDICT_EMPTY) return LOGIN_BACKEND_REFUSED;
    }
    return o->insecure || o->anonymous_without_token ? LOGIN_GRANTED : LOGIN_NO_CREDENTIALS;
}

/* ---- limits ---- */

/* Workers that ask at the same moment may each take the peer's last slot. */
static enum login_result check_room(struct hub *h)
{
    bool full = h->clients.count >= h->clients.max ||
                (h->clients.peer_count != NULL &&
                 atomic_load(h->clients.peer_count) >= h->clients.peer_max);
    if (full) h->clients.refused++;
    return full ? LOGIN_PEER_FULL : LOGIN_GRANTED;
}

enum login_result login_check_peer(struct hub *h)
{
    bool ready = !h->mode.stopping && !h->mode.refusing && (h->mode.serving || h->mode.feeds_only);
    return ready ? check_room(h) : LOGIN_PEER_UNREADY;
}

static enum login_result admit_user(struct session *s, struct dun_slice user)
{
    struct hub *h = s->hub;
    DUN_ASSERT(s->user_share == NULL);
    if (user.len == 0 || h->ops.user_take == NULL) return LOGIN_GRANTED;
    dun_err e = h->ops.user_take(h->ops.ctx, user, &s->user_share);
    if (e == DUN_OK) return LOGIN_GRANTED;
    counter_add(&h->counters, e == DUN_E_FULL ? COUNTER_USER_FULL : COUNTER_USER_HASTY, 1);
    return e == DUN_E_FULL ? LOGIN_USER_FULL : LOGIN_USER_RATE;
}

enum login_result login_decide(struct session *s, const struct login_request *q,
                               struct login_grant *out)
{
    *out = (struct login_grant){0};
    enum login_result r = authenticate(s, q, &out->claims);
    if (r != LOGIN_GRANTED) return r;
    mistakes_check_claims(s->hub, &out->claims);
    s->signer = out->claims.signer;
    s->issued_s = access_issued_s(s->hub, &out->claims);
    if (access_connection(s->hub, ACCESS_LOGIN, &out->claims, &out->expires_s) != DUN_OK)
        return LOGIN_TERMS_ENDED;
    for (uint32_t i = 0; i < q->channel_count; i++) {
        out->channel_error =
            decide_stream_channel(s, &out->claims, q->channels[i], q->resumes, &q->grants[i]);
        if (out->channel_error == DUN_OK) continue;
        out->refused_channel = q->channels[i];
        return LOGIN_CHANNEL_REFUSED;
    }
    /* Any other client has found the peer ready at its handshake, and the hub closes it if that ends. */
    r = is_stream(q) ? login_check_peer(s->hub) : check_room(s->hub);
    return r == LOGIN_GRANTED ? admit_user(s, out->claims.sub) : r;
}
