/* cmd/dunlin/import/import_source.c: see the header. */
#include "cmd/dunlin/import/import_source.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/text.h"
#include "cmd/dunlin/import/import_result.h"
#include "cmd/units.h"
#include "transport/codec/utf8.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

bool source_accepts(struct source *s, const char *name)
{
    bool accepted = false;
    for (uint32_t i = 0; i < s->accept_count; i++) {
        struct dun_slice a = s->accepts[i];
        if (strncasecmp(name, (const char *)a.data, a.len) != 0 ||
            (name[a.len] != '\0' && name[a.len] != '.' && name[a.len] != '_'))
            continue;
        s->accepts_used |= 1ULL << i;
        accepted = true;
    }
    return accepted;
}

/* A note is also a comment in the result, so it must be one line that YAML allows. */
static void add_escaped(struct dun_buf *line, const char *text)
{
    char piece[256];
    for (struct dun_slice rest = dun_slice_str(text); rest.len > 0;)
        dun_buf_add(line, piece, dun_text_escape(&rest, DUN_TEXT_LINE, piece, sizeof piece));
}

void source_note(struct source *s, enum note_kind kind, const char *name, const char *fmt, ...)
{
    char text[1024];
    va_list args;
    va_start(args, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): it misses the va_start */
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (kind == NOTE_FIX && source_accepts(s, name)) kind = NOTE_ACCEPTED;
    struct dun_buf line = {0}, *notes = &s->notes[kind];
    add_escaped(&line, name);
    dun_buf_str(&line, ": ");
    add_escaped(&line, text);
    dun_buf_byte(&line, '\n');
    if (notes->len == 0 || memmem(notes->data, notes->len, line.data, line.len) == NULL)
        dun_buf_slice(notes, dun_buf_view(&line));
    dun_buf_deinit(&line);
}

const char *source_name(const struct source *s, const struct tree_node *n)
{
    const struct setting *at = &s->settings[n->number];
    return at->variable != NULL && at->variable->label != NULL ? at->variable->label : at->name;
}

/* ---- loading ---- */

bool source_is_variable(const char *name)
{
    return strncmp(name, SOURCE_PREFIX, strlen(SOURCE_PREFIX)) == 0;
}

/* Kubernetes sets these in every pod for a Service whose name begins with centrifugo. */
static bool is_service_link(const struct variable *v)
{
    return fnmatch("*_@(SERVICE_HOST|SERVICE_PORT?(_*)|PORT_+([0-9])_@(TCP|UDP)*)", v->name,
                   FNM_EXTMATCH) == 0 ||
           (fnmatch("*_PORT", v->name, 0) == 0 && strncmp(v->value, "tcp://", 6) == 0);
}

static const char *copy_text(const char *text)
{
    return text != NULL ? dun_strdup(text) : NULL;
}

void source_add_variable(struct source *s, const struct variable *v)
{
    if (!source_is_variable(v->name) || is_service_link(v)) return;
    if (s->given == NULL) s->given = dun_calloc(SOURCE_VARIABLES_MAX, sizeof *s->given);
    if (s->given_count++ >= SOURCE_VARIABLES_MAX) return;
    s->given[s->given_count - 1] = (struct variable){copy_text(v->name),
                                                     copy_text(v->value),
                                                     copy_text(v->name_v5),
                                                     copy_text(v->label),
                                                     copy_text(v->doubt),
                                                     v->origin,
                                                     v->owner};
}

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

static const char *variable_name(const struct source *s, const struct variable *v)
{
    return s->version == 5 && v->name_v5 != NULL ? v->name_v5 : v->name;
}

static bool is_replaced(const struct source *s, uint32_t i)
{
    const char *name = variable_name(s, &s->given[i]);
    while (++i < s->given_count)
        if (strcmp(name, variable_name(s, &s->given[i])) == 0) return true;
    return false;
}

/* The mark of a variable's node is its place in s->given. */
static bool add_variables(struct source *s)
{
    const struct dun_slice none = dun_slice("", 0);
    struct tree_node *variables = tree_add(&s->tree, NULL, none, TREE_MAP, none);
    s->variables = variables;
    for (uint32_t i = 0; variables != NULL && i < s->given_count; i++) {
        const struct variable *v = &s->given[i];
        const char *name = variable_name(s, v);
        char why[TREE_WHY_MAX];
        if (is_replaced(s, i)) {
            source_note(s, NOTE_UNNEEDED, v->label != NULL ? v->label : name,
                        "set again later, and the last value counts");
        } else if (add_variable(&s->tree, variables, name, v->value)) {
            variables->last->mark = (int)i;
        } else {
            memcpy(why, s->tree.why, sizeof why);
            (void)snprintf(s->tree.why, sizeof s->tree.why, "%.90s: %.100s", name, why);
            return false;
        }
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
        struct setting *at = &s->settings[i];
        at->scope = above == NULL || n->parent->kind == TREE_LIST ? n : above->scope;
        at->path = at->scope == n ? dun_strdup("") : joined(above->path, n->key);
        if (above == NULL) {
            at->name = dun_strdup("");
            continue;
        }
        const char *own = at->scope == n ? entry_name(n) : n->key;
        at->name =
            at->scope == n && own[0] == '\0' ? dun_strdup(above->name) : joined(above->name, own);
        at->variable = n->parent == s->variables ? &s->given[n->mark] : above->variable;
    }
}

