/* cmd/dunlin/import/import_rest.c: says of each setting that was not imported what became of it.
 * (1) Centrifugo ignores a key that it does not know, so a stray one only gets a note. It stops the
 *     import if there is a sign that it matters, or that the file is not what it was taken for. */
#include "cmd/dunlin/import/import_map.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlin/import/import_rules.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>

/* The settings that share a note: first these, and then those of each rule. */
enum {
    GROUP_SAME,
    GROUP_OVERRIDDEN,
    GROUP_ANCHOR,
    GROUP_OTHER_VERSION,
    GROUP_STRANDED,
    GROUP_OLD,
    GROUP_UNKNOWN,
    GROUP_UNKNOWN_VITAL,
    GROUP_RULES,
    GROUP_NONE = -1 /* imported, or part of a setting that is noted */
};

static const struct import_rule own_groups[GROUP_RULES] = {
    [GROUP_SAME] = {.kind = NOTE_UNNEEDED, .text = "off, empty, or as Dunlin has it"},
    [GROUP_OVERRIDDEN] = {.kind = NOTE_UNNEEDED,
                          .text = "overridden by a variable, or set again further down"},
    [GROUP_ANCHOR] = {.kind = NOTE_UNNEEDED, .text = "this only holds anchors"},
    [GROUP_OTHER_VERSION] = {.kind = NOTE_MISSING},
    [GROUP_STRANDED] = {.kind = NOTE_FIX},
    [GROUP_OLD] = {.kind = NOTE_FIX,
                   .text = "only Centrifugo 3 and older have this; use the keys of version 5, or "
                           "say --from 5 if you run that"},
    [GROUP_UNKNOWN] = {.kind = NOTE_MISSING,
                       .text =
                           "unknown to Centrifugo 5.4 and 6.9, which ignore it; is it misspelt?"},
    [GROUP_UNKNOWN_VITAL] = {.kind = NOTE_FIX,
                             .text = "not understood, and left out; is it misspelt, of Centrifugo "
                                     "PRO, or meant for another program?"}};

struct rest {
    struct source *s;
    int *groups; /* by the number of a node */
    struct import_counts known;
    uint32_t typical; /* imported settings that few other programs have */
    uint32_t unknown;
    bool licensed; /* Centrifugo PRO knows more keys than we do */
};

