/* transport/kafka/names.c: see the header.
 * Compiling makes a list of parts: text, and values between them. Only one value is open, which
 * means that it may contain anything: the key, or without one the last value. The values before it
 * end at the first occurrence of their separator, and those behind it begin after the last one.
 * So a channel's name can be taken apart in one way only. */
#include "transport/kafka/names.h"

#include "base/assert.h"
#include "store/namespace.h"
#include "transport/codec/base64.h"
#include "transport/codec/utf8.h"
#include "transport/kafka/key.h"

#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>

enum {
    CODE_MARK = '~', /* begins an encoded key */
    CODE_MAX = 1 + sodium_base64_ENCODED_LEN(DUN_CHANNEL_MAX, sodium_base64_VARIANT_URLSAFE)
};

static bool is_topic_char(uint8_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '_' || c == '-';
}

static bool is_topic(struct dun_slice s)
{
    if (s.len == 0 || s.len > NAMES_TOPIC_MAX) return false;
    for (size_t i = 0; i < s.len; i++)
        if (!is_topic_char(s.data[i])) return false;
    return true;
}

static struct dun_slice part_text(const struct names *n, const struct names_part *part)
{
    return dun_slice(n->text + part->at, part->len);
}

/* ---- compiling ---- */

struct compiler {
    struct names *n;
    struct names_form *form;
    const char *text, *p;              /* the template, and what is not read yet */
    const char *from[NAMES_PARTS_MAX]; /* where each part begins in the template */
    size_t text_len;                   /* of names.text */
    char *why;
    size_t why_size;
};

/* @at: a place in the template, which is told as its number among the characters. */
__attribute__((format(printf, 3, 4))) static dun_err fail(const struct compiler *c, const char *at,
                                                          const char *fmt, ...)
{
    size_t number = 1;
    for (const char *p = c->text; p < at; p++)
        if ((*p & 0xc0) != 0x80) number++; /* not inside a character */
    int n = snprintf(c->why, c->why_size, "character %zu: ", number);
    va_list ap;
    va_start(ap, fmt);
    if (n > 0 && (size_t)n < c->why_size) vsnprintf(c->why + n, c->why_size - (size_t)n, fmt, ap);
    va_end(ap);
    return DUN_E_CONFIG;
}

static dun_err add(struct compiler *c, enum names_type type, struct dun_slice text)
{
    struct names_form *f = c->form;
    struct names_part *last = f->count == 0 ? NULL : &f->parts[f->count - 1];
    bool joins = type == NAMES_TEXT && last != NULL && last->type == NAMES_TEXT;
    if (text.len + 1 > sizeof c->n->text - c->text_len || (!joins && f->count == NAMES_PARTS_MAX))
        return fail(c, c->p, "the template is too long; shorten it");
    memcpy(c->n->text + c->text_len, text.data, text.len);
    if (joins) {
        last->len = (uint16_t)(last->len + text.len);
    } else {
        c->from[f->count] = c->p;
        f->parts[f->count++] = (struct names_part){
            .type = type, .at = (uint16_t)c->text_len, .len = (uint16_t)text.len};
    }
    c->text_len += text.len;
    if (type == NAMES_HEADER) c->n->text[c->text_len++] = '\0'; /* its lookup takes a string */
    return DUN_OK;
}

static dun_err add_value(struct compiler *c, enum names_type type, struct dun_slice name)
{
    for (uint32_t i = 0; i < c->form->count; i++) {
        const struct names_part *part = &c->form->parts[i];
        if (part->type == type && dun_slice_eq(part_text(c->n, part), name))
            return fail(c, c->p, "this value is there twice; write it once");
    }
    return add(c, type, name);
}

