/* transport/protocol/mqtt/subs.c: see the header. */
#include "transport/protocol/mqtt/subs.h"

#include "transport/protocol/mqtt/deliver.h"
#include "transport/protocol/mqtt/order.h"
#include "transport/protocol/mqtt/permit.h"
#include "transport/protocol/mqtt/rules.h"

enum { PLACING_MAX = DUN_CLIENT_COMMANDS_MAX / 4 /* cursors that wait for the hub at a time */ };

/* ---- filters ---- */

static bool is_share(struct dun_slice filter)
{
    return dun_slice_starts(filter, SESSION_SHARE_PREFIX);
}

/* Returns @filter without the prefix and name of a share. It is empty if those are wrong. */
static struct dun_slice pattern_of(struct dun_slice filter)
{
    if (!is_share(filter)) return filter;
    (void)dun_slice_take(&filter, '/');
    struct dun_slice name = dun_slice_take(&filter, '/');
    bool is_valid = name.len != 0 && name.len <= DUN_CHANNEL_MAX &&
                    memchr(name.data, '+', name.len) == NULL &&
                    memchr(name.data, '#', name.len) == NULL;
    return is_valid ? filter : dun_slice("", 0);
}

static bool is_stored(const struct mqtt_conn *c, struct dun_slice filter)
{
    return c->expiry_s != 0 || is_share(filter);
}

static struct mqtt_problem problem_of_access(const struct mqtt_conn *c, dun_err e)
{
    if (e == DUN_E_OVERLOADED)
        return (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                     "too many new filters; see new_channels_per_minute"};
    if (e == DUN_E_CONFLICT)
        return (struct mqtt_problem){
            MQTT_NOT_AUTHORIZED,
            "the members of this share could have different rights, by their client ids or tokens; "
            "grant the whole filter, and deny nothing in it by client id"};
    if (e == DUN_E_CONFIG)
        return (struct mqtt_problem){MQTT_BAD_FILTER, "the namespace has allow_wildcards: false"};
    return mqtt_permit_refusal(c, MQTT_ACT_SUBSCRIBE);
}

/* @resumes: the filter was granted before, so it needs no right.
 * Errors: those of access_decide(), and DUN_E_CONFLICT if the client may not be a member of this share. */
