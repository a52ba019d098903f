/* transport/protocol/admin/view.c: see the header. */
#include "transport/protocol/admin/view.h"

#include "base/assert.h"
#include "transport/codec/utf8.h"
#include "transport/hub/bus/request.h"
#include "transport/hub/options.h"
#include "transport/protocol/admin/dashboard.h"
#include "transport/protocol/admin/status.h"
#include "transport/protocol/admin/usage.h"
#include "transport/protocol/http.h"

enum {
    PART_MAX = 16 << 10,
    ANSWER_MAX = 8 << 20,
    ANSWER_MS = 1000,
    SILENT_MS = 5000,
    QUESTIONS_S_MAX = 20 /* the voter's answers share a link with the edge's messages */
};
_Static_assert(PART_MAX + 1024 <= DUN_PACKET_SOFT_MAX, "a part fits into a packet");

struct question {
    struct proto_http_call http;
    enum view_topic topic;
    uint64_t after;
    char voter[DUN_NAME_MAX + 1];
    struct dun_buf answer; /* the parts so far */
};

static struct view *view_of(const struct hub *h)
{
    return &h->ops.dashboard->view;
}

/* ---- this peer's own view ---- */

void view_tick(struct hub *h)
{
    struct view *v = view_of(h);
    struct hub_status st;
    struct overview now;
    h->ops.status(h->ops.ctx, &st);
    overview_init(&now, h, &st);
    timeline_add(&v->timeline, &now, &st.node, h->now_ms);
    v->is_edge = st.node.edge.cached;
    memcpy(v->voter, st.node.edge.voter, sizeof v->voter);
    if (!v->is_edge || strcmp(v->voter, h->options->name) == 0) v->voter[0] = '\0';
    v->head.len = 0;
    struct json_obj o = json_obj_begin(&v->head);
    json_obj_str(&o, "name", h->options->name);
    json_obj_u64_always(&o, "boot", st.node.boot);
    json_obj_bool(&o, "only_here", v->is_edge);
    health_deinit(&v->verdict);
    status_judge(h, &st, &v->verdict);
    health_write(&v->verdict, &o);
    usage_write(h, &st, &o);
}

static void write_cluster(struct hub *h, uint64_t after, struct dun_buf *b)
{
    const struct view *v = view_of(h);
    struct json_obj o = {.b = b, .any = true};
    dun_buf_slice(b, dun_buf_view(&v->head));
    overview_write(&v->timeline.now, &o);
    timeline_write(&v->timeline, after, h->now_ms, &o);
    json_obj_end(&o);
}

static void write_busiest(struct hub *h, struct dun_buf *b)
{
    struct dashboard *d = h->ops.dashboard;
    struct busiest_list list;
    d->busiest(d->ctx, &list);
    struct json_obj reply = json_obj_begin(b);
    struct json_obj o = json_obj_object(&reply, "result");
    json_obj_bool(&o, "only_here", d->view.is_edge);
    json_obj_u64_always(&o, "span_ms", list.span_ms);
    json_obj_fixed(&o, "rate", list.total_per_s, 1);
    struct json_arr rows = json_obj_array(&o, "channels");
    for (const struct busiest_row *row = list.rows; row < list.rows + list.count; row++) {
        if (!utf8_valid(dun_slice(row->name, row->len))) continue;
        struct json_obj item = json_arr_object(&rows);
        json_obj_text(&item, "channel", dun_slice(row->name, row->len));
        json_obj_fixed(&item, "rate", row->per_s, 2);
        json_obj_end(&item);
    }
    json_arr_end(&rows);
    json_obj_end(&o);
    json_obj_end(&reply);
}

/* Valid until the next answer of the hub. */
static struct dun_slice own_view(struct hub *h, enum view_topic topic, uint64_t after)
{
    struct dun_buf *b = session_buffer_empty(&h->body);
    if (view_of(h)->timeline.sample_count == 0) view_tick(h);
    if (topic == VIEW_CLUSTER)
        write_cluster(h, after, b);
    else
        write_busiest(h, b);
    return dun_buf_view(b);
}

static void send_json(struct session *s, struct dun_slice json)
{
    proto_http_answer(s, 200, "application/json", json,
                      "Cache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
                      "Cross-Origin-Resource-Policy: same-origin\r\n");
}

/* ---- at a voter ---- */

