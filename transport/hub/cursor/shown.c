/* transport/hub/cursor/shown.c: see the header. */
#include "transport/hub/cursor/shown.h"

#include "store/envelope.h"
#include "store/pattern.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"
#include "transport/codec/utf8.h"

static bool is_in_tree(const struct store_msg *m)
{
    return pattern_in_tree(dun_slice(m->channel, m->channel_len));
}

/* Outside trees, only the messages of a pattern get tags from us. */
static bool may_differ(const struct store_msg *m)
{
    return m->is_alias || m->retained || is_in_tree(m);
}

static bool is_ours(const struct store_msg *m, struct dun_slice key)
{
    return (m->is_alias && json_key_is(key, "channel")) || json_key_is(key, "retained") ||
           json_key_is(key, "encoding") || (m->skipped && json_key_is(key, "skipped"));
}

/* Appends nothing if there are no tags. @encoding may be NULL. */
static void write_tags(const struct store_msg *m, const char *encoding, struct dun_buf *b)
{
    size_t start = b->len;
    struct json_obj o = json_obj_begin(b);
    struct json_iter it;
    struct json_member tag;
    if (m->is_alias) json_obj_text(&o, "channel", store_msg_origin(m));
    if (m->retained) json_obj_str(&o, "retained", "true");
    if (m->skipped) json_obj_str(&o, "skipped", "true");
    if (encoding != NULL) json_obj_str(&o, "encoding", encoding);
    struct dun_slice tags = store_tags_text(store_msg_tags(m));
    bool has_tags = tags.len != 0 && json_object(tags, &it) == DUN_OK;
    while (has_tags && json_next_member(&it, &tag)) {
        if (is_ours(m, tag.key)) continue;
        dun_buf_str(b, o.any ? ",\"" : "\"");
        dun_buf_slice(b, tag.key);
        dun_buf_str(b, "\":");
        dun_buf_slice(b, tag.value);
        o.any = true;
    }
    bool any = o.any;
    json_obj_end(&o);
    if (!any) b->len = start;
}

struct dun_slice shown_tags(const struct store_msg *m, struct dun_buf *scratch)
{
    if (!may_differ(m)) return store_msg_tags(m);
    write_tags(m, NULL, scratch);
    return dun_buf_view(scratch);
}

/* Other control characters would take six bytes each in a JSON string. */
static bool is_text(struct dun_slice bytes)
{
    static const uint8_t blanks[] = {'\n', '\r', '\t'};
    for (size_t i = 0; i < bytes.len; i++)
        if (bytes.data[i] < ' ' && memchr(blanks, bytes.data[i], sizeof blanks) == NULL)
            return false;
    return utf8_valid(bytes);
}

/* Returns the value of the tag `encoding`. */
static const char *write_as_string(struct dun_slice bytes, struct dun_buf *b)
{
    if (is_text(bytes)) {
        json_write_string(b, bytes);
        return "text";
    }
    dun_buf_byte(b, '"');
    base64_write(b, bytes);
    dun_buf_byte(b, '"');
    return "base64";
}

const struct store_msg *shown_message(const struct store_msg *m, bool json)
{
    enum { OUR_TAGS = 64 };
    bool converts = json && payload_is_binary(m->data);
    if (!may_differ(m) || (!converts && !m->is_alias && !m->retained && m->tags_len == 0)) return m;
    struct dun_buf b = {0};
    const char *encoding = NULL;
    store_msg_begin(&b, dun_slice(m->channel, m->channel_len),
                    store_msg_payload_bytes(m) + store_msg_origin(m).len + OUR_TAGS);
    size_t start = b.len;
    if (converts)
        encoding = write_as_string(payload_bytes(m->data), &b);
    else
        dun_buf_slice(&b, m->data);
    size_t data_len = b.len - start;
    write_tags(m, encoding, &b);
    size_t tags_len = b.len - start - data_len;
    dun_buf_slice(&b, store_msg_info(m));
    struct store_msg *shown = store_msg_take(&b);
    store_msg_divide(shown, data_len, tags_len, m->info_len);
    shown->seq = m->seq;
    shown->prev_seq = m->prev_seq;
    shown->epoch = m->epoch;
    shown->time_ms = m->time_ms;
    return shown;
}