static dun_err decide(const struct mqtt_conn *c, struct dun_slice filter, struct dun_slice channel,
                      bool resumes, struct access_grant *out)
{
    if (is_share(filter) && RULE(SHARE_NEEDS_EQUAL_RIGHTS) && !mqtt_permit_shares(c, channel))
        return DUN_E_CONFLICT;
    const struct access_request q = {.right = RIGHTS_SUBSCRIBE,
                                     .ruling = RULE_IF(FILTER_OUTLASTS_RIGHT, resumes)
                                                   ? ACCESS_ALLOWED
                                                   : mqtt_permit_subscribe(c, channel),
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

static const struct mqtt_problem GOES_DIRECT = {
    MQTT_BAD_FILTER, "these topics go to Kafka by a direct route, and not to subscribers"};

static bool goes_direct(const struct mqtt_conn *c, struct dun_slice filter)
{
    const struct route_table *routes = c->session->hub->options->mqtt.routes;
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    return routes != NULL && mqtt_channel_of(c, pattern_of(filter), text, &channel) &&
           route_table_find_direct(routes, channel) != NULL;
}

struct mqtt_problem mqtt_sub_check(const struct mqtt_conn *c, struct dun_slice filter)
{
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel, pattern = pattern_of(filter);
    struct access_grant grant;
    if (pattern.len == 0)
        return (struct mqtt_problem){
            MQTT_BAD_FILTER,
            "a share has the form $share/NAME/FILTER, with no wildcard in its name"};
    if (!mqtt_channel_of(c, pattern, text, &channel) || filter.len > SESSION_FILTER_MAX)
        return (struct mqtt_problem){MQTT_BAD_FILTER,
                                     "with its namespace, a filter may have at most 255 bytes"};
    enum pattern_kind kind = pattern_kind_of(channel);
    if (kind == PATTERN_MIXED_LEVEL || kind == PATTERN_HASH_NOT_LAST)
        return (struct mqtt_problem){MQTT_MALFORMED, pattern_mistake_text(kind)};
    if (kind > PATTERN_VALID)
        return (struct mqtt_problem){MQTT_BAD_FILTER, pattern_mistake_text(kind)};
    if (mqtt_sub_find(c, filter) != NULL)
        return mqtt_permit_subscribe(c, channel) == ACCESS_ALLOWED
                   ? (struct mqtt_problem){0}
                   : mqtt_permit_refusal(c, MQTT_ACT_SUBSCRIBE);
    if (goes_direct(c, filter)) return GOES_DIRECT;
    if (c->sub_count == MQTT_SUBS_MAX)
        return (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                     "a connection may have at most 10,000 subscriptions"};
    if (is_stored(c, filter) &&
        c->stored_bytes + session_sub_bytes(filter) > SESSION_SUBS_BYTES_MAX)
        return (struct mqtt_problem){MQTT_QUOTA_EXCEEDED,
                                     "the filters of a session may take at most 960 KiB"};
    dun_err e = decide(c, filter, channel, false, &grant);
    return e == DUN_OK ? (struct mqtt_problem){0} : problem_of_access(c, e);
}

/* ---- subscriptions ---- */

static struct dun_map *table_of(const struct mqtt_conn *c)
{
    return &mqtt_worker_of(c->session->hub)->subs;
}

/* The same filter has another hash in each connection, so a lookup need not compare connections. */
static uint64_t hash_of(const struct mqtt_conn *c, struct dun_slice filter)
{
    return hub_hash(c->session->hub, filter) ^ c->node.hash;
}

static bool has_filter(const struct dun_map_node *node, const void *filter)
{
    return dun_slice_eq(mqtt_sub_filter(DUN_CONTAINER(node, struct mqtt_sub, node)),
                        *(const struct dun_slice *)filter);
}

struct mqtt_sub *mqtt_sub_find(const struct mqtt_conn *c, struct dun_slice filter)
{
    return DUN_ITEM(dun_map_find(table_of(c), hash_of(c, filter), has_filter, &filter),
                    struct mqtt_sub, node);
}

/* @id is 0 unless the store keeps it. */
static struct mqtt_sub *add_sub(struct mqtt_conn *c, struct dun_slice filter, uint32_t id)
{
    struct mqtt_sub *ms = dun_calloc(1, sizeof *ms + filter.len);
    ms->len = (uint16_t)filter.len;
    ms->salt = (uint16_t)store_fixed_hash(filter);
    memcpy(ms->filter, filter.data, filter.len);
    dun_map_insert(table_of(c), &ms->node, hash_of(c, filter));
    if (is_share(filter))
        dun_list_prepend(&c->subs, &ms->in_conn);
    else
        dun_list_append(&c->subs, &ms->in_conn);
    dun_list_append(&mqtt_work(c)->unplaced, &ms->in_queue);
    c->sub_count++;
    if (id == 0) return ms;
    mqtt_position_create(ms, c->session, c->node.hash, id);
    c->stored_bytes += session_sub_bytes(filter);
    if (id > c->last_sub_id) c->last_sub_id = id;
    return ms;
}

struct mqtt_sub *mqtt_sub_add(struct mqtt_conn *c, struct dun_slice filter)
{
    struct mqtt_sub *ms = add_sub(c, filter, is_stored(c, filter) ? c->last_sub_id + 1 : 0);
    mqtt_order_enter(c, ms, order_watermark(c->session->hub));
    return ms;
}

void mqtt_sub_remove(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    if (ms->cursor != NULL) sub_destroy(ms->cursor);
    if (ms->position != NULL) {
        c->stored_bytes -= session_sub_bytes(mqtt_sub_filter(ms));
        mqtt_position_destroy(ms->position);
    }
    mqtt_order_leave(c, ms);
    dun_map_remove(table_of(c), &ms->node);
    dun_list_remove(&ms->in_conn);
    dun_list_remove(&ms->in_queue);
    c->sub_count--;
    dun_free(ms);
}

void mqtt_subs_deinit(struct mqtt_conn *c)
{
    DUN_LIST_EACH_SAFE (ms, &c->subs, struct mqtt_sub, in_conn)
        mqtt_sub_remove(c, ms);
    while (c->work != NULL && !dun_list_empty(&c->work->requests)) {
        struct mqtt_request *r =
            DUN_CONTAINER(dun_list_pop(&c->work->requests), struct mqtt_request, link);
        dun_buf_deinit(&r->commands);
        dun_free(r);
    }
}

/* ---- cursors ---- */

static bool is_awaited(const struct mqtt_sub *ms)
{
    return ms->request != NULL && ms->passed == 0;
}

void mqtt_request_refuse(struct mqtt_conn *c, struct mqtt_request *r, uint32_t index,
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
    mqtt_request_refuse(c, ms->request, ms->index, mqtt_sub_filter(ms), problem);
    mqtt_sub_remove(c, ms);
}

static void place(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    struct access_grant grant;
    bool fits = mqtt_channel_of(c, pattern_of(mqtt_sub_filter(ms)), text, &channel);
    dun_err e =
        fits ? decide(c, mqtt_sub_filter(ms), channel, ms->passed != 0, &grant) : DUN_E_NAME;
    if (e != DUN_OK) {
        refuse_sub(c, ms, problem_of_access(c, e));
        return;
    }
    grant.sub.recoverable = grant.sub.positioned = grant.sub.deletions = true;
    grant.sub.joins = false;
    if (mqtt_permit_hides(c, channel)) grant.sub.listed = grant.sub.announced = false;
    ms->reads_all = mqtt_permit_hides_nothing(c, channel);
    ms->cursor = sub_create(c->session, channel, grant.ns, &grant.sub);
    if (ms->cursor == NULL) {
        refuse_sub(c, ms, (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, BUDGET_REFUSAL});
        return;
    }
    sub_add_tag(ms->cursor, (uintptr_t)ms);
    /* It names no epoch, because a new one closes all MQTT connections (notices.h). It begins early, because
     * programs publish by another connection without waiting for the SUBACK. */
    sub_start(ms->cursor, &(struct sub_resume){.recover = ms->passed != 0,
                                               .seq = ms->passed,
                                               .begins_early = true,
                                               .skips_values = !ms->owes_values});
}

/* Ends the cursor of @ms. The timer places another, so that a lasting failure causes no busy loop. */
static void drop_cursor(struct mqtt_conn *c, struct mqtt_sub *ms)
{
    sub_destroy(ms->cursor);
    ms->cursor = NULL;
    ms->waits_for = MQTT_WAITS_NOT;
    ms->is_at_values = false;
    if (ms->passed != 0) mqtt_order_enter(c, ms, ms->passed);
    dun_list_remove(&ms->in_queue);
    dun_list_append(&mqtt_work(c)->failed, &ms->in_queue);
    session_arm(c->session, session_now_s(c->session->hub) + 1);
}

void mqtt_sub_started(struct session *s, struct sub *cursor, const struct sub_start *st)
{
    struct mqtt_conn *c = mqtt_conn(s);
    struct mqtt_sub *ms = mqtt_sub_of(cursor);
    if (st->delayed) session_wake(s);
    /* A barrier also times out if the worker is busy. A peer that is unready closes its clients by itself. */
    if (st->err == DUN_E_IO || (st->err == DUN_E_UNREADY && s->hub->mode.serving)) {
        drop_cursor(c, ms);
    } else if (st->err == DUN_E_FULL) {
        refuse_sub(c, ms, (struct mqtt_problem){MQTT_QUOTA_EXCEEDED, BUDGET_REFUSAL});
    } else if (st->err != DUN_OK) {
        mqtt_conn_fail(c, st->err);
    } else {
        bool is_new = ms->passed == 0;
        if (is_awaited(ms)) ms->request->unplaced--;
        if (st->gap.reason != HUB_GAP_NONE) mqtt_passed(cursor, &st->gap);
        if (is_new || sub_is_in_round(cursor)) {
            ms->passed = st->top;
            ms->owes_values = sub_is_in_round(cursor);
            ms->values_at = ms->values_after = 0;
            if (ms->position != NULL) mqtt_position_begin_round(ms->position);
        } else if (ms->owes_values && ms->values_at == 0) {
            /* An earlier cursor has ended within a round. */
            ms->values_at = ms->passed;
            ms->values_if_lost = false;
        }
        mqtt_order_enter(c, ms, ms->passed);
    }
}

void mqtt_sub_restart(struct session *s, struct sub *cursor)
{
    drop_cursor(mqtt_conn(s), mqtt_sub_of(cursor));
}

void mqtt_subs_retry(struct mqtt_conn *c)
{
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (!mqtt_sub_is_shared(ms)) break;
        if (ms->must_rejoin && ms->cursor != NULL) drop_cursor(c, ms);
        ms->must_rejoin = false;
    }
    if (c->work == NULL || dun_list_empty(&c->work->failed)) return;
    dun_list_splice(&c->work->unplaced, &c->work->failed);
    session_wake(c->session);
}

void mqtt_subs_review(struct mqtt_conn *c)
{
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (ms->cursor == NULL) continue;
        struct dun_slice channel = sub_channel(ms->cursor);
        ms->reads_all = mqtt_permit_hides_nothing(c, channel);
        if ((pattern_is(channel) && !sub_namespace(ms->cursor)->allow_wildcards) ||
            (mqtt_sub_is_shared(ms) && !mqtt_permit_shares(c, channel)))
            drop_cursor(c, ms);
    }
}

