/* transport/protocol/api/api_values.c: see the header. */
#include "transport/protocol/api/api_values.h"

#include "base/assert.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/hub/log/epoch.h"
#include "transport/hub/log/listing.h"
#include "transport/hub/publish/pending.h"
#include "transport/protocol/api/values_request.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/explain.h"

#include <stdio.h>

/* ---- results ---- */

/* Says why a page may not have what its caller expects, or returns "". */
static const char *warning_of(const struct hub *h, const struct log_page *page,
                              const struct value_list *list)
{
    const struct hub_namespace *ns = listing_namespace(h, list->text);
    if (list->fed && !h->sources.relays_feeds) {
        struct hub_reading reading = h->ops.feeds->reading(h->ops.feeds->ctx);
        if (reading.filling || reading.failing != 0)
            return "this peer has not read all its Kafka topics in full, so values may be missing";
    }
    if (page->count != 0) return "";
    if (list->selector != VALUES_BY_PATTERN &&
        (pattern_stem(list->text).len < list->text.len ||
         strchr("*>#+", list->text.data[list->text.len - 1])))
        return "a channel or prefix is plain text, without wildcards";
    if (ns != NULL && (ns->latest || hub_namespace_is_tree(ns))) return "";
    if (store_namespace_of(list->text, true).len == 0)
        return "without a ':' this selects only in the default namespace, which has no last_value";
    return ns == NULL ? "this namespace is not configured" : "this namespace has no last_value";
}

static void write_value(const struct hub *h, struct json_arr *values, const struct store_msg *m)
{
    char epoch[SUB_EPOCH_MAX];
    struct json_obj o = json_arr_object(values);
    sub_epoch_text(m->epoch, epoch);
    json_obj_text(&o, "channel", store_msg_origin(m));
    cmd_json_write_payload(&o, m->data);
    json_obj_raw(&o, "tags", store_tags_text(store_msg_tags(m)));
    json_obj_u64(&o, "offset", m->seq);
    json_obj_str(&o, "epoch", epoch);
    json_obj_u64(&o, "time", hub_msg_time_ms(h, m));
    json_obj_end(&o);
}

static void write_result(const struct hub *h, struct dun_buf *b, const struct log_page *page,
                         const struct value_list *rest, bool names_only)
{
    struct dun_buf cursor = {0};
    struct json_obj reply = json_obj_begin(b);
    struct json_obj result = json_obj_object(&reply, "result");
    struct json_arr items = json_obj_array(&result, names_only ? "channels" : "values");
    for (uint32_t i = 0; i < page->count; i++) {
        if (names_only)
            json_arr_text(&items, store_msg_origin(page->msgs[i]));
        else
            write_value(h, &items, page->msgs[i]);
    }
    json_arr_end(&items);
    if (page->position.partial) values_request_write_cursor(&cursor, rest);
    json_obj_text(&result, "cursor", dun_buf_view(&cursor));
    json_obj_text(&result, "warning", dun_slice_str(warning_of(h, page, rest)));
    json_obj_end(&result);
    json_obj_end(&reply);
    dun_buf_deinit(&cursor);
}

static void send_page(struct session *s, const struct log_page *page, const struct value_list *rest,
                      bool names_only)
{
    if (page->err == DUN_OK) {
        write_result(s->hub, api_call_body(s), page, rest, names_only);
        api_call_answer(s, 200);
    } else if (rest->fed) {
        api_call_unavailable(s,
                             "refused: the topic has not been read yet, or cannot be; try again, "
                             "or ask another peer");
    } else {
        api_call_unavailable(s, "refused: this peer could not confirm that its values are current; "
                                "try again, or ask another one");
    }
    session_resume(s);
}

static void send_values(struct session *s, const struct log_page *page,
                        const struct value_list *rest)
{
    send_page(s, page, rest, false);
}

static void send_names(struct session *s, const struct log_page *page,
                       const struct value_list *rest)
{
    send_page(s, page, rest, true);
}

