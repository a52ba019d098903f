/* transport/protocol/api/api_method.c: see the header.
 * Each method returns DUN_OK if it has answered or will, and else an error of api_decode_publish().
 */
#include "transport/protocol/api/api_method.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/sessions/command.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/payload.h"
#include "transport/hub/access/access.h"
#include "transport/hub/bus/relay.h"
#include "transport/hub/options.h"
#include "transport/hub/publish/broadcast.h"
#include "transport/hub/publish/pending.h"
#include "transport/hub/publish/publish.h"
#include "transport/presence/call_time.h"
#include "transport/presence/control.h"
#include "transport/protocol/api/api_call.h"
#include "transport/protocol/api/api_drain.h"
#include "transport/protocol/api/api_sessions.h"
#include "transport/protocol/api/api_values.h"
#include "transport/protocol/api/api_voters.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/explain.h"

#include <stdio.h>

static dun_err unless_failed(dun_err e, struct api_refusal *why)
{
    return e == DUN_OK ? DUN_OK : api_deny(why, cmd_error_of(e), dun_err_text(e));
}

/* For a request to the cluster that has no result. */
static void done(struct session *s, uint32_t tag, const struct node_reply *r)
{
    (void)tag;
    if (r->err == DUN_OK) {
        api_write_empty(api_call_body(s));
        api_call_answer(s, 200);
    } else {
        api_call_error(s, cmd_error_of(r->err), dun_err_text(r->err));
    }
}

/* ---- publish, broadcast ---- */

/* Says whether it may be published, as that decides how to go on. */
static void not_published(struct session *s, dun_err e, const char *why)
{
    char detail[EXPLAIN_SIZE + 32];
    if (e == DUN_E_UNREADY) {
        api_call_unready(s);
        return;
    }
    snprintf(detail, sizeof detail, "%s%s",
             e == DUN_E_TIMEOUT ? "" : "refused, not published: ", why);
    api_call_error(s, convert_error(e), detail);
}

static dun_err check_size(const struct hub_options *o, const struct api_publish *q,
                          struct api_refusal *why)
{
    size_t size = q->data.len - q->reads_as_json;
    if (size <= hub_max_message_size(o)) return DUN_OK;
    bool binary = payload_is_binary(q->data) && !q->reads_as_json;
    if (hub_max_message_size(o) != DUN_PAYLOAD_DEFAULT)
        return api_deny(why, CMD_ERR_BAD_REQUEST, "data is over store.max_message_size");
    return api_deny(why, CMD_ERR_BAD_REQUEST,
                    binary ? "b64data is over 65535 bytes, the limit for binary data"
                           : "data is over 65536 bytes; see store.max_message_size");
}

static void published(struct session *s, uint32_t tag, const struct node_reply *r)
{
    char epoch[SUB_EPOCH_MAX];
    (void)tag;
    if (r->err != DUN_OK) {
        not_published(s, r->err, explain_publish_error(r->err));
        return;
    }
    sub_epoch_text(r->epoch, epoch);
    api_write_publish(api_call_body(s), r->seq, dun_slice_str(epoch));
    api_call_answer(s, 200);
}

static dun_err publish(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_publish q;
    dun_err e = api_decode_publish(body, &s->hub->scratch, &q, why);
    if (e == DUN_OK) e = check_size(s->hub->options, &q, why);
    if (e != DUN_OK) return e;
    struct hub_publish p = convert_publish(s->hub, &q);
    api_call(s)->http.replied = published;
    e = publish_submit(s->hub, &(struct publish_request){.message = p, .session = s});
    char text[EXPLAIN_SIZE];
    if (e == DUN_E_UNKNOWN && hub_ns(s->hub, q.channel) == NULL)
        not_published(s, e, explain_unknown_channel(s->hub, q.channel, text));
    else if (e != DUN_OK)
        not_published(s, e, explain_publish_error(e));
    return DUN_OK;
}

/* Returns true if @r was the last result that the call waited for. */
static bool note_outcome(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct api_call *call = api_call(s);
    DUN_ASSERT(tag < call->count && call->outstanding > 0);
    struct api_outcome *o = &call->outcomes[tag];
    o->err = r->err;
    o->seq = r->seq;
    o->epoch = r->epoch;
    if (--call->outstanding > 0)
        proto_http_wait(s, &call->http); /* progress extends the deadline */
    return call->outstanding == 0;
}

