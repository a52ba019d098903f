/* transport/protocol/admin/stop_poll.c: see the header. */
#include "transport/protocol/admin/stop_poll.h"

#include "base/name.h"
#include "transport/hub/bus/request.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/can_stop.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/admin/status.h"
#include "transport/protocol/http.h"

#include <stdio.h>

enum {
    REPLY_MS = 1500,
    RESERVE_S_MAX = 3600,
    POLLS_S_MAX = 50 /* the route needs no key, and each poll causes traffic between the peers */
};

struct stop_poll {
    struct proto_http_call http;
    struct session *session;
    uint64_t id;
    uint64_t reserve_ms; /* how long a yes holds; 0: it reserves nothing */
    struct stop_facts facts;
    uint32_t awaited; /* a bit for each index of facts.peers */
};

static struct stop_polls *polls_of(const struct hub *h)
{
    return &h->ops.dashboard->stop_polls;
}

static void show_reservation(const struct hub *h)
{
    uint64_t until_ms = polls_of(h)->reserving > 0 ? HUB_STOP_UNDECIDED : polls_of(h)->reserved_ms;
    h->ops.dashboard->reserve_stop(h->ops.dashboard->ctx, until_ms);
}

/* An edge does not know whom a change concerns, and leaves that to the voters. */
static bool change_needs(const struct node_status *n, const char *name)
{
    const struct change_status *c = &n->change;
    if (!c->changing) return false;
    return voter_names_has(&c->names, name) || voter_names_has(&c->progress.to, name) ||
           (n->voter && (c->progress.to.count == 0 || !c->progress.can_cancel));
}

/* ---- at the peers that are asked ---- */

static void on_ask(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    char name[DUN_NAME_MAX + 1];
    uint64_t id = mp_read_uint(r);
    if (!dun_name_copy(mp_read_bytes(r, DUN_NAME_MAX), name) || !mp_at_end(r)) return;
    struct hub_status st;
    struct dun_buf report = {0};
    struct dun_buf b = {0};
    h->ops.status(h->ops.ctx, &st);
    status_write_report(h, &st, &report);
    bus_begin(&b, BUS_STOP_REPLY);
    mp_write_uint(&b, id);
    mp_write_bool(&b, change_needs(&st.node, name));
    mp_write_bytes(&b, dun_buf_view(&report));
    bus_cast(h, from_peer, &b);
    dun_buf_deinit(&report);
    dun_buf_deinit(&b);
}

void stop_poll_serve(struct hub *h)
{
    bus_listen(h, BUS_STOP_ASK, on_ask);
}

/* ---- replies ---- */

static void take_report(struct stop_poll *poll, uint32_t index, struct dun_slice json)
{
    struct stop_facts *f = &poll->facts;
    struct stop_peer *p = &f->peers[index];
    struct peer_report r;
    report_read(json, &r);
    poll->awaited &= ~(1U << index);
    p->replied = true;
    p->down = false;
    p->ready = r.ready.value && (p->voter || (!r.credentials_differ && !r.drained));
    p->drained = r.drained;
    p->replicates = p->ready || dun_slice_is(r.code, "credentials_differ") ||
                    dun_slice_is(r.code, "kafka_lost");
    /* With `background` it is still ready, but only until its backlog is full. */
    p->disk_hung = r.disk.hung_s != 0;
    if (p->disk_hung) p->replicates = false;
    p->reserved_s = r.stop_reserved_s;
    p->reload_refused = r.reload_refused || r.renewal_failed;
    p->candidate = r.spare_candidate;
    f->edge_required |= r.edge_required;
    p->no_spare = r.figures.spare.is_present && r.figures.spare.value <= 0;
    if (r.kafka.state.len != 0) p->kafka = STOP_KAFKA_FAILS;
    if (dun_slice_is(r.kafka.state, "ok")) p->kafka = STOP_KAFKA_OK;
    if (dun_slice_is(r.kafka.state, "filling")) p->kafka = STOP_KAFKA_FILLS;
    for (uint32_t i = 0; i < f->count; i++)
        if (report_missing(&r, dun_slice_str(f->peers[i].name)).len != 0) p->misses |= 1U << i;
    /* The peer has changed its role, and the news has not reached us. */
    f->changing |= p->ready && p->voter != dun_slice_is(r.role, "voter");
}

