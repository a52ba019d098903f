/* transport/protocol/mqtt/subscribe.c: see the header. */
#include "transport/protocol/mqtt/subscribe.h"

#include "transport/protocol/mqtt/deliver.h"

enum {
    PLACING_MAX = DUN_CLIENT_COMMANDS_MAX / 4, /* cursors that wait for the hub at a time */
    REQUESTS_MAX = 64
};

/* A SUBSCRIBE that waits for its reply. */
struct mqtt_request {
    struct dun_list_node link;
    const char *why;   /* of its first refusal */
    uint32_t count;    /* of its filters */
    uint32_t unplaced; /* of its subscriptions */
    uint16_t id;
    struct mqtt_outcome {
        struct mqtt_sub
            *sub; /* NULL: it is refused, or an earlier filter of the packet is the same */
        uint8_t reason;
    } at[];
};

/* ---- subscriptions ---- */

static struct mqtt_sub *find_sub(struct mqtt_conn *c, struct dun_slice filter)
{
    session_charge(c->session, c->sub_count);
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn)
        if (dun_slice_eq(mqtt_sub_filter(ms), filter)) return ms;
    return NULL;
}

static struct mqtt_sub *add_sub(struct mqtt_conn *c, struct dun_slice filter)
{
    struct mqtt_sub *ms = dun_calloc(1, sizeof *ms + filter.len);
    ms->len = (uint16_t)filter.len;
    ms->salt = (uint16_t)store_fixed_hash(filter);
    memcpy(ms->filter, filter.data, filter.len);
    dun_list_append(&c->subs, &ms->in_conn);
    dun_list_append(&mqtt_work(c)->unplaced, &ms->in_queue);
    c->sub_count++;
    return ms;
}

static void remove_sub(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    if (ms->cursor != NULL) sub_destroy(ms->cursor);
    dun_list_remove(&ms->in_conn);
    dun_list_remove(&ms->in_queue);
    c->sub_count--;
    dun_free(ms);
}

void mqtt_subs_deinit(struct mqtt_conn *c)
{
    DUN_LIST_EACH_SAFE (ms, &c->subs, struct mqtt_sub, in_conn) {
        ms->cursor = NULL;
        remove_sub(c, ms);
    }
    while (!mqtt_subs_are_settled(c))
        dun_free(DUN_CONTAINER(dun_list_pop(&c->work->requests), struct mqtt_request, link));
}

/* ---- cursors ---- */

static bool is_awaited(const struct mqtt_sub *ms)
{
    return ms->request != NULL && ms->passed == 0;
}

static void refuse_filter(struct mqtt_conn *c, struct mqtt_request *r, uint32_t index,
                          struct dun_slice filter, struct mqtt_problem problem)
{
    mqtt_log_refusal(c, filter, problem);
    r->at[index] = (struct mqtt_outcome){.reason = (uint8_t)problem.reason};
    if (r->why == NULL) r->why = problem.why;
}

/* Once a subscription is granted, MQTT can take it back only by closing the connection. */
static void refuse_sub(struct mqtt_conn *c, struct mqtt_sub *ms, struct mqtt_problem problem)
{
    if (!is_awaited(ms)) {
        mqtt_conn_refuse(c, mqtt_sub_filter(ms), problem);
        return;
    }
    ms->request->unplaced--;
    refuse_filter(c, ms->request, ms->index, mqtt_sub_filter(ms), problem);
    remove_sub(c, ms);
}

static struct mqtt_problem problem_of_access(dun_err e)
{
    if (e == DUN_E_OVERLOADED)
        return (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                     "too many new filters; see new_channels_per_minute"};
    if (e == DUN_E_CONFIG)
        return (struct mqtt_problem){MQTT_BAD_FILTER, "the namespace has allow_wildcards: false"};
    return (struct mqtt_problem){
        MQTT_NOT_AUTHORIZED,
        "neither the user's acl nor the namespace's options allow it to subscribe to this filter"};
}

static dun_err decide(const struct mqtt_conn *c, struct dun_slice channel, bool resumes,
                      struct access_grant *out)
{
    const struct access_request q = {.right = RIGHTS_SUBSCRIBE,
                                     .channel = channel,
                                     .session = c->session,
                                     .user = dun_blob_text(c->who.user),
                                     .device = dun_blob_text(c->client),
                                     .acl = dun_blob_text(c->acl),
                                     .resumes = resumes,
                                     .counted = true};
    session_charge(c->session, WORK_COMMAND);
    return access_decide(c->session->hub, &q, out);
}

static void place(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    struct access_grant grant;
    bool fits = mqtt_channel_of(c, mqtt_sub_filter(ms), text, &channel);
    dun_err e = fits ? decide(c, channel, ms->passed != 0, &grant) : DUN_E_NAME;
    if (e != DUN_OK) {
        refuse_sub(c, ms, problem_of_access(e));
        return;
    }
    grant.sub.recoverable = grant.sub.positioned = grant.sub.deletions = true;
    grant.sub.joins = false;
    ms->cursor = sub_create(c->session, channel, grant.ns, &grant.sub);
    if (ms->cursor == NULL) {
        refuse_sub(c, ms, (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, BUDGET_REFUSAL});
        return;
    }
    sub_add_tag(ms->cursor, (uintptr_t)ms);
    /* It names no epoch, because a new one closes all MQTT connections (notices.h). */
    sub_start(ms->cursor, &(struct sub_resume){.recover = ms->passed != 0,
                                               .seq = ms->passed,
                                               .skips_values = !ms->owes_values});
}

