/* cmd/dunlin/import_source.c: see the header. */
#include "cmd/dunlin/import_source.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/units.h"
#include "transport/codec/utf8.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#define PREFIX "CENTRIFUGO_"

void source_note(struct source *s, enum note_kind kind, const char *name, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it misses the va_start */
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    struct dun_buf line = {0}, *notes = &s->notes[kind];
    dun_buf_printf(&line, "%s: %s", name, text);
    for (size_t i = 0; i < line.len; i++) /* a note is also a comment in the result */
        if (line.data[i] < ' ' || line.data[i] > '~') line.data[i] = '?';
    dun_buf_byte(&line, '\n');
    if (notes->len == 0 || memmem(notes->data, notes->len, line.data, line.len) == NULL)
        dun_buf_slice(notes, dun_buf_view(&line));
    dun_buf_deinit(&line);
}

const char *source_name(const struct source *s, const struct tree_node *n)
{
    return s->settings[n->number].name;
}

/* ---- loading ---- */

/* Static headers are JSON. A list of named entries is JSON too, or just their names. */
static bool add_variable(struct tree *t, struct tree_node *variables, const char *name,
                         const char *value)
{
    const struct dun_slice none = dun_slice("", 0), key = dun_slice_str(name);
    bool named = fnmatch("*_@(NAMESPACES|PROXIES|CONSUMERS)", name, FNM_EXTMATCH) == 0;
    bool headers = fnmatch("*_STATIC_*HEADERS", name, 0) == 0;
    struct dun_slice rest = dun_slice_str(value);
    if (rest.len == 0 || (!named && !headers))
        return tree_add(t, variables, key, TREE_TEXT, rest) != NULL;
    if (headers || value[strspn(value, " \n")] == '[')
        return tree_read_json(t, variables, key, rest) != NULL;
    struct tree_node *list = tree_add(t, variables, key, TREE_LIST, none);
    while (list != NULL && rest.len > 0) {
        struct dun_slice word = dun_slice_take(&rest, ' ');
        struct tree_node *entry = tree_add(t, list, none, TREE_MAP, none);
        if (entry == NULL || tree_add(t, entry, dun_slice_str("name"), TREE_TEXT, word) == NULL)
            return false;
    }
    return list != NULL;
}

static bool add_variables(struct source *s, char *const *environment)
{
    const struct dun_slice none = dun_slice("", 0);
    struct tree_node *variables = tree_add(&s->tree, NULL, none, TREE_MAP, none);
    s->variables = variables;
    for (char *const *e = environment; variables != NULL && *e != NULL; e++) {
        char name[TREE_KEY_MAX + 1], why[TREE_WHY_MAX];
        const char *equals = strchr(*e, '=');
        if (strncmp(*e, PREFIX, strlen(PREFIX)) != 0 || equals == NULL) continue;
        (void)snprintf(name, sizeof name, "%.*s", (int)(equals - *e), *e);
        if (add_variable(&s->tree, variables, name, equals + 1)) continue;
        memcpy(why, s->tree.why, sizeof why);
        (void)snprintf(s->tree.why, sizeof s->tree.why, "%.90s: %.100s", name, why);
        return false;
    }
    return variables != NULL;
}

static char *joined(const char *before, const char *after)
{
    char text[SOURCE_NAME_MAX];
    (void)snprintf(text, sizeof text, "%s%s%s", before, before[0] != '\0' ? "." : "", after);
    return dun_strdup(text);
}

static const char *entry_name(const struct tree_node *entry)
{
    for (const struct tree_node *n = entry->first; n != NULL; n = n->next)
        if (strcasecmp(n->key, "name") == 0) return n->text;
    return "";
}

static void name_settings(struct source *s)
{
    s->settings = dun_calloc(s->tree.count, sizeof *s->settings);
    DUN_ASSERT(s->settings != NULL);
    for (uint32_t i = 0; i < s->tree.count; i++) {
        const struct tree_node *n = s->tree.nodes[i];
        const struct setting *above = n->parent == NULL ? NULL : &s->settings[n->parent->number];
        if (above == NULL)
            s->settings[i] = (struct setting){n, dun_strdup(""), dun_strdup(""), SETTING_UNREAD};
        else if (n->parent->kind == TREE_LIST)
            s->settings[i] =
                (struct setting){n, dun_strdup(""),
                                 entry_name(n)[0] == '\0' ? dun_strdup(above->name)
                                                          : joined(above->name, entry_name(n)),
                                 SETTING_UNREAD};
        else
            s->settings[i] = (struct setting){above->scope, joined(above->path, n->key),
                                              joined(above->name, n->key), SETTING_UNREAD};
    }
}