static void destroy_poll(struct proto_http_call *call)
{
    struct stop_poll *poll = DUN_CONTAINER(call, struct stop_poll, http);
    polls_of(poll->session->hub)->reserving -= poll->reserve_ms != 0;
    if (poll->reserve_ms != 0) show_reservation(poll->session->hub);
    dun_free(poll);
}

/* Frees @poll. This peer's own report is taken last, so that it is as fresh as can be. */
static void send_verdict(struct stop_poll *poll)
{
    struct hub *h = poll->session->hub;
    struct stop_facts *f = &poll->facts;
    struct hub_status st;
    h->ops.status(h->ops.ctx, &st);
    status_write_report(h, &st, session_buffer_empty(&h->body));
    for (uint32_t i = 0; i < f->count; i++)
        if (strcmp(f->peers[i].name, h->options->name) == 0)
            take_report(poll, i, dun_buf_view(&h->body));
    f->changing |= change_needs(&st.node, f->peers[0].name);
    struct stop_verdict v = can_stop(f);
    if (v.can_stop && poll->reserve_ms != 0)
        polls_of(h)->reserved_ms = h->now_ms + poll->reserve_ms;
    struct json_obj o = json_obj_begin(session_buffer_empty(&h->body));
    json_obj_str(&o, "name", f->peers[0].name);
    json_obj_bool_always(&o, "can_stop", v.can_stop);
    json_obj_str(&o, "code", v.code);
    json_obj_str(&o, "reason", v.reason);
    json_obj_bool(&o, "temporary", v.may_pass);
    json_obj_end(&o);
    dun_buf_byte(o.b, '\n');
    proto_http_answer(poll->session, v.can_stop ? 200 : 409, "application/json", dun_buf_view(o.b),
                      "Cache-Control: no-store\r\n");
}

static struct stop_poll *poll_of(struct session *s)
{
    return DUN_CONTAINER(proto_http_call(s), struct stop_poll, http);
}

static void end_poll(struct session *s, bool replied)
{
    (void)replied; /* the facts show who is silent */
    send_verdict(poll_of(s));
    session_resume(s);
}

static void on_reply(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    struct session *s = request_find(h, BUS_STOP_REPLY, mp_read_uint(r));
    bool changing = mp_read_bool(r);
    struct dun_slice report = mp_read_bytes(r, DUN_PACKET_SOFT_MAX);
    if (s == NULL || !mp_at_end(r) || json_check_type(report, JSON_OBJECT) != DUN_OK) return;
    struct stop_poll *poll = poll_of(s);
    for (uint32_t i = 0; i < poll->facts.count; i++)
        if (strcmp(poll->facts.peers[i].name, from_peer) == 0) take_report(poll, i, report);
    poll->facts.changing |= changing;
    if (poll->awaited == 0) request_complete(s);
}

void stop_poll_listen(struct hub *h)
{
    bus_listen(h, BUS_STOP_REPLY, on_reply);
}

/* ---- the request ---- */

static void ask_peer(struct stop_poll *poll, const struct hub_status *st, const char *name)
{
    struct hub *h = poll->session->hub;
    const struct hub_member *m =
        hub_member_find(st->members, st->member_count, dun_slice_str(name));
    uint32_t index = poll->facts.count++;
    struct stop_peer *p = &poll->facts.peers[index];
    (void)snprintf(p->name, sizeof p->name, "%s", name);
    p->voter = voter_names_has(&st->node.change.names, name);
    p->edge = m != NULL && m->edge;
    p->down = m == NULL || m->state == SWIM_DEAD || m->state == SWIM_LEFT;
    if (index == 0) poll->facts.known = p->voter || m != NULL;
    if (p->down || strcmp(name, h->options->name) == 0) return;
    poll->awaited |= 1U << index;
    struct dun_buf b = {0};
    bus_begin(&b, BUS_STOP_ASK);
    mp_write_uint(&b, poll->id);
    mp_write_bytes(&b, dun_slice_str(poll->facts.peers[0].name));
    bus_cast(h, name, &b);
    dun_buf_deinit(&b);
}

