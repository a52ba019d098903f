/* transport/protocol/api/api_drain.c: see the header.
 * BUS_DRAIN_ASK has a random id, whether the method is move_clients, and the body of the call.
 * BUS_DRAIN_REPLY has that id, and either a refusal or the body of the response. */
#include "transport/protocol/api/api_drain.h"

#include "base/name.h"
#include "transport/codec/utf8.h"
#include "transport/health/clients.h"
#include "transport/hub/bus/request.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/status.h"

#include <stdio.h>

enum { REPLY_MS = 2000, BODY_MAX = 1024, DETAIL_MAX = 255 };

struct request {
    bool moves; /* the method is move_clients */
    char peer[DUN_NAME_MAX + 1];
    uint32_t rate, count;
    bool has_count, undo, force, dry_run;
};

/* ---- reading a call; each function returns what is wrong, or NULL ---- */

static const char *read_flag(struct dun_slice value, bool *out)
{
    return json_get_bool(value, out) == DUN_OK ? NULL : "undo, force and dry_run are true or false";
}

static bool read_number(struct dun_slice value, uint32_t min, uint32_t max, uint32_t *out)
{
    uint64_t n;
    if (json_get_u64(value, &n) != DUN_OK || n < min || n > max) return false;
    *out = (uint32_t)n;
    return true;
}

static const char *read_peer(struct dun_slice value, struct dun_buf *scratch, struct request *q)
{
    struct dun_slice name;
    bool ok = json_get_string(value, scratch, &name) == DUN_OK && dun_name_copy(name, q->peer);
    return ok ? NULL : "peer is not the name of a peer";
}

/* An unknown member is refused: a misspelt `peer` or `dry_run` must not drain this peer. */
static const char *read_member(const struct json_member *m, struct dun_buf *scratch,
                               struct request *q)
{
    if (m->type == JSON_NULL) return NULL;
    if (json_key_is(m->key, "peer")) return read_peer(m->value, scratch, q);
    if (json_key_is(m->key, "dry_run")) return read_flag(m->value, &q->dry_run);
    if (json_key_is(m->key, "rate"))
        return read_number(m->value, 1, DRAIN_RATE_MAX, &q->rate)
                   ? NULL
                   : "rate is the number of clients a second, from 1 to 1000000";
    if (q->moves && json_key_is(m->key, "count")) {
        q->has_count = read_number(m->value, 0, UINT32_MAX, &q->count);
        return q->has_count ? NULL : "count is a number of clients";
    }
    if (q->moves) return "the members are peer, count, rate and dry_run";
    if (json_key_is(m->key, "undo")) return read_flag(m->value, &q->undo);
    if (json_key_is(m->key, "force")) return read_flag(m->value, &q->force);
    return "the members are peer, rate, undo, force and dry_run";
}

/* @body is a valid JSON object. */
static const char *read_request(struct dun_slice body, struct request *q)
{
    struct json_iter it;
    struct dun_buf scratch = {0};
    const char *wrong = NULL;
    if (body.len > BODY_MAX) return "the body is over 1024 bytes";
    if (body.len > 0 && json_object(body, &it) == DUN_OK)
        for (struct json_member m; wrong == NULL && json_next_member(&it, &m);)
            wrong = read_member(&m, &scratch, q);
    dun_buf_deinit(&scratch);
    if (wrong != NULL) return wrong;
    /* A library that sends an empty object must not drain whichever peer a balancer has picked. */
    if (q->peer[0] == '\0') return "peer is missing; \"@\" is the peer that gets the call";
    if (q->moves && !q->has_count) return "count is missing";
    return q->undo && (q->rate != 0 || q->force) ? "undo takes neither rate nor force" : NULL;
}

/* ---- at the peer that is named ---- */

struct alternative {
    char name[DUN_NAME_MAX + 1]; /* of a peer that takes clients; "": none was looked for */
    bool is_doubtful;            /* only voters do, and they have under a tenth of the clients */
};