static void published_beside(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct api_call *call = api_call(s);
    if (!note_outcome(s, tag, r)) return;
    for (const struct api_outcome *o = call->outcomes; o < call->outcomes + call->count; o++) {
        bool is_refused = o->err != DUN_OK && o->err != DUN_E_TIMEOUT;
        call->running = "publish";
        if (call->halt != NULL) call->halt->current = o->lane;
        if (call->halt != NULL && is_refused && api_call_halts(s, o->lane)) continue;
        published(s, 0, &(struct node_reply){.err = o->err, .seq = o->seq, .epoch = o->epoch});
    }
}

bool api_method_publish_beside(struct session *s, struct dun_slice body)
{
    struct api_call *call = api_call(s);
    struct hub *h = s->hub;
    struct api_publish q;
    struct api_refusal why;
    DUN_ASSERT(call->batch && !call->lines);
    h->scratch.len = 0;
    if (!h->mode.serving || (call->scopes & api_method_scope(dun_slice_str("publish"))) == 0 ||
        api_decode_publish(body, &h->scratch, &q, &why) != DUN_OK ||
        check_size(h->options, &q, &why) != DUN_OK)
        return false;
    if (call->running == NULL) {
        call->count = call->outstanding = 0;
        call->outcomes = dun_realloc(call->outcomes, DUN_API_BATCH_MAX * sizeof *call->outcomes);
    }
    struct hub_publish p = convert_publish(h, &q);
    struct api_lane *lane = call->halt != NULL ? api_halt_lane(call->halt, h, p.channel) : NULL;
    if (lane != NULL && !api_halt_chain(h, lane, &p)) return false;
    if (!broadcast_submit_one(s, call->count, &p)) return false;
    if (lane != NULL) api_halt_submitted(lane, &p);
    call->outcomes[call->count].lane = lane;
    call->count++;
    call->outstanding++;
    call->running = "publish";
    call->http.replied = published_beside;
    return true;
}

static void published_one(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct api_call *call = api_call(s);
    struct api_responses w;
    if (!note_outcome(s, tag, r)) return;
    struct dun_buf *b = api_call_body(s);
    api_responses_begin(b, &w);
    for (const struct api_outcome *o = call->outcomes; o < call->outcomes + call->count; o++) {
        char epoch[SUB_EPOCH_MAX];
        sub_epoch_text(o->epoch, epoch);
        if (o->err == DUN_OK) {
            api_responses_item(b, &w, o->seq, dun_slice_str(epoch));
        } else {
            api_responses_error(b, &w, convert_error(o->err), explain_publish_error(o->err));
        }
    }
    api_responses_end(b, &w);
    api_call_answer(s, 200);
}

static dun_err broadcast(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_call *call = api_call(s);
    struct api_broadcast q;
    dun_err e = api_decode_broadcast(body, &s->hub->scratch, &q, why);
    if (e == DUN_OK) e = check_size(s->hub->options, &q.publish, why);
    if (e != DUN_OK) return e;
    struct hub_publish p = convert_publish(s->hub, &q.publish);
    call->http.replied = published_one;
    call->count = call->outstanding = q.channel_count;
    call->outcomes = dun_realloc(call->outcomes, call->count * sizeof *call->outcomes);
    e = broadcast_begin(s, &p, q.channels, q.channel_count);
    if (e != DUN_OK) not_published(s, e, explain_publish_error(e));
    return DUN_OK;
}

/* ---- history ---- */

/* Libraries expect the whole history in one reply. It is written at once, while clients wait. */
enum { HISTORY_BYTES_MAX = 8 << 20 };

/* Returns false after it has replied with the error. */
static bool check_channel(struct session *s, struct dun_slice channel, enum rights_right right)
{
    struct access_request q = {.right = right, .basis = ACCESS_BY_SERVER, .channel = channel};
    struct access_grant grant;
    char text[EXPLAIN_SIZE];
    dun_err e = access_decide(s->hub, &q, &grant);
    const char *detail = explain_pattern_refusal(s->hub, channel, right, e);
    if (e == DUN_E_UNKNOWN) detail = explain_unknown_channel(s->hub, channel, text);
    if (e == DUN_E_CONFIG && detail == NULL)
        detail = explain_missing_feature(s->hub, channel, right, text);
    if (e != DUN_OK) api_call_error(s, convert_error(e), detail);
    return e == DUN_OK;
}