static void ask_peers(struct stop_poll *poll, const char *name)
{
    struct hub *h = poll->session->hub;
    struct hub_status st;
    h->ops.status(h->ops.ctx, &st);
    const struct voter_names *voters = &st.node.change.names;
    ask_peer(poll, &st, name);
    for (uint32_t i = 0; i < voters->count; i++)
        if (strcmp(voters->at[i], name) != 0) ask_peer(poll, &st, voters->at[i]);
    for (const struct hub_member *m = st.members; m < st.members + st.member_count; m++)
        poll->facts.others_take_clients |=
            hub_member_takes_clients(m) && !voter_names_has(voters, m->name);
    if (!poll->facts.peers[0].edge) return;
    /* One ready edge is enough. The random start lets a repeated question find it among many. */
    for (uint32_t i = 0; i < st.member_count && poll->facts.count < STOP_PEERS_MAX; i++) {
        const struct hub_member *m = &st.members[(poll->id + i) % st.member_count];
        if (m->edge && hub_member_takes_clients(m) && strcmp(m->name, name) != 0)
            ask_peer(poll, &st, m->name);
    }
}

static void begin_poll(struct session *s, const char *name, uint64_t reserve_ms)
{
    struct hub *h = s->hub;
    if (!dun_rate_window_take(&polls_of(h)->begun, (uint32_t)session_now_s(h), 1, POLLS_S_MAX)) {
        proto_http_text(s, 503, "too many requests; try again\n", "Retry-After: 1\r\n");
        return;
    }
    struct stop_poll *poll = dun_malloc(sizeof *poll);
    *poll = (struct stop_poll){.http.destroy = destroy_poll,
                               .session = s,
                               .id = request_begin(s, BUS_STOP_REPLY, REPLY_MS, end_poll),
                               .reserve_ms = reserve_ms};
    polls_of(h)->reserving += reserve_ms != 0;
    if (reserve_ms != 0) show_reservation(h);
    proto_http_wait(s, &poll->http);
    ask_peers(poll, name);
    if (poll->awaited != 0) return;
    request_drop(s);
    send_verdict(poll);
}

void stop_poll_request(struct session *s, const struct http_request *req)
{
    struct hub *h = s->hub;
    char name[DUN_NAME_MAX + 1];
    struct dun_slice asked = dun_slice_str(h->options->name);
    struct dun_slice seconds;
    if (http_query(req->query, "reserve", session_buffer_empty(&h->scratch), &seconds) == DUN_OK) {
        proto_http_text(s, 400, "only a POST reserves a stop\n", NULL);
        return;
    }
    /* A misspelt parameter must not get a verdict on another peer. */
    if ((req->query.len != 0 &&
         http_query(req->query, "name", session_buffer_empty(&h->scratch), &asked) != DUN_OK) ||
        !dun_name_copy(asked, name))
        proto_http_text(s, 400, "ask for /can-stop?name=PEER, with the name of a peer\n", NULL);
    else
        begin_poll(s, name, 0);
}

void stop_poll_reserve(struct session *s, const struct http_request *req)
{
    static const char key[] = "reserve=";
    struct dun_slice value = req->query;
    uint64_t seconds = 0;
    if (dun_slice_starts(value, key)) {
        value = dun_slice(value.data + strlen(key), value.len - strlen(key));
        if (json_check_type(value, JSON_NUMBER) != DUN_OK ||
            json_get_u64(value, &seconds) != DUN_OK)
            seconds = 0;
    }
    if (!proto_http_is_local(s, req)) /* the route needs no key, and this holds up other stops */
        proto_http_text(s, 403, "reserve a stop on the peer's own host, over loopback\n", NULL);
    else if (seconds == 0 || seconds > RESERVE_S_MAX)
        proto_http_text(s, 400, "post to /can-stop?reserve=SECONDS, with 1 to 3600\n", NULL);
    else
        begin_poll(s, s->hub->options->name, seconds * 1000);
}