void mqtt_subs_place(struct mqtt_conn *c)
{
    struct session *s = c->session;
    struct mqtt_work *w = c->work;
    while (s->phase == SESSION_OPEN && !dun_list_empty(&w->unplaced) && s->waiting < PLACING_MAX)
        place(c, DUN_CONTAINER(dun_list_pop(&w->unplaced), struct mqtt_sub, in_queue));
    /* The hub also waits for pages, and wakes nobody after those. */
    if (s->phase == SESSION_OPEN && !dun_list_empty(&w->unplaced))
        session_arm(s, session_now_s(s->hub) + 1);
}

/* Takes all subscriptions to @channel out of the stored session, which would otherwise resume them. */
static void forget_stored(struct mqtt_conn *c, struct dun_slice channel)
{
    struct dun_slice filter = channel;
    struct dun_buf commands = {0};
    (void)dun_slice_take(&filter, ':');
    if (c->state != MQTT_CONNECTED || c->expiry_s == 0 || !mqtt_conn_may_submit(c)) return;
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (ms->position == NULL || !dun_slice_eq(pattern_of(mqtt_sub_filter(ms)), filter))
            continue;
        if (mqtt_sub_is_shared(ms)) mqtt_position_save(ms->position, true, &commands);
        session_entry_write(&commands, &(struct session_entry){.type = SESSION_UNSUBSCRIBE,
                                                               .id = ms->position->id});
    }
    if (commands.len != 0) (void)mqtt_conn_submit(c, 0, &commands);
}