/* p is at a '{' that opens a value. */
static dun_err read_value(struct compiler *c, const struct kafka_rule *r)
{
    static const char header[] = "header:";
    const char *end = strchr(c->p, '}');
    if (end == NULL) return fail(c, c->p, "a '{' without its '}'; write {{ for a brace");
    struct dun_slice word = dun_slice(c->p + 1, (size_t)(end - c->p - 1));
    size_t prefix = sizeof header - 1;
    dun_err e;
    if (dun_slice_is(word, "topic")) {
        e = c->n->topic.len > 0 ? add(c, NAMES_TEXT, c->n->topic)
                                : add_value(c, NAMES_TOPIC, dun_slice("", 0));
    } else if (dun_slice_is(word, "key")) {
        e = add_value(c, NAMES_KEY, dun_slice("", 0));
    } else if (word.len > prefix && memcmp(word.data, header, prefix) == 0) {
        if (r->out)
            return fail(c, c->p,
                        "a client's publish has no headers; write {key}, or only read "
                        "from Kafka");
        e = add_value(c, NAMES_HEADER, dun_slice(word.data + prefix, word.len - prefix));
    } else {
        return fail(c, c->p, "{%.*s} is unknown; write {topic}, {key} or {header:NAME}",
                    word.len < 40 ? (int)word.len : 40, (const char *)word.data);
    }
    c->p = end + 1;
    return e;
}

static dun_err read_parts(struct compiler *c, const struct kafka_rule *r)
{
    while (*c->p != '\0') {
        dun_err e;
        if (*c->p == '{' && c->p[1] != '{') {
            e = read_value(c, r);
        } else if (*c->p == '}' && c->p[1] != '}') {
            return fail(c, c->p, "a '}' without its '{'; write }} for a brace");
        } else {
            e = add(c, NAMES_TEXT, dun_slice(c->p, 1));
            c->p += *c->p == '{' || *c->p == '}' ? 2 : 1;
        }
        if (e != DUN_OK) return e;
    }
    return c->form->count > 0 ? DUN_OK : fail(c, c->p, "it is empty; write " NAMES_DEFAULT);
}

/* The key, or without one the last value. */
static uint32_t find_open(const struct names_form *f)
{
    uint32_t open = f->count;
    for (uint32_t i = 0; i < f->count; i++) {
        if (f->parts[i].type == NAMES_KEY) return i;
        if (f->parts[i].type != NAMES_TEXT) open = i;
    }
    return open;
}

/* Part @i is a value with an end of its own: what separates it from the open one? */
static dun_err separate(struct compiler *c, uint32_t i)
{
    struct names_form *f = c->form;
    struct names_part *part = &f->parts[i];
    const struct names_part *next = i < f->open ? part + 1 : part - 1;
    if (next->type != NAMES_TEXT)
        return fail(c, c->from[i > f->open ? i : i + 1],
                    "nothing separates two values here; write text between them, as '/'");
    struct dun_slice text = part_text(c->n, next);
    part->separator = i < f->open ? text.data[0] : text.data[text.len - 1];
    if (part->type == NAMES_TOPIC && is_topic_char(part->separator))
        return fail(c, c->from[i],
                    "'%c' beside {topic} may be part of a topic's name; separate it by another "
                    "character, as '/' or ':'",
                    part->separator);
    if (part->separator >= 0x80)
        return fail(c, c->from[i], "separate this value by an ASCII character, as '/'");
    return DUN_OK;
}

static dun_err separate_all(struct compiler *c)
{
    struct names_form *f = c->form;
    f->open = find_open(f);
    for (uint32_t i = 0; i < f->count; i++) {
        if (f->parts[i].type == NAMES_TEXT || i == f->open) continue;
        dun_err e = separate(c, i);
        if (e != DUN_OK) return e;
    }
    return DUN_OK;
}

static bool has_topic(const struct names_form *f)
{
    for (uint32_t i = 0; i < f->count; i++)
        if (f->parts[i].type == NAMES_TOPIC) return true;
    return false;
}