static void history_done(struct session *s, uint32_t id, dun_err e, const struct history *got)
{
    (void)id;
    if (e == DUN_E_STALE) {
        api_call_unavailable(s, "refused: this peer could not confirm that its history is current; "
                                "try again, or ask another one");
    } else if (e == DUN_E_IO) {
        api_call_unavailable(
            s,
            "refused: this channel's topic has not been read yet as far as needed, or cannot be; "
            "try again, which searches further, or ask another peer");
    } else if (e != DUN_OK && cmd_error_of(e) == CMD_ERR_INTERNAL) {
        api_call_unready(s);
    } else if (e != DUN_OK) {
        api_call_error(s, cmd_error_of(e), explain_history_error(e));
    } else {
        char epoch[SUB_EPOCH_MAX];
        struct cmd_publication *pubs = convert_publications(s->hub, got->msgs, got->count);
        struct cmd_history_result r = convert_history_result(got, pubs, epoch);
        api_write_history(api_call_body(s), &r);
        dun_free(pubs);
        api_call_answer(s, 200);
    }
    session_resume(s);
}

static dun_err history(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct cmd_history q;
    dun_err e = api_decode_history(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK || !check_channel(s, q.channel, RIGHTS_HISTORY)) return e;
    struct history_query query = convert_history(&q);
    query.barrier_min = api_call(s)->barrier_min;
    /* The replies of a batch share 4 MiB. */
    if (!api_call(s)->batch || api_call(s)->lines) query.bytes_max = HISTORY_BYTES_MAX;
    history_ask(s, 0, &query, DUN_HISTORY_SIZE_MAX, history_done);
    return DUN_OK;
}

static dun_err history_remove(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct cmd_channel q;
    dun_err e = api_decode_channel(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK || !check_channel(s, q.channel, RIGHTS_HISTORY)) return e;
    if (hub_ns(s->hub, q.channel)->source != HUB_SOURCE_CLUSTER)
        return api_deny(why, CMD_ERR_NOT_AVAILABLE, "the history of this channel is in Kafka");
    api_call(s)->http.replied = done;
    return unless_failed(pending_remove(s, 0, q.channel), why);
}

/* ---- questions to all peers ---- */

static void gathered(struct session *s, uint32_t id, enum query_kind kind, dun_err e,
                     struct dun_blob *result)
{
    (void)id;
    if (e != DUN_OK) {
        api_call_error(s, cmd_error_of(e),
                       kind == QUERY_PRESENCE ? "the list is over 4 MiB; presence_stats only counts"
                                              : "the list is over 4 MiB; ask for less");
    } else {
        struct json_obj reply = json_obj_begin(api_call_body(s));
        json_obj_key(&reply, "result");
        dun_buf_slice(reply.b, dun_blob_slice(result)); /* it includes the reply's closing brace */
        api_call_answer(s, 200);
    }
    session_resume(s);
}

static dun_err ask(struct session *s, enum query_kind kind, struct dun_slice subject,
                   struct api_refusal *why)
{
    return unless_failed(query_ask(s, 0, kind, subject, convert_query_json, gathered), why);
}

static dun_err ask_channel(struct session *s, enum query_kind kind, struct dun_slice body,
                           struct api_refusal *why)
{
    struct cmd_channel q;
    dun_err e = api_decode_channel(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK || !check_channel(s, q.channel, RIGHTS_PRESENCE)) return e;
    return ask(s, kind, q.channel, why);
}

static dun_err presence(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return ask_channel(s, QUERY_PRESENCE, body, why);
}

static dun_err presence_stats(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return ask_channel(s, QUERY_STATS, body, why);
}

static dun_err info(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    dun_err e = api_decode_empty(body, why);
    return e == DUN_OK ? ask(s, QUERY_INFO, dun_slice("", 0), why) : e;
}

static dun_err channels(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_search q;
    dun_err e = api_decode_search(body, &s->hub->scratch, &q, why);
    return e == DUN_OK ? ask(s, QUERY_CHANNELS, q.pattern, why) : e;
}

static dun_err connections(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_search q;
    struct dun_buf subject = {0};
    dun_err e = api_decode_search(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK) return e;
    if (q.client_id.len > SESSION_CLIENT_MAX)
        return api_deny(why, CMD_ERR_BAD_REQUEST, "client_id is longer than 1024 bytes");
    bool by_device = q.client_id.len > 0;
    if (by_device) {
        dun_buf_slice(&subject, q.client_id);
        dun_buf_byte(&subject, 0);
    }
    query_write_connections(&subject, q.channel, q.user);
    e = ask(s, by_device ? QUERY_DEVICE : QUERY_CONNECTIONS, dun_buf_view(&subject), why);
    dun_buf_deinit(&subject);
    return e;
}

