/* transport/protocol/events/events_request.c: see the header. Each step returns false if it has refused
 * the request. */
#include "transport/protocol/events/events_request.h"

#include "store/pattern.h"
#include "transport/codec/json.h"
#include "transport/protocol/events/events.h"
#include "transport/protocol/explain.h"
#include "transport/protocol/http.h"
#include "transport/protocol/ping.h"
#include "transport/protocol/resume.h"

#include <stdio.h>

enum { WAIT_S_DEFAULT = 25, WAIT_S_MAX = 30 /* deploy/nginx.conf waits for 35 */ };

/* @user and @channel are for the log, and @text is one line. */
static bool refuse_for(struct session *s, struct dun_slice user, struct dun_slice channel,
                       int status, const char *text)
{
    hub_log_refusal(s, &(struct hub_refusal){.request = "events",
                                             .code = (unsigned)status,
                                             .user = user,
                                             .channel = channel,
                                             .why = dun_slice(text, strcspn(text, "\n"))});
    proto_http_text(s, status, text,
                    status == 401 ? "WWW-Authenticate: Bearer realm=\"dunlin\"\r\n" : NULL);
    return false;
}

static bool refuse(struct session *s, int status, const char *text)
{
    return refuse_for(s, dun_slice("", 0), dun_slice("", 0), status, text);
}

/* ---- channels ---- */

/* Then another peer keeps a history of @channel, and this one can at least report gaps. */
static bool has_position(struct dun_slice id, struct dun_slice channel)
{
    struct sub_resume r = {0};
    uint64_t epoch;
    resume_find(id, channel, &r);
    return r.recover && sub_epoch_parse(r.epoch, &epoch);
}

/* Then another peer has taken @channel for a pattern, and has given its client an id of that form. */
static bool has_pattern_position(const struct hub_namespace *ns, struct dun_slice id,
                                 struct dun_slice channel)
{
    struct sub_resume r = {0};
    resume_find(id, channel, &r);
    return sub_resumes_pattern(ns, channel, &r);
}

static bool refuse_unknown_channel(struct session *s, struct dun_slice channel)
{
    char why[EXPLAIN_SIZE], text[EXPLAIN_SIZE + 32];
    (void)snprintf(text, sizeof text, "unknown channel: %s\n",
                   explain_unknown_channel(s->hub, channel, why));
    return refuse_for(s, dun_slice("", 0), channel, 404, text);
}

static bool add_channel(struct session *s, struct dun_slice channel, struct events_wanted *w)
{
    if (!access_name_ok(channel))
        return refuse(s, 400, "the channel's name must have 1 to 255 bytes\n");
    const struct hub_namespace *ns = hub_ns(s->hub, channel);
    if (ns == NULL) return refuse_unknown_channel(s, channel);
    for (uint32_t i = 0; i < w->count; i++)
        if (dun_slice_eq(w->channels[i], channel)) return true;
    bool resumes_pattern = has_pattern_position(ns, w->id, channel);
    if (w->form == EVENTS_ONE && (resumes_pattern || hub_is_pattern(ns, channel)))
        w->form = EVENTS_MANY; /* to name each channel */
    if (w->form == EVENTS_POLL && !hub_log_has_history(s->hub, ns, channel) && !resumes_pattern &&
        !has_position(w->id, channel))
        return refuse(s, 400,
                      "this channel has no history, so messages would be lost between two polls; "
                      "use /events\n");
    if (w->count == EVENTS_CHANNELS_MAX) return refuse(s, 400, "more than 32 channels\n");
    if (w->count == hub_channel_limit(s->hub->options))
        return refuse(s, 400, "more channels than client.channel_limit\n");
    w->channels[w->count++] = channel;
    return true;
}

static bool read_path(struct session *s, struct dun_slice rest, struct dun_buf *scratch,
                      struct events_wanted *w)
{
    struct dun_slice segment, channel;
    if (!http_next_segment(&rest, &segment) || rest.len > 0 ||
        http_decode_segment(segment, scratch, &channel) != DUN_OK)
        return refuse(s, 404, "use /events/{channel}, percent-encoded\n");
    return add_channel(s, channel, w);
}

/* In a query, '+' stands for a space. Returns true if it has made a whole level of @channel, where the
 * client probably means the wildcard. @parameter is "channel=..." as the client wrote it. */
static bool has_lost_wildcard(struct dun_slice parameter, struct dun_slice channel)
{
    struct pattern_levels levels = pattern_levels_of(channel);
    struct dun_buf scratch = {0};
    struct dun_slice written, level;
    bool lost = false;
    if (memchr(channel.data, ' ', channel.len) == NULL) return false;
    (void)dun_slice_take(&parameter, '=');
    if (http_decode_segment(parameter, &scratch, &written) == DUN_OK)
        while (!lost && pattern_next_level(&levels, &level))
            lost = pattern_level_is(level, ' ') && written.data[level.data - channel.data] == '+';
    dun_buf_deinit(&scratch);
    return lost;
}