/* Are all channels in the rule's namespace, whatever the values are? */
static dun_err check_namespace(struct compiler *c, const char *want)
{
    struct names *n = c->n;
    struct names_form *f = c->form;
    char probe[NAMES_TEXT_MAX + 2];
    if (f->parts[0].type == NAMES_KEY || f->parts[0].type == NAMES_HEADER)
        return fail(c, c->text,
                    "the first character can choose the namespace, so it may not depend on the "
                    "record; begin with text");
    struct dun_slice lead = dun_slice("", 0);
    if (f->parts[0].type == NAMES_TEXT) lead = part_text(n, &f->parts[0]);
    memcpy(probe, lead.data, lead.len);
    memcpy(probe + lead.len, "x:", 2);
    struct dun_slice ns = store_namespace_of(lead, true);
    n->colons = dun_slice_eq(ns, store_namespace_of(dun_slice(probe, lead.len + 2), true));
    for (uint32_t i = 1; i < f->count && !n->colons; i++) {
        struct dun_slice text = part_text(n, &f->parts[i]);
        if (f->parts[i].type == NAMES_TEXT && memchr(text.data, ':', text.len) != NULL)
            return fail(c, c->from[i],
                        "what is before ':' is the namespace, so it may not depend on the record; "
                        "write '/' for ':'%s%s%s",
                        want[0] == '\0' ? "" : ", and begin with \"", want,
                        want[0] == '\0' ? "" : ":\"");
    }
    if (dun_slice_is(ns, want)) return DUN_OK;
    if (want[0] == '\0')
        return fail(c, c->text, "these channels are in namespace \"%.*s\"; write no ':' there",
                    (int)ns.len, (const char *)ns.data);
    return fail(c, c->text, "these channels are not in namespace \"%s\"; begin with \"%s%s\"", want,
                want, strcmp(want, STORE_NAMESPACE_SLASH) == 0 ? "" : ":");
}

/* For records without a key, a "/{key}" at the end is left out. */
static void derive_keyless(struct names *n)
{
    struct names_form *f = &n->keyless;
    *f = n->keyed;
    if (f->open == f->count || f->parts[f->open].type != NAMES_KEY) return;
    struct names_part *before = f->open > 0 ? &f->parts[f->open - 1] : NULL;
    if (f->open < f->count - 1 || before == NULL || n->text[before->at + before->len - 1] != '/') {
        f->count = 0;
        return;
    }
    f->count -= --before->len == 0 ? 2 : 1;
    f->open = find_open(f);
}

dun_err names_compile(struct names *n, const struct kafka_rule *r, char *why, size_t why_size)
{
    struct compiler c = {.n = n,
                         .form = &n->keyed,
                         .text = r->channel,
                         .p = r->channel,
                         .why = why,
                         .why_size = why_size};
    *n = (struct names){.key = r->key, .encode_keys = r->encode_keys};
    if (!utf8_valid(dun_slice_str(r->channel))) return fail(&c, c.p, "it is not UTF-8");
    if (strncmp(r->topic, "re:", 3) != 0) {
        n->topic = dun_slice_str(r->topic);
        if (!is_topic(n->topic))
            return fail(&c, c.p,
                        "\"%.40s\" is no topic; a name has up to %d letters, digits, '.', '_' "
                        "and '-'",
                        r->topic, NAMES_TOPIC_MAX);
    }
    dun_err e = read_parts(&c, r);
    if (e == DUN_OK) e = separate_all(&c);
    if (e != DUN_OK) return e;
    if (n->topic.len == 0 && !has_topic(&n->keyed))
        return fail(&c, c.p, "several topics would share these channels; write {topic} too");
    e = check_namespace(&c, r->ns);
    if (e == DUN_OK) derive_keyless(n);
    return e;
}

dun_err names_check(const struct kafka_rule *r, char *why, size_t why_size)
{
    struct names n;
    return names_compile(&n, r, why, why_size);
}

/* ---- from a record to its channel ---- */

