/* transport/codec/centrifuge/cmd_split.c: see the header. */
#include "transport/codec/centrifuge/cmd_split.h"

#include "transport/codec/pb.h"

#include <string.h>

enum { POST_DATA = 3 /* the field of EmulationRequest */ };

/* The length of the first command with its framing, or 0 if it is incomplete. */
static size_t first_length(const struct cmd_codec *codec, struct dun_slice bytes)
{
    struct dun_slice rest = bytes;
    uint64_t len;
    if (codec->one_way) return 0; /* its message is one JSON value, which may have line feeds */
    if (codec->binary)
        return pb_take_varint(&rest, &len) && len <= rest.len ? bytes.len - rest.len + len : 0;
    const uint8_t *end = memchr(bytes.data, '\n', bytes.len);
    return end == NULL ? 0 : (size_t)(end - bytes.data) + 1;
}

size_t cmd_split_whole(const struct cmd_codec *codec, const struct cmd_arrived *a)
{
    const uint8_t *data = a->bytes.data;
    size_t len = a->bytes.len, at = 0;
    /* A long line may come in many pieces, so each byte is searched only once. */
    if (!a->last && !codec->binary &&
        (len == a->seen || memchr(data + a->seen, '\n', len - a->seen) == NULL))
        return 0;
    while (at < len) {
        size_t n = first_length(codec, dun_slice(data + at, len - at));
        if (n == 0) return a->last && len - at <= a->command_max ? len : at;
        if (n - strlen(codec->between) > a->command_max) break;
        at += n;
    }
    return at;
}

/* The commands are the text of a JSON string, so the escape \n ends each. */
static bool split_json_post(struct dun_buf *body, struct dun_buf *front)
{
    static const char key[] = "\"data\":\"";
    const uint8_t *found = memmem(body->data, body->len, key, sizeof key - 1);
    if (found == NULL) return false;
    size_t begin = (size_t)(found - body->data) + sizeof key - 1, end = begin;
    for (size_t i = begin; i + 1 < body->len && body->data[i] != '"'; i++)
        if (body->data[i] == '\\' && body->data[++i] == 'n') end = i + 1;
    if (end == begin) return false;
    dun_buf_add(front, body->data, end);
    dun_buf_str(front, "\"}");
    memmove(body->data + begin, body->data + end, body->len - end);
    body->len -= end - begin;
    return true;
}

static bool split_pb_post(const struct cmd_codec *codec, struct dun_buf *body,
                          struct dun_buf *front)
{
    struct dun_slice rest = dun_buf_view(body);
    struct pb_field field;
    uint64_t announced;
    while (rest.len > 0 && rest.data[0] != (POST_DATA << 3 | PB_BYTES))
        if (pb_next(&rest, &field) != DUN_OK) return false;
    if (rest.len == 0) return false;
    size_t head = body->len - rest.len;
    rest = dun_slice(rest.data + 1, rest.len - 1);
    if (!pb_take_varint(&rest, &announced)) return false;
    struct cmd_arrived a = {
        .bytes = dun_slice(rest.data, announced < rest.len ? (size_t)announced : rest.len),
        .command_max = SIZE_MAX};
    size_t whole = cmd_split_whole(codec, &a);
    if (whole == 0) return false;
    struct dun_buf back = {0};
    dun_buf_add(front, body->data, head);
    pb_write_bytes(front, POST_DATA, dun_slice(rest.data, whole));
    dun_buf_add(&back, body->data, head);
    pb_write_head(&back, POST_DATA, (size_t)announced - whole);
    dun_buf_add(&back, rest.data + whole, rest.len - whole);
    dun_buf_deinit(body);
    *body = back;
    return true;
}

bool cmd_split_post(const struct cmd_codec *codec, struct dun_buf *body, struct dun_buf *front)
{
    if (body->len == 0) return false;
    return codec->binary ? split_pb_post(codec, body, front) : split_json_post(body, front);
}