/* Version 6 has sections, and version 5 has flat keys. Variables count only without a file, because
 * applications set others of that prefix for themselves. */
static int guess_version(const struct source *s)
{
    static const char sections[] =
        "@(client|channel|http_api|http_server|engine|admin|log|websocket|rpc|node|health|"
        "prometheus|broker|sse|http_stream|uni_sse|uni_websocket|grpc_api).*";
    static const char variables[] =
        PREFIX "@(CLIENT_TOKEN_|CLIENT_PROXY_|CLIENT_ALLOW|HTTP_API_|HTTP_SERVER_|ENGINE_|"
               "CHANNEL_NAMESPACES|CHANNEL_WITHOUT_|CHANNEL_PROXY_|ADMIN_ENABLED)*";
    bool flat = false, new_variables = false;
    for (uint32_t i = 0; i < s->tree.count; i++) {
        const struct setting *at = &s->settings[i];
        if (at->scope == s->top.node &&
            fnmatch(sections, at->path, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return 6;
        flat |= s->tree.nodes[i]->parent == s->top.node && s->tree.nodes[i]->kind != TREE_MAP &&
                fnmatch("@(proxies|consumers|$schema)", at->path, FNM_EXTMATCH) != 0; /* of both */
        new_variables |=
            at->scope == s->variables && fnmatch(variables, at->path, FNM_EXTMATCH) == 0;
    }
    return new_variables && !flat ? 6 : 5;
}

bool source_init(struct source *s, const struct tree_node *root, char *const *environment,
                 int version)
{
    s->top = (struct scope){.node = root, .variable = PREFIX, .name = ""};
    if (!add_variables(s, environment)) return false;
    name_settings(s);
    s->version = version != 0 ? version : guess_version(s);
    return true;
}

void source_deinit(struct source *s)
{
    for (uint32_t i = 0; s->settings != NULL && i < s->tree.count; i++) {
        dun_free(s->settings[i].path);
        dun_free(s->settings[i].name);
    }
    dun_free(s->settings);
    for (int i = 0; i < NOTE_KINDS; i++)
        dun_buf_deinit(&s->notes[i]);
    import_tree_deinit(&s->tree);
}

/* ---- looking up ---- */

static bool is_empty(const struct tree_node *n)
{
    return n->first == NULL && n->text[0] == '\0';
}

static void variable_of(const char *prefix, const char *path, char out[SOURCE_NAME_MAX])
{
    (void)snprintf(out, SOURCE_NAME_MAX, "%.250s%.250s", prefix, path);
    for (char *p = out; *p != '\0'; p++)
        *p = (char)(*p == '.' || *p == '-' ? '_' : toupper((unsigned char)*p));
}

/* Variables come after the file in the tree, so the last match wins. */
static const struct tree_node *find_path(struct source *s, const struct scope *in, const char *path,
                                         enum setting_state state)
{
    char variable[SOURCE_NAME_MAX];
    const struct tree_node *found = NULL;
    variable_of(in->variable, path, variable);
    for (uint32_t i = 0; i < s->tree.count; i++) {
        struct setting *at = &s->settings[i];
        const struct tree_node *n = s->tree.nodes[i];
        if (n->parent == s->variables ? strcmp(n->key, variable) != 0
                                      : at->scope != in->node || strcasecmp(at->path, path) != 0)
            continue;
        if (state == SETTING_READ || at->state == SETTING_UNREAD) at->state = state;
        if (is_empty(n) || state != SETTING_READ) continue;
        if (found != NULL && found->parent == s->variables) { /* @n is within a variable's JSON */
            at->state = SETTING_OVERRIDDEN;
            continue;
        }
        if (found != NULL) s->settings[found->number].state = SETTING_OVERRIDDEN;
        found = n;
    }
    return found;
}

const struct tree_node *source_find(struct source *s, const struct scope *in, const char *v6,
                                    const char *v5)
{
    const char *path = s->version == 6 ? v6 : v5, *other = s->version == 6 ? v5 : v6;
    if (other != NULL) (void)find_path(s, in, other, SETTING_OTHER_VERSION);
    return path == NULL ? NULL : find_path(s, in, path, SETTING_READ);
}

static void note_wrong(struct source *s, const struct tree_node *n, const char *wanted)
{
    source_note(s, NOTE_FIX, source_name(s, n), "is left out, because it is not %s", wanted);
}

const char *source_text(struct source *s, const struct tree_node *n)
{
    if (n == NULL) return NULL;
    if (n->kind == TREE_TEXT && utf8_valid(dun_slice_str(n->text))) return n->text;
    note_wrong(s, n, "one value in UTF-8");
    return NULL;
}

bool source_bool(struct source *s, const struct tree_node *n)
{
    const char *text = source_text(s, n);
    if (text == NULL) return false;
    if (fnmatch("@(true|t|1|yes|on)", text, FNM_EXTMATCH | FNM_CASEFOLD) == 0) return true;
    if (fnmatch("@(false|f|0|no|off)", text, FNM_EXTMATCH | FNM_CASEFOLD) != 0)
        note_wrong(s, n, "true or false");
    return false;
}

uint64_t source_number(struct source *s, const struct tree_node *n)
{
    const char *text = source_text(s, n);
    char *end;
    if (text == NULL) return 0;
    double value = strtod(text, &end); /* Helm writes large numbers as 1e+06 */
    if (*end == '\0' && value >= 0 && value < 0x1p53 && value == (double)(uint64_t)value)
        return (uint64_t)value;
    note_wrong(s, n, "a whole number");
    return 0;
}

uint64_t source_duration_ms(struct source *s, const struct tree_node *n)
{
    const char *text = source_text(s, n);
    uint64_t ms = 0;
    if (text != NULL && !units_parse_duration(text, &ms)) note_wrong(s, n, "a duration like 30s");
    return ms;
}

static void add_words(struct source *s, const struct tree_node *n, struct words *out)
{
    const char *p = source_text(s, n);
    while (p != NULL && *(p += strspn(p, " \t\r\n")) != '\0') {
        size_t len = strcspn(p, " \t\r\n");
        if (out->count == SOURCE_LIST_MAX) {
            source_note(s, NOTE_FIX, source_name(s, n), "has too many entries");
            return;
        }
        out->at[out->count++] = dun_slice(p, len);
        p += len;
    }
}

void source_words(struct source *s, const struct tree_node *n, struct words *out)
{
    out->count = 0;
    if (n != NULL && n->kind != TREE_LIST) add_words(s, n, out);
    if (n == NULL || n->kind != TREE_LIST) return;
    for (const struct tree_node *item = n->first; item != NULL; item = item->next)
        add_words(s, item, out);
}

struct scope *source_entries(struct source *s, const char *v6, const char *v5, uint32_t *count)
{
    const struct tree_node *list = source_find(s, &s->top, v6, v5);
    struct scope *entries = dun_calloc(SOURCE_LIST_MAX, sizeof *entries);
    *count = 0;
    if (list != NULL && list->kind != TREE_LIST) note_wrong(s, list, "a list");
    if (list == NULL || list->kind != TREE_LIST) return entries;
    s->settings[list->number].state = SETTING_UNREAD; /* the keys of its entries are read singly */
    for (const struct tree_node *n = list->first; n != NULL; n = n->next) {
        char path[SOURCE_NAME_MAX];
        if (n->kind != TREE_MAP || entry_name(n)[0] == '\0' || *count == SOURCE_LIST_MAX) {
            source_note(s, NOTE_FIX, source_name(s, list),
                        "an entry has no name, or is one too many");
            continue;
        }
        struct scope *entry = &entries[(*count)++];
        *entry = (struct scope){.node = n, .name = entry_name(n)};
        (void)snprintf(path, sizeof path, "%s.%.200s.", s->version == 6 ? v6 : v5, entry->name);
        variable_of(PREFIX, path, entry->variable);
        (void)source_find(s, entry, "name", "name");
    }
    return entries;
}