/* May @value be part of a channel's name as it is? */
static bool is_text(const struct names *n, struct dun_slice value)
{
    uint8_t all = 0;
    for (size_t i = 0; i < value.len; i++) {
        uint8_t c = value.data[i];
        if (c == '\0' || (c == ':' && !n->colons)) return false;
        all |= c;
    }
    return all < 0x80 || utf8_valid(value);
}

static bool is_plain_key(const struct names *n, struct dun_slice key)
{
    return is_text(n, key) && !(n->encode_keys && key.len > 0 && key.data[0] == CODE_MARK);
}

static struct dun_slice encode(struct dun_slice key, char code[CODE_MAX])
{
    DUN_ASSERT(key.len <= DUN_CHANNEL_MAX);
    code[0] = CODE_MARK;
    sodium_bin2base64(code + 1, CODE_MAX - 1, key.data, key.len,
                      sodium_base64_VARIANT_URLSAFE_NO_PADDING);
    return dun_slice_str(code);
}

static bool is_header(const struct names *n, const struct names_part *part, struct dun_slice value)
{
    if (value.len == 0) return true;
    if (part->separator != 0 && memchr(value.data, part->separator, value.len) != NULL)
        return false;
    return is_text(n, value);
}

enum names_result names_write(const struct names *n, struct dun_slice topic, struct dun_slice key,
                              const struct names_headers *headers, struct names_channel *out)
{
    const struct names_form *f = key.data != NULL ? &n->keyed : &n->keyless;
    char code[CODE_MAX];
    uint8_t room[DUN_CHANNEL_MAX];
    if (f->count == 0) return NAMES_BAD_KEY;
    out->len = 0;
    for (uint32_t i = 0; i < f->count; i++) {
        const struct names_part *part = &f->parts[i];
        struct dun_slice value = part_text(n, part);
        if (part->type == NAMES_TOPIC) {
            value = topic;
        } else if (part->type == NAMES_KEY) {
            if (n->key.kind != KAFKA_KEY_TEXT && !key_to_text(&n->key, key, room, &key))
                return NAMES_BAD_KEY;
            if (key.len > DUN_CHANNEL_MAX) return NAMES_TOO_LONG;
            value = key;
            if (!is_plain_key(n, key)) {
                if (!n->encode_keys) return NAMES_BAD_KEY;
                value = encode(key, code);
            }
        } else if (part->type == NAMES_HEADER) {
            if (!headers->find(headers->ctx, n->text + part->at, &value)) return NAMES_BAD_HEADER;
            if (value.len > DUN_CHANNEL_MAX) return NAMES_TOO_LONG;
            if (!is_header(n, part, value)) return NAMES_BAD_HEADER;
        }
        if (value.len > sizeof out->text - out->len) return NAMES_TOO_LONG;
        if (value.len > 0) memcpy(out->text + out->len, value.data, value.len);
        out->len += value.len;
    }
    DUN_ASSERT(out->len > 0); /* it begins with text or a topic */
    return NAMES_OK;
}

enum kafka_drop names_drop(enum names_result result)
{
    DUN_ASSERT(result != NAMES_OK);
    return result == NAMES_BAD_KEY ? KAFKA_DROP_BAD_KEY : KAFKA_DROP_BAD_CHANNEL;
}

/* ---- and back ---- */

/* Takes part @i from the front (or the @back) of @rest. */
static bool take(const struct names *n, const struct names_part *part, bool back,
                 struct dun_slice *rest, struct dun_slice *value)
{
    size_t len = part->len;
    if (part->type != NAMES_TEXT) {
        const uint8_t *at = rest->len == 0 ? NULL
                            : back         ? memrchr(rest->data, part->separator, rest->len)
                                           : memchr(rest->data, part->separator, rest->len);
        if (at == NULL) return false;
        len = (size_t)(at - rest->data);
        if (back) len = rest->len - len - 1;
    }
    if (len > rest->len) return false;
    *value = dun_slice(back ? rest->data + rest->len - len : rest->data, len);
    if (!back) rest->data += len;
    rest->len -= len;
    return part->type != NAMES_TEXT || memcmp(value->data, n->text + part->at, len) == 0;
}