/* ---- removal ---- */

static void end_removal(struct session *s)
{
    struct api_call *call = api_call(s);
    dun_err e = call->removal.err;
    char detail[EXPLAIN_SIZE + 128];
    if (e == DUN_OK) {
        dun_buf_slice(api_call_body(s), dun_buf_view(&call->removal.result));
        api_call_answer(s, 200);
    } else {
        snprintf(
            detail, sizeof detail,
            "only %u deletions of this page are confirmed, and it is safe to repeat the call: %s",
            call->count, e == DUN_E_TIMEOUT ? dun_err_text(e) : explain_publish_error(e));
        if (e == DUN_E_UNREADY || e == DUN_E_OVERLOADED)
            api_call_unavailable(s, detail);
        else
            api_call_error(s, convert_error(e), detail);
    }
}

static void on_deleted(struct session *s, uint32_t tag, const struct node_reply *r)
{
    struct api_call *call = api_call(s);
    (void)tag;
    DUN_ASSERT(call->outstanding > 0);
    call->count += r->err == DUN_OK;
    if (call->removal.err == DUN_OK) call->removal.err = r->err;
    if (--call->outstanding == 0)
        end_removal(s);
    else
        proto_http_wait(s, &call->http); /* progress extends the deadline */
}

static void delete_value(struct session *s, struct dun_slice channel, struct dun_slice partition)
{
    struct api_call *call = api_call(s);
    call->removal.err = pending_delete(s->hub, s, channel, partition);
    call->outstanding += call->removal.err == DUN_OK;
}

static void remove_page(struct session *s, const struct log_page *page,
                        const struct value_list *rest)
{
    struct api_call *call = api_call(s);
    if (page->err != DUN_OK) {
        send_names(s, page, rest);
        return;
    }
    call->http.replied = on_deleted;
    call->count = call->outstanding = 0;
    call->removal.err = DUN_OK;
    call->removal.result.len = 0;
    write_result(s->hub, &call->removal.result, page, rest, true);
    for (uint32_t i = 0; i < page->count && call->removal.err == DUN_OK; i++)
        delete_value(s, store_msg_origin(page->msgs[i]),
                     rest->fed ? store_msg_info(page->msgs[i]) : dun_slice("", 0));
    /* Kafka may have a value for the key that this peer has not read yet, or has evicted. */
    if (page->count == 0 && rest->fed && rest->selector == VALUES_OF_CHANNEL)
        delete_value(s, rest->text, dun_slice("", 0));
    if (call->outstanding != 0) return;
    end_removal(s);
    session_resume(s);
}

/* ---- requests ---- */

static dun_err begin_listing(struct session *s, struct dun_slice body, bool removes,
                             struct api_refusal *why)
{
    struct values_request q;
    dun_err e = values_request_decode(body, removes, &s->hub->scratch, &q, why);
    if (e != DUN_OK) return e;
    const struct hub_namespace *ns = listing_namespace(s->hub, q.list.text);
    q.list.fed = ns != NULL && ns->source != HUB_SOURCE_CLUSTER;
    if (api_call(s)->batch && q.list.selector != VALUES_OF_CHANNEL) session_charge(s, WORK_TURN);
    if (q.list.fed && !ns->latest)
        api_call_error(s, CMD_ERR_NOT_AVAILABLE,
                       "a Kafka namespace has last values only with kafka_latest");
    else if (q.list.fed && removes && !hub_source_takes(ns->source))
        api_call_error(s, CMD_ERR_NOT_AVAILABLE,
                       "this namespace only reads from Kafka; set kafka_direction: both, or write "
                       "the tombstones with your own producer");
    else
        listing_ask(s, &q.list, !removes ? send_values : q.dry_run ? send_names : remove_page);
    return DUN_OK;
}

dun_err api_values(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return begin_listing(s, body, false, why);
}

dun_err api_values_remove(struct session *s, struct dun_slice body, struct api_refusal *why)
{
    return begin_listing(s, body, true, why);
}
