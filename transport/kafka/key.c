/* transport/kafka/key.c: see the header. */
#include "transport/kafka/key.h"

#include "base/assert.h"
#include "transport/codec/json.h"
#include "transport/codec/utf8.h"
#include "transport/kafka/registry.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- integers: big-endian, two's complement ---- */

static size_t width_of(enum kafka_key_kind kind)
{
    return kind == KAFKA_KEY_INT32 ? 4 : 8;
}

static bool integer_to_text(size_t width, struct dun_slice key, uint8_t room[DUN_CHANNEL_MAX],
                            struct dun_slice *out)
{
    if (key.len != width) return false;
    uint64_t bits = key.data[0] >= 0x80 ? UINT64_MAX : 0;
    for (size_t i = 0; i < width; i++)
        bits = bits << 8 | key.data[i];
    int len = snprintf((char *)room, DUN_CHANNEL_MAX, "%" PRId64, (int64_t)bits);
    *out = dun_slice(room, (size_t)len);
    return true;
}

/* Accepts only the form that integer_to_text() writes, so that a key has one channel. */
static bool parse_integer(struct dun_slice text, int64_t *out)
{
    char again[24];
    if (json_check(text) != DUN_OK || json_get_i64(json_trim(text), out) != DUN_OK) return false;
    snprintf(again, sizeof again, "%" PRId64, *out);
    return dun_slice_is(text, again);
}

static bool integer_from_text(size_t width, struct dun_slice text, uint8_t room[DUN_CHANNEL_MAX],
                              struct dun_slice *out)
{
    int64_t value;
    if (!parse_integer(text, &value)) return false;
    if (width == 4 && (value < INT32_MIN || value > INT32_MAX)) return false;
    for (size_t i = 0; i < width; i++)
        room[i] = (uint8_t)((uint64_t)value >> 8 * (width - 1 - i));
    *out = dun_slice(room, width);
    return true;
}

/* ---- JSON ---- */

/* Copies the first name of the dotted *path, and moves *path behind it. false: none is left. */
static bool next_name(const char **path, char name[KAFKA_KEY_FIELD_MAX + 1])
{
    if (*path == NULL || **path == '\0') return false;
    size_t len = strcspn(*path, ".");
    DUN_ASSERT(len <= KAFKA_KEY_FIELD_MAX);
    memcpy(name, *path, len);
    name[len] = '\0';
    *path += len + ((*path)[len] == '.');
    return true;
}

static bool is_json_integer(struct dun_slice value)
{
    for (size_t i = 0; i < value.len; i++)
        if (value.data[i] != '-' && (value.data[i] < '0' || value.data[i] > '9')) return false;
    return true;
}

static bool json_to_text(const char *path, struct dun_slice key, uint8_t room[DUN_CHANNEL_MAX],
                         struct dun_slice *out)
{
    char name[KAFKA_KEY_FIELD_MAX + 1];
    struct registry_frame frame;
    if (registry_read(key, false, &frame)) key = frame.body; /* no JSON text begins like a frame */
    if (json_check(key) != DUN_OK) return false;
    struct json_member field = {.value = json_trim(key)};
    while (next_name(&path, name))
        if (!json_find(field.value, name, &field)) return false;
    *out = field.value;
    if (is_json_integer(field.value)) return true;
    struct dun_buf scratch = {0};
    bool ok = json_get_string(field.value, &scratch, out) == DUN_OK && out->len <= DUN_CHANNEL_MAX;
    if (ok) {
        if (out->len > 0) memcpy(room, out->data, out->len);
        *out = dun_slice(room, out->len);
    }
    dun_buf_deinit(&scratch);
    return ok;
}

static bool json_from_text(const char *path, struct dun_slice text, uint8_t room[DUN_CHANNEL_MAX],
                           struct dun_slice *out)
{
    if (!utf8_valid(text) || (text.len > 0 && memchr(text.data, '\0', text.len) != NULL))
        return false;
    char name[KAFKA_KEY_FIELD_MAX + 1];
    struct dun_buf key = {0};
    size_t depth = 0;
    int64_t number;
    for (; next_name(&path, name); depth++)
        dun_buf_printf(&key, "{\"%s\":", name);
    if (parse_integer(text, &number))
        dun_buf_slice(&key, text);
    else
        json_write_string(&key, text);
    for (; depth > 0; depth--)
        dun_buf_byte(&key, '}');
    *out = dun_slice(room, key.len < DUN_CHANNEL_MAX ? key.len : DUN_CHANNEL_MAX);
    memcpy(room, key.data, out->len);
    dun_buf_deinit(&key);
    return true;
}

bool key_to_text(const struct kafka_key *format, struct dun_slice key,
                 uint8_t room[DUN_CHANNEL_MAX], struct dun_slice *out)
{
    switch (format->kind) {
    case KAFKA_KEY_TEXT: *out = key; return true;
    case KAFKA_KEY_JSON: return json_to_text(format->field, key, room, out);
    case KAFKA_KEY_INT32:
    case KAFKA_KEY_INT64: return integer_to_text(width_of(format->kind), key, room, out);
    }
    DUN_UNREACHABLE();
}

bool key_from_text(const struct kafka_key *format, struct dun_slice text,
                   uint8_t room[DUN_CHANNEL_MAX], struct dun_slice *out)
{
    switch (format->kind) {
    case KAFKA_KEY_TEXT: *out = text; return true;
    case KAFKA_KEY_JSON: return json_from_text(format->field, text, room, out);
    case KAFKA_KEY_INT32:
    case KAFKA_KEY_INT64: return integer_from_text(width_of(format->kind), text, room, out);
    }
    DUN_UNREACHABLE();
}