/* Ends the cursor of @ms. The timer places another, so that a lasting failure causes no busy loop. */
static void drop_cursor(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    sub_destroy(ms->cursor);
    ms->cursor = NULL;
    dun_list_remove(&ms->in_queue);
    dun_list_append(&mqtt_work(c)->failed, &ms->in_queue);
    session_arm(c->session, session_now_s(c->session->hub) + 1);
}

void mqtt_sub_started(struct session *s, struct sub *cursor, const struct sub_start *st)
{
    struct mqtt_conn *c = mqtt_conn(s);
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (st->delayed) session_wake(s);
    if (st->err == DUN_E_IO) {
        drop_cursor(c, ms);
    } else if (st->err == DUN_E_FULL) {
        refuse_sub(c, ms, (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, BUDGET_REFUSAL});
    } else if (st->err != DUN_OK) {
        mqtt_conn_fail(c, st->err);
    } else if (ms->passed == 0) {
        if (is_awaited(ms)) ms->request->unplaced--;
        ms->passed = st->top;
        if (ms->owes_values && !sub_is_in_round(cursor)) ms->owes_values = false;
    } else {
        if (st->gap.reason != HUB_GAP_NONE) mqtt_passed(cursor, &st->gap);
        if (ms->owes_values && !sub_is_in_round(cursor)) sub_repeat_values(cursor);
    }
}

void mqtt_sub_restart(struct session *s, struct sub *cursor)
{
    drop_cursor(mqtt_conn(s), mqtt_sub_of(cursor));
}

void mqtt_subs_retry(struct mqtt_conn *c)
{
    if (c->work == NULL || dun_list_empty(&c->work->failed)) return;
    dun_list_splice(&c->work->unplaced, &c->work->failed);
    session_wake(c->session);
}

/* ---- SUBSCRIBE ---- */

bool mqtt_subs_are_settled(const struct mqtt_conn *c)
{
    return c->work == NULL || dun_list_empty(&c->work->requests);
}

static void send_reasons(const struct mqtt_conn *c, enum mqtt_type type, uint16_t id,
                         struct dun_buf *reasons, const char *why)
{
    mqtt_write_reasons(mqtt_packet(c), c->version, type, id, dun_buf_view(reasons),
                       mqtt_explain(c, why, reasons->len));
    mqtt_send(c, 0);
    dun_buf_deinit(reasons);
}

static void finish_request(struct mqtt_conn *c, struct mqtt_request *r)
{
    struct dun_buf reasons = {0};
    for (const struct mqtt_outcome *o = r->at; o < r->at + r->count; o++) {
        dun_buf_byte(&reasons, o->reason);
        if (o->sub == NULL) continue;
        o->sub->request = NULL;
        if (o->sub->cursor != NULL) sub_wake(o->sub->cursor);
    }
    send_reasons(c, MQTT_SUBACK, r->id, &reasons, r->why);
    dun_list_remove(&r->link);
    dun_free(r);
}

void mqtt_subs_advance(struct mqtt_conn *c)
{
    struct session *s = c->session;
    struct mqtt_work *w = c->work;
    if (w == NULL) return;
    while (s->phase == SESSION_OPEN && !dun_list_empty(&w->unplaced) && s->waiting < PLACING_MAX)
        place(c, DUN_CONTAINER(dun_list_pop(&w->unplaced), struct mqtt_sub, in_queue));
    /* The hub also waits for pages, and wakes nobody after those. */
    if (s->phase == SESSION_OPEN && !dun_list_empty(&w->unplaced))
        session_arm(s, session_now_s(s->hub) + 1);
    DUN_LIST_EACH_SAFE (r, &w->requests, struct mqtt_request, link) {
        if (s->phase != SESSION_OPEN || r->unplaced != 0) break;
        finish_request(c, r);
    }
}

/* Returns a problem without a text if @filter may become a new subscription. */
static struct mqtt_problem check_filter(const struct mqtt_conn *c, struct dun_slice filter)
{
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    struct access_grant grant;
    if (dun_slice_starts(filter, "$share/"))
        return (struct mqtt_problem){MQTT_NO_SHARES, "this server has no shared subscriptions"};
    if (!mqtt_channel_of(c, filter, text, &channel))
        return (struct mqtt_problem){MQTT_BAD_FILTER,
                                     "with its namespace, a filter may have at most 255 bytes"};
    enum pattern_kind kind = pattern_kind_of(channel);
    if (kind == PATTERN_MIXED_LEVEL || kind == PATTERN_HASH_NOT_LAST)
        return (struct mqtt_problem){MQTT_MALFORMED, pattern_mistake_text(kind)};
    if (kind > PATTERN_VALID)
        return (struct mqtt_problem){MQTT_BAD_FILTER, pattern_mistake_text(kind)};
    if (c->sub_count == MQTT_SUBS_MAX)
        return (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                     "a connection may have at most 10,000 subscriptions"};
    dun_err e = decide(c, channel, false, &grant);
    return e == DUN_OK ? (struct mqtt_problem){0} : problem_of_access(e);
}

