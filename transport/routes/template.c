/* transport/routes/template.c: see the header. */
#include "transport/routes/template.h"

#include "transport/codec/mqtt.h"

static struct template_part placeholder_of(struct dun_slice inner)
{
    static const char *const names[] = {[TEMPLATE_TOPIC] = "topic", [TEMPLATE_LEVEL] = "level",
                                        [TEMPLATE_USER] = "user",   [TEMPLATE_CLIENT] = "client",
                                        [TEMPLATE_KEY] = "key",     [TEMPLATE_HEADER] = "header"};
    bool has_colon = dun_slice_has(inner, ':');
    struct dun_slice name = dun_slice_take(&inner, ':');
    struct template_part p = {.type = TEMPLATE_TOPIC, .text = inner};
    while (p.type < TEMPLATE_MISTAKE && !dun_slice_is(name, names[p.type]))
        p.type++;
    bool is_valid = p.type == TEMPLATE_LEVEL || p.type == TEMPLATE_HEADER
                        ? inner.len != 0 && !dun_slice_has(inner, '{')
                        : !has_colon;
    for (size_t i = 0; p.type == TEMPLATE_LEVEL && i < inner.len; i++) {
        is_valid = is_valid && i < 3 && inner.data[i] >= '0' && inner.data[i] <= '9';
        if (is_valid) p.level = p.level * 10 + (uint64_t)(inner.data[i] - '0');
    }
    if (!is_valid) p.type = TEMPLATE_MISTAKE;
    return p;
}

bool template_next(struct dun_slice *rest, struct template_part *out)
{
    const uint8_t *at = rest->data;
    size_t len = 0;
    if (rest->len == 0) return false;
    while (len < rest->len && at[len] != '{' && at[len] != '}')
        len++;
    *out = (struct template_part){.type = TEMPLATE_TEXT, .text = dun_slice(at, len)};
    if (len == 0 && rest->len > 1 && at[1] == at[0]) {
        out->text.len = 1;
        len = 2;
    } else if (len == 0) {
        const uint8_t *end = at[0] == '{' ? memchr(at, '}', rest->len) : NULL;
        len = end == NULL ? rest->len : (size_t)(end - at) + 1;
        out->type = TEMPLATE_MISTAKE;
        if (end != NULL) *out = placeholder_of(dun_slice(at + 1, len - 2));
    }
    *rest = dun_slice(at + len, rest->len - len);
    return true;
}

/* Other brokers write placeholders in these ways, which would pass as text. */
static bool has_foreign_placeholder(struct dun_slice template)
{
    while (template.len != 0) {
        struct dun_slice level = dun_slice_take(&template, '/');
        if (dun_slice_is(level, "%c") || dun_slice_is(level, "%u")) return true;
        if (level.len != 0 && memmem(level.data, level.len, "${", 2) != NULL) return true;
    }
    return false;
}

const char *template_key_mistake(struct dun_slice key, struct dun_slice filter)
{
    uint64_t levels = 1;
    if (has_foreign_placeholder(key))
        return "write a placeholder as {client} or {user}, without $ or %";
    for (size_t i = 0; i < filter.len; i++)
        levels += filter.data[i] == '/';
    for (struct template_part p; template_next(&key, &p);) {
        if (p.type >= TEMPLATE_KEY)
            return "write only {level:N}, {topic}, {user} or {client} in braces, and {{ or }} for "
                   "a brace";
        if (p.type == TEMPLATE_LEVEL && p.level == 0) return "the first level is {level:1}";
        if (p.level > levels && !dun_slice_has(filter, '#'))
            return "the filter has no such level; the first is {level:1}";
    }
    return NULL;
}

const char *template_to_mistake(struct dun_slice to)
{
    bool is_first_level = true;
    if (to.len == 0 || !mqtt_is_safe_text(to)) return "write a topic such as cars/{key}/command";
    if (has_foreign_placeholder(to)) return "write a placeholder as {key}, without $ or %";
    if (dun_slice_starts(to, "$share/")) return "no topic begins with $share/; write another level";
    for (struct template_part p; template_next(&to, &p);) {
        if (p.type == TEMPLATE_TEXT) {
            if (dun_slice_has(p.text, '+') || dun_slice_has(p.text, '#'))
                return "a topic has no wildcard; write {key} or {header:NAME} in its place";
            is_first_level = is_first_level && !dun_slice_has(p.text, '/');
        } else if (p.type != TEMPLATE_TOPIC && p.type != TEMPLATE_KEY &&
                   p.type != TEMPLATE_HEADER) {
            return "write only {key}, {topic} or {header:NAME} in braces, and {{ or }} for a brace";
        } else if (is_first_level) {
            return "begin with a fixed level, as in cars/{key}, so that Kafka's writers reach only "
                   "that branch";
        }
    }
    return NULL;
}

void template_write_filter(struct dun_buf *out, struct dun_slice to)
{
    size_t level_at = out->len;
    bool is_wildcard = false;
    for (struct template_part p; template_next(&to, &p);) {
        if (p.type != TEMPLATE_TEXT) {
            out->len = level_at;
            dun_buf_byte(out, '+');
            is_wildcard = true;
        }
        for (size_t i = 0; p.type == TEMPLATE_TEXT && i < p.text.len; i++) {
            if (p.text.data[i] == '/') is_wildcard = false;
            if (!is_wildcard) dun_buf_byte(out, p.text.data[i]);
            if (p.text.data[i] == '/') level_at = out->len;
        }
    }
}