/* ---- orders ---- */

/* All peers have to do it, so all are asked, and the answer says how many clients it concerned. */
static dun_err give(struct session *s, enum control_kind kind, const struct api_order *q,
                    struct dun_slice body, struct api_refusal *why)
{
    struct control o = {.kind = kind,
                        .user = q->user,
                        .client = q->client,
                        .keep = q->whitelist,
                        .channel = q->channel,
                        .code = q->code,
                        .reason = q->reason,
                        .terms = q->terms};
    struct dun_buf text = {0}, terms = {0};
    struct call_time called;
    uint8_t key[RELAY_KEY_BYTES];
    dun_err dated = call_time_read(body, &called);
    if (dated == DUN_E_MALFORMED) {
        (void)api_deny(why, CMD_ERR_BAD_REQUEST,
                       "called must be {\"at_ms\": integer, \"ago_ms\": integer}");
        return DUN_E_MALFORMED;
    }
    if (q->session.len > 0) {
        if (!relay_read_key(q->session, key))
            return api_deny(
                why, CMD_ERR_BAD_REQUEST,
                "session is not 32 hexadecimal digits; take it from the connect result");
        o.session = dun_slice(key, sizeof key);
    }
    if (dated == DUN_OK && kind == CONTROL_DISCONNECT) { /* The others' terms are their body. */
        call_time_write(&terms, &called);
        o.terms = dun_buf_view(&terms);
    }
    control_write(&o, dun_prng_next(&s->hub->prng), &text);
    dun_buf_deinit(&terms);
    DUN_ASSERT(text.len <= CONTROL_MAX);
    dun_err e = ask(s, QUERY_CONTROL, dun_buf_view(&text), why);
    dun_buf_deinit(&text);
    return e;
}

static dun_err disconnect(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_order q;
    dun_err e = api_decode_disconnect(body, &s->hub->scratch, &q, why);
    return e == DUN_OK ? give(s, CONTROL_DISCONNECT, &q, body, why) : e;
}

static dun_err refresh(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_order q;
    dun_err e = api_decode_refresh(body, &s->hub->scratch, &q, why);
    return e == DUN_OK ? give(s, q.expired ? CONTROL_DISCONNECT : CONTROL_REFRESH, &q, body, why)
                       : e;
}

static dun_err check_terms(const struct hub *h, struct dun_slice terms, struct api_refusal *why)
{
    struct dun_buf scratch = {0};
    struct jwt_claims claims;
    bool ended =
        jwt_read_claims(terms, &scratch, &claims) == DUN_OK && access_has_ended(h, &claims);
    dun_buf_deinit(&scratch);
    return ended ? api_deny(why, CMD_ERR_EXPIRED, "expire_at has passed; it is in Unix seconds")
                 : DUN_OK;
}

static dun_err subscribe(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_order q;
    dun_err e = api_decode_subscribe(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK || !check_channel(s, q.channel, RIGHTS_SUBSCRIBE)) return e;
    e = check_terms(s->hub, q.terms, why);
    return e == DUN_OK ? give(s, CONTROL_SUBSCRIBE, &q, body, why) : e;
}

static dun_err unsubscribe(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct api_order q;
    dun_err e = api_decode_subscribe(body, &s->hub->scratch, &q, why);
    return e == DUN_OK ? give(s, CONTROL_UNSUBSCRIBE, &q, body, why) : e;
}

/* ---- rpc ---- */

static const char *called(void *owner, enum backend_kind kind, dun_err e, struct dun_slice body)
{
    struct session *s = owner;
    struct dun_buf scratch = {0}, *b = api_call_body(s);
    struct verdict v;
    const char *wrong = convert_verdict(kind, e, body, &scratch, &v);
    bool good = v.kind == VERDICT_RESULT, bare = !good && api_call(s)->transport;
    struct json_obj reply = json_obj_begin(b);
    struct json_obj o = bare ? reply : json_obj_object(&reply, good ? "result" : "error");
    cmd_json_write_payload(&o, v.payload);
    json_obj_u64(&o, "code", v.code);
    json_obj_text(&o, "message", dun_slice_str(v.text));
    json_obj_end(&o);
    if (!bare) json_obj_end(&reply);
    dun_buf_deinit(&scratch);
    api_call_answer(s, !bare ? 200 : v.code == CMD_ERR_OUTCOME_UNKNOWN ? 504 : 500);
    session_resume(s);
    return wrong;
}