static bool matches(const char *pattern, const char *text)
{
    return fnmatch(pattern, text, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

static void rule_name(const struct setting *at, char name[SOURCE_NAME_MAX])
{
    size_t skip = at->variable != NULL ? strlen(SOURCE_PREFIX) : 0;
    (void)snprintf(name, SOURCE_NAME_MAX, "%s", at->name + skip);
    for (char *p = name; *p != '\0'; p++)
        *p = (char)(*p == '.' ? '_' : toupper((unsigned char)*p));
}

static bool is_doubted(const struct setting *at)
{
    return at->variable != NULL && at->variable->doubt != NULL;
}

static bool is_from_shell(const struct setting *at)
{
    return at->variable != NULL && at->variable->origin == FROM_SHELL;
}

/* Does Dunlin behave as if it had this value? @same: as in a rule. */
static bool is_same(const struct tree_node *n, const struct setting *at, const char *same)
{
    char *end;
    if (is_doubted(at) || n->first != NULL) return false;
    if (same == NULL) return matches("?(false|f|0|0s|[[]]|{})", n->text);
    if (strncmp(same, "<=", 2) != 0) return n->text[0] == '\0' || matches(same, n->text);
    double value = strtod(n->text, &end);
    return *end == '\0' && value >= 0 && value <= strtod(same + 2, NULL);
}

/* A list of texts is one setting; a list of maps has those of its entries. */
static bool is_leaf(const struct tree_node *n)
{
    return n->first == NULL || (n->kind == TREE_LIST && n->first->kind != TREE_MAP);
}

static bool is_unknown_section(const struct source *s, const struct tree_node *n)
{
    static const char others[] = "@(proxies|consumers|?(rpc_)namespaces|tls|*_tls|proxy_*|"
                                 "nats_raw_mode|*connect_code_to_*|" SOURCE_SECTIONS "?(.*))";
    return n->parent == s->top.node && !is_leaf(n) && !matches(others, n->key);
}

static int group_of_unknown(const struct rest *r, const struct setting *at, const char *name)
{
    static const char old[] = "?(NAMESPACES_*_)@(ANONYMOUS|PUBLISH|SUBSCRIBE_TO_PUBLISH|RECOVER|"
                              "POSITION|PROTECTED|SERVER_SIDE|HISTORY_@(LIFETIME|RECOVER)|"
                              "CLIENT_ANONYMOUS)";
    /* Of a namespace in the file, only the option's own name counts. */
    const char *own = at->variable != NULL ? name : at->path;
    if (is_from_shell(at)) return GROUP_UNKNOWN;
    if (r->s->guessed && r->s->version == 5 && matches(old, name)) return GROUP_OLD;
    return matches("*@(SECRET|KEY|TOKEN|PROX|NAMESPACE|CONSUMER)*", own) ? GROUP_UNKNOWN_VITAL
                                                                         : GROUP_UNKNOWN;
}

static void count_known(struct rest *r, const struct tree_node *n, const struct setting *at)
{
    if (at->variable == NULL)
        r->known.keys++;
    else if (at->variable->origin == FROM_INPUT && (!tree_is_empty(n) || is_doubted(at)))
        r->known.variables++;
}

static int group_of(struct rest *r, const struct tree_node *n, const struct setting *at)
{
    char name[SOURCE_NAME_MAX];
    size_t i = 0;
    rule_name(at, name);
    while (i < import_rule_count && fnmatch(import_rules[i].pattern, name, FNM_EXTMATCH) != 0)
        i++;
    bool unknown = at->state == SETTING_UNREAD && i == import_rule_count;
    if (!unknown) count_known(r, n, at);
    if (at->state == SETTING_OVERRIDDEN) return GROUP_OVERRIDDEN;
    if (at->state == SETTING_STRANDED && !is_from_shell(at) && !is_same(n, at, NULL))
        return GROUP_STRANDED;
    if (at->state != SETTING_UNREAD) return GROUP_OTHER_VERSION;
    if (is_same(n, at, unknown ? NULL : import_rules[i].same)) return GROUP_SAME;
    r->licensed |= strcmp(name, "LICENSE") == 0;
    return unknown ? group_of_unknown(r, at, name) : GROUP_RULES + (int)i;
}

static void count_imported(struct rest *r, const struct tree_node *n, const struct setting *at)
{
    char name[SOURCE_NAME_MAX];
    rule_name(at, name);
    count_known(r, n, at);
    if (at->variable == NULL || at->variable->origin != FROM_CHART_FLAG)
        r->typical += !matches("@(NAME|PORT|ADDRESS|TLS|TLS_CERT|TLS_KEY|LOG_LEVEL)", name);
}

static void note_doubt(struct source *s, const char *name, const struct variable *v)
{
    bool accepted = source_accepts(s, name);
    if (v->owner != NULL && source_accepts(s, v->owner)) accepted = true;
    source_note(s, accepted ? NOTE_ACCEPTED : NOTE_FIX, name, "%s", v->doubt);
}

static void assign_groups(struct rest *r)
{
    struct source *s = r->s;
    bool *covered = dun_calloc(s->tree.count, sizeof *covered); /* with all that is within it */
    for (uint32_t i = 0; i < s->tree.count; i++) {
        const struct tree_node *n = s->tree.nodes[i];
        const struct setting *at = &s->settings[i];
        r->groups[i] = GROUP_NONE;
        if (n->parent == NULL) continue;
        if (n->parent == s->variables && is_doubted(at) &&
            (at->state == SETTING_READ || n->kind != TREE_TEXT))
            note_doubt(s, source_name(s, n), at->variable);
        covered[i] = true;
        if (covered[n->parent->number]) continue;
        if (at->state == SETTING_READ)
            count_imported(r, n, at);
        else if (at->state == SETTING_UNREAD && is_unknown_section(s, n))
            r->groups[i] = n->anchor ? GROUP_ANCHOR : GROUP_UNKNOWN_VITAL;
        else if (at->state == SETTING_UNREAD && !is_leaf(n))
            covered[i] = false;
        else
            r->groups[i] = group_of(r, n, at);
        if (n->anchor && n->parent == s->top.node &&
            (r->groups[i] == GROUP_UNKNOWN || r->groups[i] == GROUP_UNKNOWN_VITAL))
            r->groups[i] = GROUP_ANCHOR;
        r->unknown += r->groups[i] == GROUP_UNKNOWN && !is_from_shell(at);
    }
    dun_free(covered);
}

/* How much a stray name matters depends on the rest of the input. */
static int final_group(const struct rest *r, uint32_t number)
{
    int group = r->groups[number];
    if (group == GROUP_STRANDED && !r->s->guessed && r->typical > 0) return GROUP_OTHER_VERSION;
    if (group == GROUP_UNKNOWN && !is_from_shell(&r->s->settings[number]) &&
        (r->licensed || r->unknown > r->typical))
        return GROUP_UNKNOWN_VITAL;
    return group;
}

static void note_group(struct rest *r, int group, bool accepted)
{
    struct source *s = r->s;
    const struct import_rule *rule =
        group < GROUP_RULES ? &own_groups[group] : &import_rules[group - GROUP_RULES];
    enum note_kind kind = accepted ? NOTE_ACCEPTED : rule->kind;
    struct dun_buf names = {0};
    for (uint32_t i = 0; i < s->tree.count; i++) {
        const char *name = source_name(s, s->tree.nodes[i]);
        if (final_group(r, i) == group &&
            accepted == (rule->kind == NOTE_FIX && source_accepts(s, name)))
            dun_buf_printf(&names, "%s%s", names.len > 0 ? ", " : "",
                           name[0] != '\0' ? name : "\"\"");
    }
    dun_buf_byte(&names, '\0');
    if (names.len > 1 && rule->text != NULL)
        source_note(s, kind, (const char *)names.data, "%s", rule->text);
    else if (names.len > 1)
        source_note(s, kind, (const char *)names.data,
                    "version %d ignores this name, and so does the import; say which version you "
                    "run with --from",
                    s->version);
    dun_buf_deinit(&names);
}

struct import_counts import_rest(struct source *s)
{
    struct rest r = {.s = s, .groups = dun_calloc(s->tree.count, sizeof(int))};
    assign_groups(&r);
    for (int group = 0; group < GROUP_RULES + (int)import_rule_count; group++) {
        note_group(&r, group, false);
        note_group(&r, group, true);
    }
    dun_free(r.groups);
    return r.known;
}