static void add_filter(struct mqtt_conn *c, struct mqtt_request *r, uint32_t index,
                       const struct mqtt_filter *f, uint32_t identifier)
{
    struct mqtt_sub *ms = find_sub(c, f->text);
    uint8_t unwanted = MQTT_OPTION_NO_VALUES | (ms != NULL ? MQTT_OPTION_VALUES_IF_NEW : 0);
    struct mqtt_problem problem = ms == NULL ? check_filter(c, f->text) : (struct mqtt_problem){0};
    if (problem.reason == MQTT_MALFORMED) {
        mqtt_conn_refuse(c, f->text, problem);
        return;
    }
    if (problem.why != NULL) {
        refuse_filter(c, r, index, f->text, problem);
        return;
    }
    if (ms == NULL) {
        ms = add_sub(c, f->text);
        r->unplaced++;
    }
    ms->options = f->options;
    ms->identifier = identifier;
    r->at[index].reason = f->options & MQTT_OPTION_QOS;
    if (ms->request == NULL) {
        r->at[index].sub = ms;
        ms->request = r;
        ms->index = (uint16_t)index;
    }
    if ((f->options & unwanted) != 0) return;
    ms->owes_values = true;
    if (ms->cursor != NULL && !sub_is_placing(ms->cursor)) sub_repeat_values(ms->cursor);
}

static bool names_pending_filter(struct mqtt_conn *c, struct mqtt_filters filters)
{
    for (struct mqtt_filter f; mqtt_next_filter(&filters, &f);) {
        const struct mqtt_sub *ms = find_sub(c, f.text);
        if (ms != NULL && ms->request != NULL) return true;
    }
    return false;
}

/* Several packets may wait for one read barrier. Large ones wait their turn, which spares the search. */
static bool may_overlap(struct mqtt_conn *c, struct mqtt_filters filters)
{
    uint32_t requests = 0;
    DUN_LIST_EACH (r, &c->work->requests, const struct mqtt_request, link)
        requests++;
    return requests < REQUESTS_MAX && filters.count <= REQUESTS_MAX &&
           !names_pending_filter(c, filters);
}

/* Returns false, and closes, if a packet has more filters than a connection can. */
static bool check_count(struct mqtt_conn *c, const struct mqtt_filters *filters)
{
    if (filters->count <= MQTT_SUBS_MAX) return true;
    mqtt_conn_refuse(
        c, dun_slice("", 0),
        (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, "a packet may have at most 10,000 filters"});
    return false;
}

bool mqtt_on_subscribe(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_filters filters = p->subscribe.filters;
    /* A client finds its own retained messages, because its earlier publishes are committed first. */
    if (c->unanswered != 0 || (!mqtt_subs_are_settled(c) && !may_overlap(c, filters))) return false;
    if (!check_count(c, &filters)) return true;
    struct mqtt_request *r = dun_calloc(1, sizeof *r + filters.count * sizeof r->at[0]);
    r->id = p->id;
    r->count = filters.count;
    dun_list_append(&mqtt_work(c)->requests, &r->link);
    struct mqtt_filter f;
    for (uint32_t i = 0; c->state == MQTT_CONNECTED && mqtt_next_filter(&filters, &f); i++)
        add_filter(c, r, i, &f, p->subscribe.identifier);
    return true;
}

/* ---- UNSUBSCRIBE ---- */

bool mqtt_on_unsubscribe(struct mqtt_conn *c, const struct mqtt_packet *p)
{
    struct mqtt_filters filters = p->subscribe.filters;
    struct dun_buf reasons = {0};
    if (c->unanswered != 0 || !mqtt_subs_are_settled(c)) return false;
    if (!check_count(c, &filters)) return true;
    for (struct mqtt_filter f; mqtt_next_filter(&filters, &f);) {
        struct mqtt_sub *ms = find_sub(c, f.text);
        dun_buf_byte(&reasons, ms != NULL ? MQTT_SUCCESS : MQTT_NO_SUBSCRIPTION);
        if (ms != NULL) remove_sub(c, ms);
    }
    send_reasons(c, MQTT_UNSUBACK, p->id, &reasons, NULL);
    return true;
}

void mqtt_sub_unsubscribe(struct session *s, struct sub *cursor)
{
    struct mqtt_conn *c = mqtt_conn(s);
    mqtt_log(c, "mqtt_closed", mqtt_sub_filter(mqtt_sub_of(cursor)),
             (struct mqtt_problem){MQTT_ADMINISTRATIVE, "the server API has ended a subscription"});
    /* MQTT has no other way to tell a client. */
    mqtt_conn_close(
        c, (struct mqtt_problem){MQTT_ADMINISTRATIVE, "the server has ended a subscription"});
}
