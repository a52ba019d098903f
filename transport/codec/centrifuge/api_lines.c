/* transport/codec/centrifuge/api_lines.c: see the header. */
#include "transport/codec/centrifuge/api_lines.h"

#include "base/assert.h"

#include <strings.h>

/* A method may also be given by its place in this list. Without a method, a command publishes. */
static const char *const methods[] = {"publish",     "broadcast",
                                      "unsubscribe", "disconnect",
                                      "presence",    "presence_stats",
                                      "history",     "history_remove",
                                      "channels",    "info",
                                      "rpc",         "subscribe",
                                      "refresh",     NULL,
                                      "connections"};

struct members {
    uint32_t id;
    struct dun_slice method, params;
};

static const struct json_field fields[] = {
    {"id", JSON_FIELD_U32, offsetof(struct members, id)},
    {"method", JSON_FIELD_RAW, offsetof(struct members, method)},
    {"params", JSON_FIELD_RAW, offsetof(struct members, params)},
};

static const char *method_named(struct dun_slice quoted)
{
    for (size_t i = 0; i < DUN_COUNT(methods); i++)
        if (methods[i] != NULL && strlen(methods[i]) == quoted.len - 2 &&
            strncasecmp(methods[i], (const char *)quoted.data + 1, quoted.len - 2) == 0)
            return methods[i];
    return NULL;
}

const char *api_line_read(struct dun_slice command, struct api_line *out)
{
    struct members m = {.method = dun_slice_str("0")};
    struct dun_buf no_texts = {0};
    uint32_t number = 0;
    if (json_obj_read_any_case(command, fields, DUN_COUNT(fields), &no_texts, &m) != DUN_OK)
        return "each command must be {\"method\": string, \"params\": {...}}, and its id an "
               "integer";
    *out = (struct api_line){.id = m.id, .params = m.params};
    if (json_type_of(m.method) == JSON_STRING) {
        out->method = method_named(m.method);
        return out->method == NULL ? "no method has this name" : NULL;
    }
    if (json_get_u32(m.method, &number) != DUN_OK) return "method is neither a name nor a number";
    if (number < DUN_COUNT(methods)) out->method = methods[number];
    return NULL;
}

/* The bytes up to the brace that closes the first object; all, if there is none. Not validated. */
static size_t first_object_len(struct dun_slice text)
{
    size_t depth = 0;
    bool in_string = false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (in_string) {
            i += c == '\\';
            in_string = c != '"';
        } else if (c == '}' && depth <= 1) {
            return i + 1;
        } else {
            depth = depth + (c == '{') - (c == '}');
            in_string = c == '"';
        }
    }
    return text.len;
}

static const char no_object[] = "a command is not a JSON object";

static const char *add_command(struct dun_slice command, struct json_arr *to)
{
    struct api_line line;
    dun_err e = json_check_type(command, JSON_OBJECT);
    if (e == DUN_E_TOO_BIG) return "a command has more than 56 nested levels";
    if (e != DUN_OK) return no_object;
    json_arr_next(to);
    dun_buf_slice(to->b, command);
    return api_line_read(command, &line);
}

dun_err api_lines_decode(struct dun_slice body, struct dun_buf *out, struct api_refusal *why)
{
    struct json_arr commands = json_arr_begin(out);
    struct dun_slice rest = body.len == 0 ? body : json_trim(body);
    const uint8_t *last = rest.data;
    const char *wrong = rest.len == 0 ? "the body has no command" : NULL;
    for (uint32_t count = 0; wrong == NULL && rest.len > 0; count++) {
        size_t len = first_object_len(rest);
        last = rest.data;
        wrong = count == API_LINES_MAX ? "more than 16384 commands"
                                       : add_command(dun_slice(rest.data, len), &commands);
        rest = dun_slice(rest.data + len, rest.len - len);
    }
    json_arr_end(&commands);
    if (wrong == NULL) return DUN_OK;
    *why = (struct api_refusal){.code = CMD_ERR_BAD_REQUEST, .detail = wrong};
    if (wrong == no_object) {
        why->invalid = body;
        why->invalid_from = (size_t)(last - body.data);
    }
    return DUN_E_MALFORMED;
}

void api_line_write(struct dun_buf *b, uint32_t id, struct dun_slice reply)
{
    DUN_ASSERT(reply.len > 2 && reply.data[0] == '{');
    dun_buf_byte(b, '{');
    if (id != 0) dun_buf_printf(b, "\"id\":%u,", id);
    dun_buf_slice(b, dun_slice(reply.data + 1, reply.len - 1));
}