static void on_ask(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    uint64_t id = mp_read_uint(r);
    uint64_t topic = mp_read_uint(r);
    uint64_t after = mp_read_uint(r);
    if (!mp_at_end(r) || topic > VIEW_BUSIEST) return;
    struct dun_slice json = own_view(h, (enum view_topic)topic, after);
    struct dun_buf b = {0};
    for (size_t at = 0; at < json.len; at += PART_MAX) {
        b.len = 0;
        bus_begin(&b, BUS_VIEW_PART);
        mp_write_uint(&b, id);
        mp_write_uint(&b, at);
        mp_write_uint(&b, json.len);
        mp_write_bytes(
            &b, dun_slice(json.data + at, json.len - at < PART_MAX ? json.len - at : PART_MAX));
        bus_cast(h, from_peer, &b);
    }
    dun_buf_deinit(&b);
}

/* ---- at an edge ---- */

static void destroy_question(struct proto_http_call *call)
{
    struct question *q = DUN_CONTAINER(call, struct question, http);
    dun_buf_deinit(&q->answer);
    dun_free(q);
}

/* A voter of release 0.5.0 names a device, its user and its topic in a report and in a finding. */
static bool names_device(struct dun_slice view)
{
    static const char *const marks[] = {"\"stuck\":{\"client_id\"", "\"client_stuck\":{",
                                        "\"code\":\"client_stuck\""};
    for (size_t i = 0; i < DUN_COUNT(marks); i++)
        if (memmem(view.data, view.len, marks[i], strlen(marks[i])) != NULL) return true;
    return false;
}

static void end_question(struct session *s, bool replied)
{
    struct question *q = DUN_CONTAINER(proto_http_call(s), struct question, http);
    struct view *v = view_of(s->hub);
    if (!replied) {
        memcpy(v->silent, q->voter, sizeof v->silent);
        v->silent_ms = s->hub->now_ms + SILENT_MS;
    }
    bool passes = replied && !names_device(dun_buf_view(&q->answer));
    send_json(s, passes ? dun_buf_view(&q->answer) : own_view(s->hub, q->topic, q->after));
    session_resume(s);
}

/* After a lost part the question runs into its deadline. */
static void on_part(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    struct session *s = request_find(h, BUS_VIEW_PART, mp_read_uint(r));
    uint64_t at = mp_read_uint(r);
    uint64_t len = mp_read_uint(r);
    struct dun_slice part = mp_read_bytes(r, PART_MAX);
    if (s == NULL || !mp_at_end(r)) return;
    struct question *q = DUN_CONTAINER(proto_http_call(s), struct question, http);
    if (strcmp(q->voter, from_peer) != 0 || at != q->answer.len || len > ANSWER_MAX ||
        at + part.len > len)
        return;
    dun_buf_slice(&q->answer, part);
    request_extend(s, ANSWER_MS); /* a reply that is still arriving is not late */
    if (q->answer.len < len || len < strlen("{}")) return;
    struct json_obj o = {.b = &q->answer, .any = true};
    q->answer.len--; /* its closing brace */
    json_obj_str(&o, "via", h->options->name);
    json_obj_end(&o);
    request_complete(s);
}

static void ask_voter(struct session *s, enum view_topic topic, uint64_t after)
{
    struct hub *h = s->hub;
    struct view *v = view_of(h);
    struct question *q = dun_malloc(sizeof *q);
    struct dun_buf b = {0};
    *q = (struct question){.http.destroy = destroy_question, .topic = topic, .after = after};
    memcpy(q->voter, v->voter, sizeof q->voter);
    proto_http_wait(s, &q->http);
    bus_begin(&b, BUS_VIEW_ASK);
    mp_write_uint(&b, request_begin(s, BUS_VIEW_PART, ANSWER_MS, end_question));
    mp_write_uint(&b, topic);
    mp_write_uint(&b, after);
    bus_cast(h, v->voter, &b);
    dun_buf_deinit(&b);
}

void view_send(struct session *s, enum view_topic topic, uint64_t after)
{
    struct view *v = view_of(s->hub);
    bool silent = strcmp(v->voter, v->silent) == 0 && s->hub->now_ms < v->silent_ms;
    if (v->voter[0] == '\0' || silent)
        send_json(s, own_view(s->hub, topic, after));
    else if (!dun_rate_window_take(&v->asked, (uint32_t)session_now_s(s->hub), 1, QUESTIONS_S_MAX))
        proto_http_text(s, 503, "too many requests for an edge; ask a voter\n",
                        "Retry-After: 1\r\n");
    else
        ask_voter(s, topic, after);
}

void view_listen(struct hub *h)
{
    bus_listen(h, BUS_VIEW_ASK, on_ask);
    bus_listen(h, BUS_VIEW_PART, on_part);
}

void view_deinit(struct view *v)
{
    health_deinit(&v->verdict);
    timeline_deinit(&v->timeline);
    dun_buf_deinit(&v->head);
}