static dun_err rpc(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    struct cmd_rpc q;
    dun_err e = api_decode_rpc(body, &s->hub->scratch, &q, why);
    if (e != DUN_OK) return e;
    if (s->hub->options->backend.urls[BACKEND_RPC] == NULL)
        return api_deny(why, CMD_ERR_METHOD_NOT_FOUND,
                        "calls go to backend.rpc_url, which is not set");
    struct json_obj o = json_obj_begin(api_call_body(s));
    json_obj_text(&o, "transport", dun_slice_str("api"));
    json_obj_text(&o, "method", q.method);
    json_obj_raw(&o, "data", q.data);
    json_obj_end(&o);
    e = backend_ask(s->hub, &session_extra(s)->asking, BACKEND_RPC, dun_slice("", 0),
                    dun_buf_view(o.b), called, s);
    return unless_failed(e, why);
}

/* ---- voters ---- */

/* ---- all ---- */

static const struct method {
    const char *name;
    dun_err (*run)(struct session *s, struct dun_slice body, struct api_refusal *why);
    enum { WRITES, READS, ALWAYS /* also at a peer that is not ready */ } kind;
} methods[] = {
    {"publish", publish, WRITES},
    {"broadcast", broadcast, WRITES},
    {"history_remove", history_remove, WRITES},
    {"history", history, READS},
    {"presence", presence, READS},
    {"presence_stats", presence_stats, READS},
    {"info", info, READS},
    {"channels", channels, READS},
    {"connections", connections, READS},
    {"disconnect", disconnect, READS},
    {"refresh", refresh, READS},
    {"subscribe", subscribe, READS},
    {"unsubscribe", unsubscribe, READS},
    {"rpc", rpc, ALWAYS},
    {"voters_forget", api_voters_forget, ALWAYS},
    {"voters_change", api_voters_change, ALWAYS},
    {"cluster_init", api_cluster_init, ALWAYS},
    {"cluster_upgrade", api_cluster_upgrade, ALWAYS},
    {"drain", api_drain, ALWAYS},
    {"move_clients", api_move_clients, ALWAYS},
    {"values", api_values, READS},
    {"values_remove", api_values_remove, WRITES},
    {"sessions", api_sessions, READS},
    {"sessions_remove", api_sessions_remove, WRITES},
    {"sessions_prune", api_sessions_prune, WRITES},
    {"sessions_usage", api_sessions_usage, READS},
};

static const struct method *find(struct dun_slice name)
{
    for (size_t i = 0; i < DUN_COUNT(methods); i++)
        if (dun_slice_is(name, methods[i].name)) return &methods[i];
    return NULL;
}

uint32_t api_method_scope(struct dun_slice name)
{
    const struct method *m = find(name);
    return m == NULL ? 0 : 1u << (m - methods);
}

static bool is_available(const struct hub *h, const struct method *m)
{
    /* The hub refuses these for the channels that need a majority. */
    if (h->mode.feeds_only && (m->run == publish || m->run == broadcast || m->run == history))
        return true;
    if (m->kind == WRITES) return h->mode.serving;
    return m->kind != READS || (!h->mode.stale && h->ops.readable(h->ops.ctx));
}

void api_method_run(struct session *s, struct dun_slice name, struct dun_slice body)
{
    const struct method *m = find(name);
    struct hub *h = s->hub;
    struct api_refusal why = {0};
    if (m == NULL) {
        api_call_error(s, CMD_ERR_METHOD_NOT_FOUND, "no method has this name");
    } else if ((api_call(s)->scopes & api_method_scope(name)) == 0) {
        /* `dunlin status` tries this method with any key, which must not look like an attack. */
        if (m->run != api_sessions_usage) session_bad_secret(s, COUNTER_BAD_KEYS);
        api_call_error(s, CMD_ERR_PERMISSION_DENIED,
                       "api.scopes does not list this method for this key");
    } else if (!is_available(h, m)) {
        api_call_unready(s);
    } else {
        api_call(s)->running = m->name;
        h->scratch.len = 0;
        dun_err e = m->run(s, body, &why);
        if (e != DUN_OK) api_call_refuse(s, e, &why);
    }
}
