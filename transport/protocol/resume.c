/* transport/protocol/resume.c: see the header. */
#include "transport/protocol/resume.h"

#include "transport/codec/json.h"

static const struct dun_slice unknown = {(const uint8_t *)"?", 1};

size_t resume_size(struct dun_slice channel)
{
    struct dun_buf name = {0};
    http_encode(&name, channel);
    size_t size = name.len + SUB_EPOCH_MAX + strlen("::18446744073709551615");
    dun_buf_deinit(&name);
    return size;
}

bool resume_fits(const struct session *s)
{
    size_t size = 0;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub))
        size += resume_size(sub_channel(sub)) + sub_position_excess(sub);
    return size <= RESUME_MAX;
}

void resume_write(const struct session *s, struct dun_buf *out)
{
    size_t start = out->len;
    for (const struct sub *sub = sub_first(s); sub != NULL; sub = sub_next(sub)) {
        const struct sub_terms terms = sub_terms(sub);
        if (!terms.gets_gaps || !terms.numbered || sub_is_placing(sub)) continue;
        if (out->len - start > RESUME_MAX) return;
        if (out->len > start) dun_buf_byte(out, ',');
        http_encode(out, sub_channel(sub));
        dun_buf_byte(out, ':');
        uint64_t offset = sub_write_position(sub, out);
        dun_buf_byte(out, ':');
        dun_buf_u64(out, offset);
    }
}

void resume_send_id(struct session *s, struct sub *sub)
{
    (void)sub;
    struct dun_buf b = {0};
    dun_buf_str(&b, "id: ");
    size_t start = b.len;
    resume_write(s, &b);
    if (b.len - start > RESUME_MAX) b.len = start;
    dun_buf_byte(&b, '\n');
    session_out_move(s, &b);
}

struct dun_slice resume_of_request(const struct http_request *req, struct dun_buf *scratch)
{
    struct dun_slice id;
    if (!http_find(&req->headers, "Last-Event-ID", &id) || id.len == 0) {
        dun_err e = http_query(req->query, "last_event_id", scratch, &id);
        if (e != DUN_OK) return e == DUN_E_UNKNOWN ? dun_slice("", 0) : unknown;
    }
    for (size_t i = 0; i < id.len; i++)
        if (id.data[i] < ' ' || id.data[i] > '~') return unknown;
    return id.len > RESUME_MAX ? unknown : id;
}

static bool parse_position(struct dun_slice text, struct sub_resume *r)
{
    r->recover = true;
    r->epoch = dun_slice_take(&text, ':');
    return r->epoch.len > 0 && json_check_type(text, JSON_NUMBER) == DUN_OK &&
           json_get_u64(json_trim(text), &r->seq) == DUN_OK;
}

void resume_position(struct dun_slice text, struct sub_resume *r)
{
    if (text.len > 0 && !parse_position(text, r)) r->epoch = unknown;
}

void resume_find(struct dun_slice token, struct dun_slice channel, struct sub_resume *r)
{
    struct dun_buf scratch = {0};
    for (bool found = false; token.len > 0 && !found; scratch.len = 0) {
        struct dun_slice entry = dun_slice_take(&token, ','), name;
        struct sub_resume at = *r;
        bool ok = http_decode_segment(dun_slice_take(&entry, ':'), &scratch, &name) == DUN_OK &&
                  parse_position(entry, &at);
        found = ok && dun_slice_eq(name, channel);
        if (found) *r = at;
        if (!ok) resume_position(unknown, r); /* it may have been this channel's */
    }
    dun_buf_deinit(&scratch);
}