/* The bytes of a key from a channel's name. false: names_write() writes no key like this. */
static bool decode(const struct names *n, struct dun_slice text, uint8_t room[DUN_CHANNEL_MAX],
                   struct dun_slice *key)
{
    char code[CODE_MAX];
    size_t len;
    *key = text;
    if (!n->encode_keys || text.len == 0 || text.data[0] != CODE_MARK) return is_plain_key(n, text);
    if (!base64_read(dun_slice(text.data + 1, text.len - 1), BASE64_URL, room, DUN_CHANNEL_MAX,
                     &len))
        return false;
    *key = dun_slice(room, len);
    return !is_plain_key(n, *key) && dun_slice_eq(encode(*key, code), text);
}

static bool read_key(const struct names *n, struct dun_slice part, uint8_t room[DUN_CHANNEL_MAX],
                     struct dun_slice *key)
{
    if (n->key.kind == KAFKA_KEY_TEXT) return decode(n, part, room, key);
    uint8_t text_room[DUN_CHANNEL_MAX];
    struct dun_slice text;
    return decode(n, part, text_room, &text) && key_from_text(&n->key, text, room, key);
}

static bool read_form(const struct names *n, const struct names_form *f, struct dun_slice rest,
                      uint8_t room[DUN_CHANNEL_MAX], struct names_source *out)
{
    struct dun_slice values[NAMES_PARTS_MAX];
    for (uint32_t i = 0; i < f->open; i++)
        if (!take(n, &f->parts[i], false, &rest, &values[i])) return false;
    for (uint32_t i = f->count; i > f->open + 1; i--)
        if (!take(n, &f->parts[i - 1], true, &rest, &values[i - 1])) return false;
    if (f->open < f->count)
        values[f->open] = rest;
    else if (rest.len > 0)
        return false;
    *out = (struct names_source){.topic = n->topic};
    for (uint32_t i = 0; i < f->count; i++) {
        const struct names_part *part = &f->parts[i];
        if (part->type == NAMES_TOPIC) out->topic = values[i];
        if (part->type == NAMES_HEADER && !is_header(n, part, values[i])) return false;
        if (part->type == NAMES_KEY && !read_key(n, values[i], room, &out->key)) return false;
    }
    return is_topic(out->topic);
}

bool names_read(const struct names *n, struct dun_slice channel, uint8_t room[DUN_CHANNEL_MAX],
                struct names_source *out)
{
    if (channel.len == 0 || channel.len > DUN_CHANNEL_MAX) return false;
    return read_form(n, &n->keyed, channel, room, out) ||
           (n->keyless.count > 0 && read_form(n, &n->keyless, channel, room, out));
}

enum names_reach names_read_stem(const struct names *n, struct dun_slice stem,
                                 struct dun_slice *topic)
{
    const struct names_form *f = &n->keyed;
    uint32_t i = 0;
    *topic = n->topic;
    for (struct dun_slice value; i < f->open; i++) {
        const struct names_part *part = &f->parts[i];
        struct dun_slice rest = stem;
        if (!take(n, part, false, &rest, &value)) {
            bool ends_inside =
                part->type != NAMES_TEXT ||
                (stem.len < part->len && memcmp(stem.data, n->text + part->at, stem.len) == 0);
            if (!ends_inside) return NAMES_NO_TOPIC;
            break;
        }
        stem = rest;
        if (part->type != NAMES_TOPIC) continue;
        if (!is_topic(value)) return NAMES_NO_TOPIC;
        *topic = value;
    }
    if (i == f->count && stem.len != 0) return NAMES_NO_TOPIC;
    return topic->len != 0 ? NAMES_ONE_TOPIC : NAMES_ANY_TOPIC;
}