void mqtt_sub_unsubscribe(struct session *s, struct sub *cursor)
{
    struct mqtt_conn *c = mqtt_conn(s);
    mqtt_log(c, "mqtt_closed", mqtt_sub_filter(mqtt_sub_of(cursor)),
             (struct mqtt_problem){MQTT_ADMINISTRATIVE, "the server API has ended a subscription"});
    forget_stored(c, sub_channel(cursor));
    if (s->phase != SESSION_OPEN) return;
    /* MQTT has no other way to tell a client. */
    mqtt_conn_close(
        c, (struct mqtt_problem){MQTT_ADMINISTRATIVE, "the server has ended a subscription"});
}

/* ---- notices ---- */

void mqtt_sub_restore_window(struct mqtt_conn *c, const struct session_entry *e)
{
    const struct mqtt_sub *ms = DUN_ITEM(dun_list_last(&c->subs), struct mqtt_sub, in_conn);
    if (ms != NULL && ms->position->id == e->id) (void)mqtt_position_adopt(ms->position, e);
}

void mqtt_sub_restore(struct mqtt_conn *c, const struct session_entry *e)
{
    struct mqtt_sub *ms = add_sub(c, e->filter, (uint32_t)e->id);
    struct mqtt_position *p = ms->position;
    ms->options = (uint8_t)e->options;
    ms->identifier = (uint32_t)e->identifier;
    ms->passed = p->saved = e->seq;
    ms->owes_values = p->saved_owes_values = p->repeats_values =
        (e->flags & SESSION_OWES_VALUES) != 0;
}