/* Returns a refusal, or NULL after it has filled in @out. */
static const char *find_alternative(const struct hub *h, const struct hub_status *st,
                                    struct alternative *out)
{
    struct clients_facts all = {.at_edges = st->counters[COUNTER_CLIENTS]};
    struct dun_buf text = {0};
    bool any = false, is_certain = false;
    for (const struct hub_member *m = st->members;
         m < st->members + st->member_count && !is_certain; m++) {
        if (!hub_member_takes_clients(m) || strcmp(m->name, h->options->name) == 0) continue;
        any = true;
        is_certain = !st->node.edge.cached || m->edge;
        if (!is_certain) {
            struct peer_report r;
            status_read_report(h, m->name, &text, &r);
            struct clients_facts voter = {.edge_required = r.edge_required,
                                          .candidates = r.voters_wanted > 0,
                                          .at_voters = r.clients};
            if ((clients_evidence(voter) & CLIENTS_FOR_DRAIN) == 0) continue;
            all.at_voters += voter.at_voters;
            all.candidates |= voter.candidates;
        }
        if (out->name[0] == '\0') memcpy(out->name, m->name, sizeof out->name);
    }
    dun_buf_deinit(&text);
    out->is_doubtful = !is_certain && clients_evidence(all) == CLIENTS_SOME;
    if (out->name[0] != '\0') return NULL;
    return any ? "last_edge: no other edge takes clients; start one, or use --force if clients "
                 "also connect to voters"
               : "last_peer: no other peer takes clients; start one, or use --force";
}

static const char *check_request(const struct hub *h, const struct hub_status *st,
                                 const struct request *q, struct alternative *alternative)
{
    if (st->drain.mode == DRAIN_FOR_STOP || strcmp(st->node.code, "draining") == 0)
        return "stopping: this peer is stopping, and moves its clients by itself";
    if (st->drain.drained)
        return q->moves && q->count > 0 ? "drained: this peer moves all its clients already" : NULL;
    return q->moves || q->undo || q->force ? NULL : find_alternative(h, st, alternative);
}

static struct drain_order order_of(const struct request *q, const struct hub_status *st)
{
    uint64_t clients = st->counters[COUNTER_CLIENTS];
    uint32_t usual = st->drain.drained ? st->drain.rate : DRAIN_RATE_DEFAULT;
    struct drain_order order = {.type = q->undo ? DRAIN_ORDER_UNDO : DRAIN_ORDER_BEGIN,
                                .rate = q->rate != 0 ? q->rate : usual,
                                .count = q->count < clients ? q->count : (uint32_t)clients};
    if (q->moves) order.type = DRAIN_ORDER_MOVE;
    return order;
}

static void write_result(const struct hub *h, const struct hub_status *st,
                         const struct alternative *alternative, struct dun_buf *b)
{
    uint64_t clients = st->counters[COUNTER_CLIENTS];
    const char *state = st->drain.all_refuse && clients == 0 ? "drained" : "draining";
    struct json_obj reply = json_obj_begin(b);
    struct json_obj o = json_obj_object(&reply, "result");
    json_obj_str(&o, "peer", h->options->name);
    json_obj_str(&o, "state", st->drain.drained ? state : "serving");
    json_obj_u64_always(&o, "clients", clients);
    json_obj_u64_always(&o, "moved", st->drain.moved);
    json_obj_u64_always(&o, "left", st->drain.drained ? clients : st->drain.left);
    json_obj_u64_always(&o, "rate", st->drain.rate);
    json_obj_u64_always(&o, "admits_s",
                        (drain_admits_ms(DRAIN_BY_ORDER, st->drain.time_ms) + 999) / 1000);
    json_obj_str(&o, "alternative", alternative->name);
    if (alternative->is_doubtful)
        json_obj_str(&o, "warning",
                     "no other edge takes clients, and the voters have less than a tenth of them; "
                     "check that "
                     "your balancer or DNS sends clients to the voters");
    json_obj_end(&o);
    json_obj_end(&reply);
}

/* Returns a refusal, or NULL after it has appended the response to @out. */
static const char *carry_out(struct hub *h, const struct request *q, struct dun_buf *out)
{
    struct hub_status st;
    if (h->ops.drain == NULL) return "this peer cannot move clients";
    h->ops.status(h->ops.ctx, &st);
    struct alternative alternative = {0};
    const char *refusal = check_request(h, &st, q, &alternative);
    if (refusal != NULL) return refusal;
    if (!q->dry_run) {
        struct drain_order order = order_of(q, &st);
        h->ops.drain(h->ops.ctx, &order);
        h->ops.status(h->ops.ctx, &st);
        alternative.name[0] = '\0'; /* only a dry run names it */
    }
    write_result(h, &st, &alternative, out);
    return NULL;
}

