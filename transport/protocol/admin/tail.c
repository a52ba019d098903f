/* transport/protocol/admin/tail.c: see the header. */
#include "transport/protocol/admin/tail.h"

#include "store/pattern.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"
#include "transport/hub/cursor/sub.h"
#include "transport/hub/log/log.h"
#include "transport/protocol/api/api.h"
#include "transport/protocol/http.h"

enum {
    MESSAGES_S_MAX = 50,
    TEXT_MAX = 2048, /* bytes that are shown of a message */
    LIFETIME_S = 60
};

struct tail {
    uint64_t second;
    struct dun_blob *key;
    uint32_t scopes; /* that the key needs */
    uint32_t count;  /* messages in that second */
    bool too_fast;
};

static void end_tail(struct session *s, const char *why)
{
    struct dun_buf b = {0};
    dun_buf_printf(&b, "{\"end\":\"%s\"}\n", why);
    session_out_move(s, &b);
    session_finish(s, PROTO_HTTP_FINISH_S);
}

/* The payload goes as text, so that it can be cut, and the page does not round its numbers. */
static void write_message(const struct hub_encoding *by, const struct hub *h,
                          const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                          bool history, struct dun_buf *out)
{
    (void)by;
    (void)before;
    (void)epoch;
    struct dun_slice text = m->data;
    if (text.len > TEXT_MAX) text.len = TEXT_MAX;
    while (text.len > 0 && text.len < m->data.len && (text.data[text.len] & 0xc0) == 0x80)
        text.len--;
    struct json_obj o = json_obj_begin(out);
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    /* Outside trees, only the messages of a pattern are aliases. */
    if (pattern_in_tree(name) ? pattern_is(name) : m->is_alias)
        json_obj_text(&o, "channel", store_msg_origin(m));
    json_obj_u64(&o, "offset", history ? m->seq : 0);
    json_obj_u64(&o, "time", hub_msg_time_ms(h, m));
    json_obj_u64_always(&o, "bytes", payload_bytes(m->data).len);
    if (!payload_is_binary(m->data)) json_obj_text(&o, "text", text);
    json_obj_bool(&o, "cut", text.len < m->data.len);
    json_obj_end(&o);
    dun_buf_byte(out, '\n');
}

static void count_message(struct session *s, struct sub *sub)
{
    (void)sub;
    struct tail *t = s->state;
    if (t->second != session_now_s(s->hub)) t->count = 0;
    t->second = session_now_s(s->hub);
    if (++t->count != MESSAGES_S_MAX) return;
    t->too_fast = true;
    session_wake(s); /* a delivery is under way, so it ends in on_input() */
}

static size_t on_input(struct session *s, uint8_t *data, size_t len)
{
    const struct tail *t = s->state;
    (void)data;
    if (t->too_fast) end_tail(s, "too_fast");
    return len;
}

static void on_timer(struct session *s)
{
    end_tail(s, "renew");
}

static void on_close(struct session *s, enum hub_close why)
{
    if (why == HUB_CLOSE_MISSED)
        end_tail(s, "gap");
    else
        end_tail(s, why == HUB_CLOSE_SLOW ? "too_fast" : "unavailable");
}

static void on_started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    (void)sub;
    if (st->err == DUN_OK)
        session_out_copy(s, dun_slice_str("{\"live\":true}\n"));
    else
        end_tail(s, "unavailable");
}

static void on_lost(struct session *s, struct sub *sub, const struct sub_gap *gap)
{
    (void)gap;
    sub_destroy(sub);
    end_tail(s, "gap");
}

static void on_review(struct session *s)
{
    const struct tail *t = s->state;
    if ((proto_api_key_scopes(s->hub->options, dun_blob_text(t->key)) & t->scopes) != t->scopes)
        end_tail(s, "denied");
}

static void free_tail(struct session *s)
{
    struct tail *t = s->state;
    dun_blob_unref(t->key);
    dun_free(t);
}

static const struct hub_encoding encoding = {.message = write_message, .precede = count_message};
static const struct protocol protocol_tail = {.input = on_input,
                                              .timer = on_timer,
                                              .close = on_close,
                                              .deinit = free_tail,
                                              .review = on_review,
                                              .started = on_started,
                                              .lost = on_lost};

void tail_begin(struct session *s, struct dun_slice channel, const struct hub_namespace *ns,
                struct dun_slice key, uint32_t scopes)
{
    if (!s->hub->mode.serving || s->hub->mode.stopping) {
        proto_http_text(s, 503, "this peer is not ready; try another\n", "Retry-After: 1\r\n");
        return;
    }
    struct sub_options options = {.positioned = hub_log_has_history(s->hub, ns, channel)};
    proto_http_stream(s, "application/x-ndjson");
    struct tail *t = dun_calloc(1, sizeof *t);
    dun_blob_set(&t->key, key);
    t->scopes = scopes;
    session_become(s, &protocol_tail, t);
    s->encoding = &encoding;
    session_arm(s, session_now_s(s->hub) + LIFETIME_S);
    struct sub *sub = sub_create(s, channel, ns, &options);
    if (sub != NULL)
        sub_start(sub, &(struct sub_resume){.skips_values = true, .by_server = true});
    else
        end_tail(s, "unavailable");
}
