/* transport/codec/verdict_names.c: see the header. The copy is edited in place, and stays
 * valid JSON after each edit. */
#include "transport/codec/verdict_names.h"

#include "base/assert.h"
#include "transport/codec/json.h"

enum {
    NAME_MAX_LEN = 31, /* no name of the protocol is longer */
    FOLDED_MAX = 32    /* names of one object; each costs a pass over it */
};

static uint8_t *writable(struct dun_slice part_of_copy)
{
    return (uint8_t *)(uintptr_t)part_of_copy.data;
}

/* Returns false if @key has no capital. */
static bool lower_name(struct dun_slice key, char out[NAME_MAX_LEN + 1])
{
    bool changed = false;
    if (key.len > NAME_MAX_LEN) return false;
    for (size_t i = 0; i < key.len; i++) {
        bool capital = key.data[i] >= 'A' && key.data[i] <= 'Z';
        out[i] = (char)(capital ? key.data[i] | 0x20 : key.data[i]);
        changed |= capital;
    }
    out[key.len] = '\0';
    return changed;
}

/* If an object has both `user` and `User`, the second is the application's own. */
static void fold_names(struct dun_slice object)
{
    struct json_iter it;
    struct json_member m;
    struct json_member other;
    char name[NAME_MAX_LEN + 1];
    if (json_object(object, &it) != DUN_OK) return;
    for (uint32_t folded = 0; folded < FOLDED_MAX && json_next_member(&it, &m);) {
        if (!lower_name(m.key, name)) continue;
        folded++;
        if (!json_find(object, name, &other)) memcpy(writable(m.key), name, m.key.len);
    }
}

static void each_value(struct dun_slice object, void (*visit)(struct dun_slice value))
{
    struct json_iter it;
    struct json_member m;
    if (json_object(object, &it) != DUN_OK) return;
    while (json_next_member(&it, &m))
        visit(m.value);
}

/* The encoders of Ruby, Python and Java may break lines. Blanks fill up behind the string. */
static void join_lines(struct dun_slice string)
{
    uint8_t *text = writable(string);
    size_t len = 0;
    for (size_t i = 0; i < string.len; i++) {
        if (text[i] == '\\' && (text[i + 1] == 'n' || text[i + 1] == 'r')) {
            i++;
            continue;
        }
        if (text[i] == '\\') text[len++] = text[i++];
        text[len++] = text[i];
    }
    memset(text + len, ' ', string.len - len);
}

/* In an answer these are unknown members, so their type must not matter. */
static bool is_token_claim(struct dun_slice key)
{
    static const char *const names[] = {"sub", "channel", "client", "iss", "aud", "nbf"};
    for (size_t i = 0; i < DUN_COUNT(names); i++)
        if (dun_slice_is(key, names[i])) return true;
    return false;
}

/* A result, or an entry of its `subs`. */
static void normalize_terms(struct dun_slice terms)
{
    struct json_iter it;
    struct json_member m;
    fold_names(terms);
    if (json_object(terms, &it) != DUN_OK) return;
    while (json_next_member(&it, &m)) {
        if (dun_slice_is(m.key, "override")) {
            fold_names(m.value);
            each_value(m.value, fold_names);
        } else if (dun_slice_is(m.key, "b64data") || dun_slice_is(m.key, "b64info")) {
            if (m.type == JSON_STRING) join_lines(m.value);
        } else if (is_token_claim(m.key)) {
            writable(m.key)[0] = '_';
        }
    }
}

struct dun_slice verdict_names_normalize_terms(struct dun_slice terms, struct dun_buf *scratch)
{
    dun_buf_slice(scratch, terms);
    terms = dun_slice(scratch->data + scratch->len - terms.len, terms.len);
    normalize_terms(terms);
    return terms;
}

struct dun_slice verdict_names_normalize(struct dun_slice body, struct dun_buf *scratch)
{
    struct json_member m;
    struct json_member subs;
    dun_buf_slice(scratch, body);
    body = dun_slice(scratch->data + scratch->len - body.len, body.len);
    fold_names(body);
    if (json_find(body, "error", &m)) fold_names(m.value);
    if (json_find(body, "disconnect", &m)) fold_names(m.value);
    if (!json_find(body, "result", &m)) return body;
    normalize_terms(m.value);
    if (json_find(m.value, "subs", &subs)) each_value(subs.value, normalize_terms);
    return body;
}