/* Version 6 has sections, and version 5 has flat keys. Variables count only if the file has neither,
 * because applications set others of that prefix for themselves. */
static int guess_version(const struct source *s)
{
    static const char variables[] = SOURCE_PREFIX
        "@(CLIENT_@(TOKEN_|PROXY_|?(DIS)ALLOW|SUBSCRI|PING_|PONG_)|HTTP_API_|HTTP_SERVER_|ENGINE_|"
        "BROKER_|CHANNEL_@(NAMESPACES|WITHOUT_|PROXY_|HISTORY_)|RPC_@(WITHOUT_|PROXY_ENDPOINT)|"
        "@(ADMIN|HEALTH|PROMETHEUS|GRPC_API|UNI_*|SSE|HTTP_STREAM|WEBTRANSPORT)_ENABLED)*";
    bool flat = false, new_variables = false;
    for (const struct tree_node *n = s->top.node->first; n != NULL; n = n->next) {
        if ((n->kind == TREE_MAP && n->first != NULL &&
             fnmatch(SOURCE_SECTIONS, n->key, FNM_EXTMATCH | FNM_CASEFOLD) == 0) ||
            fnmatch(SOURCE_SECTIONS ".*", n->key, FNM_EXTMATCH | FNM_CASEFOLD) == 0)
            return 6;
        flat |= n->kind != TREE_MAP && !tree_is_empty(n) &&
                fnmatch("@(proxies|consumers|$schema)", n->key, FNM_EXTMATCH) != 0; /* of both */
    }
    for (uint32_t i = 0; i < s->given_count; i++)
        new_variables |=
            s->given[i].name_v5 == NULL && fnmatch(variables, s->given[i].name, FNM_EXTMATCH) == 0;
    return new_variables && !flat ? 6 : 5;
}

bool source_init(struct source *s, const struct tree_node *config)
{
    const struct dun_slice none = dun_slice("", 0);
    if (s->given_count > SOURCE_VARIABLES_MAX) {
        (void)snprintf(s->tree.why, sizeof s->tree.why, "there are over %d variables",
                       SOURCE_VARIABLES_MAX);
        return false;
    }
    const struct tree_node *root = config != NULL ? tree_copy(&s->tree, config)
                                                  : tree_add(&s->tree, NULL, none, TREE_MAP, none);
    if (root == NULL) return false;
    s->top = (struct scope){.node = root, .variable = SOURCE_PREFIX, .name = ""};
    s->guessed = s->version == 0;
    if (s->guessed) s->version = guess_version(s);
    if (!add_variables(s)) return false;
    name_settings(s);
    return true;
}

void source_deinit(struct source *s)
{
    for (uint32_t i = 0; s->settings != NULL && i < s->tree.count; i++) {
        dun_free(s->settings[i].path);
        dun_free(s->settings[i].name);
    }
    dun_free(s->settings);
    for (uint32_t i = 0; i < s->given_count && i < SOURCE_VARIABLES_MAX; i++) {
        const struct variable *v = &s->given[i];
        const char *const texts[] = {v->name, v->value, v->name_v5, v->label, v->doubt};
        for (size_t k = 0; k < DUN_COUNT(texts); k++)
            dun_free((void *)(uintptr_t)texts[k]);
    }
    dun_free(s->given);
    for (int i = 0; i < NOTE_KINDS; i++)
        dun_buf_deinit(&s->notes[i]);
    import_tree_deinit(&s->tree);
}

/* ---- looking up ---- */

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
        /* Keys of version 5 such as `engine` are sections in version 6. */
        if (state != SETTING_READ && n->kind == TREE_MAP &&
            fnmatch(SOURCE_SECTIONS, path, FNM_EXTMATCH) == 0)
            continue;
        if (state == SETTING_READ || at->state == SETTING_UNREAD) at->state = state;
        if (tree_is_empty(n) || state != SETTING_READ) continue;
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
    const struct tree_node *found = path == NULL ? NULL : find_path(s, in, path, SETTING_READ);
    if (other != NULL)
        (void)find_path(s, in, other, found != NULL ? SETTING_OTHER_VERSION : SETTING_STRANDED);
    return found;
}

static void note_wrong(struct source *s, const struct tree_node *n, const char *wanted)
{
    source_note(s, NOTE_FIX, source_name(s, n), "is left out, because it is not %s", wanted);
}

const char *source_text(struct source *s, const struct tree_node *n)
{
    if (n == NULL) return NULL;
    if (n->kind != TREE_TEXT || !utf8_valid(dun_slice_str(n->text)))
        note_wrong(s, n, "one value in UTF-8");
    else if (!result_keeps_references(n->text))
        source_note(
            s, NOTE_REFUSED, source_name(s, n),
            "is left out, because dunlind would not expand it as Centrifugo does; write one "
            "${NAME} of letters, digits and _ for the whole value");
    else
        return n->text;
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
        variable_of(SOURCE_PREFIX, path, entry->variable);
        (void)source_find(s, entry, "name", "name");
    }
    return entries;
}