static bool is_forbidden(const struct mqtt_conn *c, const struct mqtt_sub *ms)
{
    char text[DUN_CHANNEL_MAX];
    struct dun_slice channel;
    struct access_grant grant;
    bool fits = mqtt_channel_of(c, pattern_of(mqtt_sub_filter(ms)), text, &channel);
    dun_err e = fits ? decide(c, mqtt_sub_filter(ms), channel, true, &grant) : DUN_E_NAME;
    if (e == DUN_OK || e == DUN_E_OVERLOADED) return false;
    mqtt_log_refusal(c, mqtt_sub_filter(ms), problem_of_access(c, e));
    return true;
}

void mqtt_subs_resume(struct mqtt_conn *c, const struct session_entry *e, struct dun_buf *commands)
{
    DUN_LIST_EACH_SAFE (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (is_forbidden(c, ms)) {
            session_entry_write(commands, &(struct session_entry){.type = SESSION_UNSUBSCRIBE,
                                                                  .id = ms->position->id});
            mqtt_sub_remove(c, ms);
            continue;
        }
        /* A subscription from before the route stays, since older messages may wait for it. */
        if (goes_direct(c, mqtt_sub_filter(ms)))
            mqtt_log_refusal(c, mqtt_sub_filter(ms), GOES_DIRECT);
        ms->position->sent_to = e->sent_to;
        ms->position->resumed_at = e->seq;
        if (ms->position->is_shared || (ms->options & MQTT_OPTION_QOS) == 0) ms->passed = e->seq;
        if ((e->flags & SESSION_NEW_EPOCH) != 0) mqtt_report_gap(c, ms, HUB_GAP_EPOCH_CHANGED);
        if (ms->position->repeats_values) ms->values_at = e->seq;
        mqtt_order_enter(
            c, ms, ms->values_at != 0 && ms->values_at < ms->passed ? ms->values_at : ms->passed);
    }
}

void mqtt_sub_move_slot(struct mqtt_conn *c, const struct session_entry *e)
{
    DUN_LIST_EACH (ms, &c->subs, struct mqtt_sub, in_conn) {
        if (!mqtt_sub_is_shared(ms)) return;
        if (ms->position->id != e->id) continue;
        if (e->type == SESSION_SAVE_OFFERED) {
            mqtt_position_returned(ms->position, e);
        } else if (e->type == SESSION_RECALLED) {
            mqtt_position_recall(ms->position, e);
            mqtt_order_wake(ms); /* Its next message may have gone with the slot. */
        } else if ((e->type == SESSION_LENT ? mqtt_position_borrow
                                            : mqtt_position_adopt)(ms->position, e) &&
                   ms->cursor != NULL) {
            drop_cursor(c, ms);
            mqtt_subs_retry(c);
        }
        return;
    }
}