static void on_ask(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    uint64_t id = mp_read_uint(r);
    struct request q = {.moves = mp_read_bool(r)};
    struct dun_slice body = mp_read_bytes(r, BODY_MAX);
    if (!mp_at_end(r) || json_check_type(body, JSON_OBJECT) != DUN_OK) return;
    struct dun_buf response = {0};
    struct dun_buf b = {0};
    const char *refusal = read_request(body, &q);
    if (refusal == NULL) refusal = carry_out(h, &q, &response);
    bus_begin(&b, BUS_DRAIN_REPLY);
    mp_write_uint(&b, id);
    mp_write_bytes(&b, dun_slice_str(refusal == NULL ? "" : refusal));
    mp_write_bytes(&b, dun_buf_view(&response));
    bus_cast(h, from_peer, &b);
    dun_buf_deinit(&response);
    dun_buf_deinit(&b);
}

/* ---- at the peer that gets the call ---- */

static void on_reply(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    char detail[DETAIL_MAX + 1];
    struct session *s = request_find(h, BUS_DRAIN_REPLY, mp_read_uint(r));
    struct dun_slice refusal = mp_read_bytes(r, DETAIL_MAX);
    struct dun_slice response = mp_read_bytes(r, BODY_MAX);
    (void)from_peer;
    if (s == NULL || !mp_at_end(r) || !utf8_valid(refusal) ||
        (refusal.len == 0 && json_check_type(response, JSON_OBJECT) != DUN_OK))
        return;
    if (refusal.len > 0) {
        (void)snprintf(detail, sizeof detail, "%.*s", (int)refusal.len, (const char *)refusal.data);
        api_call_error(s, CMD_ERR_BAD_REQUEST, detail);
    } else {
        dun_buf_slice(api_call_body(s), response);
        api_call_answer(s, 200);
    }
    request_complete(s);
}

void api_drain_listen(struct hub *h)
{
    if (h->worker == 0) bus_listen(h, BUS_DRAIN_ASK, on_ask);
    bus_listen(h, BUS_DRAIN_REPLY, on_reply);
}

static void end_forwarded(struct session *s, bool replied)
{
    if (!replied)
        api_call_error(
            s, CMD_ERR_OUTCOME_UNKNOWN,
            "that peer has not responded, and may yet obey; repeat the call, or send it there");
    session_resume(s);
}

/* Returns a refusal, or NULL if the call is answered or will be. */
static const char *forward_call(struct session *s, const struct request *q, struct dun_slice body)
{
    struct hub *h = s->hub;
    struct hub_status st;
    struct dun_buf b = {0};
    h->ops.status(h->ops.ctx, &st);
    const struct hub_member *m = hub_live_member(&st, dun_slice_str(q->peer));
    if (m == NULL && !st.node.contact) {
        api_call_unready(s);
        return NULL;
    }
    if (m == NULL) return "unknown_peer: no running peer has this name; dunlin status lists them";
    bus_begin(&b, BUS_DRAIN_ASK);
    mp_write_uint(&b, request_begin(s, BUS_DRAIN_REPLY, REPLY_MS, end_forwarded));
    mp_write_bool(&b, q->moves);
    mp_write_bytes(&b, body);
    bus_cast(h, q->peer, &b);
    dun_buf_deinit(&b);
    return NULL;
}

static dun_err run_call(struct session *s, struct request *q, struct dun_slice body,
                        struct api_refusal *why)
{
    dun_err e = api_decode_empty(body, why);
    if (e != DUN_OK) return e;
    const char *refusal = read_request(body, q);
    bool is_own = strcmp(q->peer, "@") == 0 || strcmp(q->peer, s->hub->options->name) == 0;
    if (refusal == NULL)
        refusal = is_own ? carry_out(s->hub, q, api_call_body(s)) : forward_call(s, q, body);
    if (refusal == NULL && is_own) api_call_answer(s, 200);
    return refusal == NULL ? DUN_OK : api_deny(why, CMD_ERR_BAD_REQUEST, refusal);
}

dun_err api_drain(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return run_call(s, &(struct request){.moves = false}, body, why);
}

dun_err api_move_clients(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return run_call(s, &(struct request){.moves = true}, body, why);
}