static bool read_query(struct session *s, struct dun_slice query, struct dun_buf *scratch,
                       struct events_wanted *w)
{
    size_t id_size = 0;
    while (query.len > 0) {
        struct dun_slice parameter = dun_slice_take(&query, '&'), channel;
        dun_err e = http_query(parameter, "channel", scratch, &channel);
        if (e == DUN_E_UNKNOWN) continue;
        if (e != DUN_OK) return refuse(s, 400, "a channel is not percent-encoded UTF-8\n");
        if (access_name_ok(channel) && has_lost_wildcard(parameter, channel)) {
            const struct hub_namespace *ns = hub_ns(s->hub, channel);
            if (ns != NULL && ns->allow_wildcards)
                return refuse(s, 400,
                              "in a query, write the wildcard + as %2B, and a space as %20\n");
            mistakes_check_spaces(s->hub, channel);
        }
        if (!add_channel(s, channel, w)) return false;
        /* A client that has encoded the name's last character would have encoded a '#' too. */
        if (query.len == 0 && parameter.data[parameter.len - 1] == channel.data[channel.len - 1])
            mistakes_check_url_end(s->hub, channel);
    }
    for (uint32_t i = 0; i < w->count; i++)
        id_size += resume_size(w->channels[i]);
    if (id_size > RESUME_MAX)
        return refuse(s, 400,
                      "the names of these channels are too long for one id; ask for fewer\n");
    return w->count > 0 ||
           refuse(s, 404, "name the channels: /events/A, or /events?channel=A&channel=B\n");
}

static bool read_wait(struct session *s, struct dun_slice query, struct dun_buf *scratch,
                      struct events_wanted *w)
{
    struct dun_slice text;
    dun_err e = http_query(query, "timeout", scratch, &text);
    w->wait_s = WAIT_S_DEFAULT;
    if (e == DUN_E_UNKNOWN) return true;
    if (e == DUN_OK) e = json_check_type(text, JSON_NUMBER);
    if (e == DUN_OK) e = json_get_u32(json_trim(text), &w->wait_s);
    if (e == DUN_OK && w->wait_s >= 1 && w->wait_s <= WAIT_S_MAX) return true;
    return refuse(s, 400, "timeout must be 1 to 30 seconds\n");
}

/* ---- rights ---- */

static struct dun_slice token_of(const struct http_request *req, struct dun_buf *scratch)
{
    struct dun_slice v;
    if (http_find(&req->headers, "Authorization", &v) && v.len > 7 &&
        http_same(dun_slice(v.data, 7), "Bearer "))
        return dun_slice(v.data + 7, v.len - 7);
    return http_query(req->query, "token", scratch, &v) == DUN_OK ? v : dun_slice("", 0);
}

static bool refuse_channel(struct session *s, const struct http_request *req,
                           const struct login_grant *login)
{
    char text[EXPLAIN_SIZE];
    struct dun_slice user = login->claims.sub, channel = login->refused_channel;
    dun_err e = login->channel_error;
    const char *why = explain_pattern_refusal(s->hub, channel, RIGHTS_SUBSCRIBE, e);
    if (why == NULL) return refuse_for(s, user, channel, 403, "permission denied\n");
    (void)snprintf(text, sizeof text, "%s%s\n", e == DUN_E_DENIED ? "permission denied: " : "",
                   why);
    if (e != DUN_E_OVERLOADED)
        return refuse_for(s, user, channel, e == DUN_E_DENIED ? 403 : 400, text);
    proto_http_later(s, req, text);
    return false;
}

static bool log_in(struct session *s, const struct http_request *req, struct dun_buf *scratch,
                   struct events_wanted *w)
{
    const struct login_request q = {.token = token_of(req, scratch),
                                    .channels = w->channels,
                                    .grants = w->grants,
                                    .channel_count = w->count,
                                    .resumes = w->id.len > 0};
    enum login_result r = login_decide(s, &q, &w->login);
    if (r == LOGIN_GRANTED) return true;
    if (r == LOGIN_PEER_UNREADY || r == LOGIN_PEER_FULL) {
        proto_http_no_room(s, req, r);
        return false;
    }
    if (r == LOGIN_USER_FULL || r == LOGIN_USER_RATE) {
        proto_http_later(s, req, "this user has too many connections, or connects too often\n");
        return false;
    }
    proto_http_last(s); /* each try takes long; see token.c */
    if (r == LOGIN_CHANNEL_REFUSED) return refuse_channel(s, req, &w->login);
    if (r != LOGIN_TOKEN_UNREADY)
        return refuse(s, 401, "a valid token is needed: ?token=... or Authorization: Bearer ...\n");
    proto_http_later(s, req, "this peer has no key for the token yet; try again\n");
    return false;
}

void events_request(struct session *s, const struct http_request *req, struct dun_slice rest,
                    bool poll)
{
    struct events_wanted w = {.form = poll ? EVENTS_POLL : rest.len > 0 ? EVENTS_ONE : EVENTS_MANY};
    struct dun_buf *scratch = session_buffer_empty(&s->hub->scratch);
    if (!dun_slice_is(req->method, "GET")) {
        proto_http_answer(s, 405, NULL, dun_slice("", 0), "Allow: GET\r\n");
        return;
    }
    dun_buf_reserve(scratch, 2 * req->target.len + 1); /* so that no decoded text moves */
    if (!proto_http_origin_ok(s, req)) return;
    w.id = resume_of_request(req, scratch);
    if (rest.len > 0 ? !read_path(s, rest, scratch, &w) : !read_query(s, req->query, scratch, &w))
        return;
    if (rest.len > 0 && req->query.len == 0) mistakes_check_url_end(s->hub, w.channels[0]);
    if (poll && !read_wait(s, req->query, scratch, &w)) return;
    if (!poll && !ping_read_plan(s, req, EVENTS_HEARTBEAT_S, &w.pings)) return;
    if (log_in(s, req, scratch, &w)) events_begin(s, &w);
}
