/* cmd/dunlind/config/config_yaml.c: the configuration file.
 * Why all values are read as text: the table of keys checks them in the same way for each source.
 * This file only handles the structure: sections, lists and line numbers.
 * (1) It descends no deeper than the keys do, so a document with cycles does no harm. */
#include "cmd/dunlind/config/config.h"
#include "cmd/dunlind/config/config_keys.h"
#include "cmd/dunlind/config/config_routes.h"
#include "cmd/dunlind/config/config_template.h"
#include "cmd/dunlind/config/config_users.h"
#include "cmd/dunlind/config/config_voters.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/text.h"
#include "base/text_file.h"
#include "cmd/secret_text.h"
#include "cmd/spelling.h"
#include "cmd/yaml_anchors.h"
#include "cmd/yaml_limits.h"
#include "transport/codec/base64.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { FILE_MAX = 128 << 10, KEY_TEXT_MAX = 128, USER_KEY_MAX = CONFIG_USER_NAME_MAX + 32 };

struct file {
    struct config *c;
    yaml_document_t *doc;
    const char *path;
    char *const *variables;
    bool *has_namespace; /* by the place in @c; --dev may have made one before */
    bool only_users;     /* it is mqtt.users_file */
    bool *aliased;       /* by the number of a node; see yaml_anchors_used() */
    bool *has_secret;    /* one of its values so far is a secret */
};

static struct config_source source_at(const struct file *f, size_t line)
{
    return (struct config_source){.from = dun_slice_str(f->path), .line = (uint32_t)line + 1};
}

static struct config_source source_of(const struct file *f, const yaml_node_t *n)
{
    return source_at(f, n->start_mark.line);
}

/* ---- one node ---- */

/* NULL: not a text. */
static const char *text_of(const yaml_node_t *n)
{
    if (n->type != YAML_SCALAR_NODE) return NULL;
    const char *text = (const char *)n->data.scalar.value;
    return strlen(text) == n->data.scalar.length ? text : NULL;
}

/* "key:" with nothing behind it. */
static bool is_nothing(const yaml_node_t *n)
{
    const char *text = text_of(n);
    return text != NULL && n->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           (text[0] == '\0' || strcmp(text, "~") == 0 || strcmp(text, "null") == 0);
}

/* How much of a key may be shown: with a blank missing behind the colon, a secret follows it. */
static int shown(const char *name)
{
    size_t n = strcspn(name, ":= \t");
    return n < 80 ? (int)n : 80;
}

/* Within braces a comma ends a value, so the rest of a secret becomes a key without a colon. The
 * empty value of such a key begins too close to it for a colon and a blank. */
static bool is_rest_of_value(const struct file *f, const yaml_node_t *map,
                             const yaml_node_pair_t *p)
{
    const yaml_node_t *key = yaml_document_get_node(f->doc, p->key);
    const yaml_node_t *value = yaml_document_get_node(f->doc, p->value);
    return map->data.mapping.style == YAML_FLOW_MAPPING_STYLE &&
           p > map->data.mapping.pairs.start && is_nothing(value) &&
           value->start_mark.index - key->end_mark.index < strlen(": ") &&
           strchr(text_of(key), ':') == NULL;
}

/* The key of the pair @p; NULL: it is none, and a fault has been noted. */
static const char *key_of(const struct file *f, const yaml_node_t *map, const yaml_node_pair_t *p)
{
    const yaml_node_t *k = yaml_document_get_node(f->doc, p->key);
    const struct config_source at = source_of(f, k);
    const char *name = text_of(k);
    if (name == NULL) {
        config_fault(f->c, &at, "a key is a word; write KEY: VALUE");
        return NULL;
    }
    if (is_rest_of_value(f, map, p)) {
        config_fault(f->c, &at,
                     "the word in column %zu has no value; write KEY: VALUE, and a value with a "
                     "comma in quotes",
                     k->start_mark.column + 1);
        return NULL;
    }
    for (const yaml_node_pair_t *q = map->data.mapping.pairs.start; q < p; q++) {
        const yaml_node_t *other = yaml_document_get_node(f->doc, q->key);
        const char *text = text_of(other);
        if (text == NULL || strcmp(text, name) != 0) continue;
        config_fault(f->c, &at, "%.*s: is in line %zu already; remove one", shown(name), name,
                     other->start_mark.line + 1);
        return NULL;
    }
    return name;
}

static void refuse(const struct file *f, const struct hub_namespace *ns, const char *key,
                   struct config_source at)
{
    if (ns == NULL) config_refuse(f->c, key, at);
}

static void free_text(char *text)
{
    if (text != NULL) sodium_memzero(text, strlen(text));
    dun_free(text);
}

/* Takes @path. One that is relative, and is not found from the working directory, may lie beside
 * the file. */
static char *found_path(const struct file *f, char *path)
{
    const char *slash = strrchr(f->path, '/');
    struct dun_buf beside = {0};
    if (slash == NULL || path[0] == '/' || path[0] == '\0' || access(path, F_OK) == 0) return path;
    dun_buf_printf(&beside, "%.*s/%s", (int)(slash - f->path), f->path, path);
    dun_buf_byte(&beside, '\0');
    if (access((const char *)beside.data, F_OK) == 0) {
        free_text(path);
        path = dun_strdup((const char *)beside.data);
    }
    dun_buf_deinit(&beside);
    return path;
}

/* The bytes of @base64 as a string, for free_text(). NULL: a fault has been noted. */
static char *decoded(const struct file *f, const char *key, const char *base64,
                     const struct config_source *at)
{
    size_t room = strlen(base64), len = 0;
    char *text = dun_calloc(room + 1, 1);
    if (base64_read(dun_slice_str(base64), BASE64_PADDED, (uint8_t *)text, room, &len) &&
        strlen(text) == len)
        return text;
    sodium_memzero(text, room);
    dun_free(text);
    config_fault(f->c, at,
                 "%s: is not the base64 of a value without a NUL; correct it, or remove the tag",
                 key);
    return NULL;
}

/* The text of the scalar @n with its variables expanded, for free_text(). Sets at->literal.
 * NULL: a fault has been noted. */
static char *expanded(const struct file *f, const char *key, const yaml_node_t *n,
                      struct config_source *at)
{
    static const char standard[] = "tag:yaml.org,2002:";
    const char *tag = (const char *)n->tag;
    bool is_base64 = strcmp(tag, TEMPLATE_BASE64_TAG) == 0;
    at->literal = is_base64 || strcmp(tag, TEMPLATE_LITERAL_TAG) == 0;
    if (at->literal) return is_base64 ? decoded(f, key, text_of(n), at) : dun_strdup(text_of(n));
    if (strncmp(tag, standard, sizeof standard - 1) != 0) {
        /* With !vault or !env, what follows is the name of a value and not the value. */
        config_fault(f->c, at,
                     "%s: has a YAML tag that only another program knows; write the real value, "
                     "or ${NAME} for a variable",
                     key);
        return NULL;
    }
    struct template_expansion x = {.variables = f->variables, .channel = config_is_channel(key)};
    char *text = NULL;
    if (template_expand(&x, text_of(n)) == DUN_OK) {
        text = dun_strdup((const char *)x.text.data);
    } else if (config_is_secret(key) && template_is_accident(text_of(n))) {
        text = dun_strdup(text_of(n));
        config_warn(f->c, at,
                    "%s: a part of this secret looks like a variable or a template, and is taken "
                    "as written; if that is right, put " TEMPLATE_LITERAL_TAG " before it",
                    key);
    } else {
        config_fault(f->c, at, "%s: %s", key, x.why);
    }
    at->literal = x.escaped;
    if (x.text.len > 0) sodium_memzero(x.text.data, x.text.len);
    dun_buf_deinit(&x.text);
    return text;
}

/* As expanded(), for a node of any type. */
static char *one_value(const struct file *f, const char *key, const yaml_node_t *n,
                       struct config_source *at)
{
    const char *text = text_of(n);
    char name[SECRET_TEXT_SHOWN_SIZE];
    if (text != NULL && !is_nothing(n)) return expanded(f, key, n, at);
    /* In a map of secrets, an entry without a value may be a secret without a name. */
    const struct key *k = config_find_key(key);
    if (k != NULL && k->kind == MAP && config_is_secret(key) && text != NULL) {
        (void)snprintf(name, sizeof name, "%s.NAME", k->name);
        key = name;
    }
    config_fault(f->c, at, "%s: %s; write %s: VALUE%s", key,
                 text != NULL                  ? "has no value"
                 : n->type == YAML_SCALAR_NODE ? "has a NUL in it"
                                               : "takes one value, no list and no keys",
                 key,
                 text != NULL                   ? ", or remove it"
                 : n->type == YAML_MAPPING_NODE ? ", in quotes if it begins with {"
                                                : "");
    return NULL;
}

static bool has_variable(const yaml_node_t *n, const struct config_source *at)
{
    return !at->literal && strstr(text_of(n), "${") != NULL && !template_is_accident(text_of(n));
}

/* A query can also be harmless, such as one that names a tenant. */
static bool has_key_in_query(const char *url)
{
    return fnmatch("http*://*[?]*@(key|secret|passw|token|sig|code)*=*", url,
                   FNM_EXTMATCH | FNM_CASEFOLD) == 0;
}

/* Warns once for each file. */
static void warn_if_public(const struct file *f, const char *key, const char *value,
                           const struct config_source *at)
{
    bool is_secret = config_is_secret(key) && !config_is_path(key) && value[0] != '\0' &&
                     strcmp(value, "...") != 0 &&
                     fnmatch(CONFIG_USERS_KEY ".*.@(disabled|acl.subscribe|acl.publish|acl.deny)",
                             key, FNM_EXTMATCH) != 0;
    if (*f->has_secret || !(is_secret || has_key_in_query(value))) return;
    *f->has_secret = true;
    config_warn_if_public(f->c, f->only_users ? "mqtt.users_file" : key, f->path, at);
}

/* @ns: @key is an option of it; NULL: a key. */
static void take_value(const struct file *f, struct hub_namespace *ns, const char *key,
                       const yaml_node_t *n, struct config_source at)
{
    char *value = one_value(f, key, n, &at);
    if (value != NULL && ns == NULL && !has_variable(n, &at)) warn_if_public(f, key, value, &at);
    if (value != NULL && ns == NULL && config_is_path(key)) value = found_path(f, value);
    if (value == NULL)
        refuse(f, ns, key, at);
    else if (ns == NULL)
        config_set(f->c, key, value, at);
    else
        config_set_option(f->c, ns, key, value, at);
    free_text(value);
}

static void take_items(const struct file *f, struct hub_namespace *ns, const char *key,
                       const yaml_node_t *n, struct config_source at)
{
    char *items[CONFIG_LIST_MAX + 1];
    uint32_t lines[CONFIG_LIST_MAX + 1], count = 0;
    bool ok = true;
    for (const yaml_node_item_t *i = n->data.sequence.items.start;
         ok && i < n->data.sequence.items.top && count <= CONFIG_LIST_MAX; i++) {
        const yaml_node_t *item = yaml_document_get_node(f->doc, *i);
        struct config_source item_at = source_of(f, item);
        if (text_of(item) == NULL)
            config_fault(
                f->c, &item_at,
                "%s: an entry is one word; write %s: [ONE, TWO], and an IPv6 address in quotes",
                key, key);
        items[count] = text_of(item) == NULL ? NULL : expanded(f, key, item, &item_at);
        ok = items[count] != NULL;
        if (ok && ns == NULL && config_is_path(key)) items[count] = found_path(f, items[count]);
        lines[count++] = item_at.line;
    }
    if (ok)
        config_set_list(f->c, ns, key, items, lines, count, at);
    else
        refuse(f, ns, key, at);
    for (uint32_t i = 0; i < count; i++)
        free_text(items[i]);
}

/* A variable may hold a whole list, separated by commas. */
static void take_list(const struct file *f, struct hub_namespace *ns, const char *key,
                      const yaml_node_t *n, struct config_source at)
{
    const char *text = is_nothing(n) ? NULL : text_of(n);
    at.brackets = n->type == YAML_SEQUENCE_NODE;
    at.number = text != NULL && strcmp(key, "voters") == 0 && config_voters_is_number(text);
    if (at.brackets) {
        take_items(f, ns, key, n, at);
    } else if (text != NULL &&
               (at.number || config_takes_one(key) || strncmp(text, "${", 2) == 0)) {
        take_value(f, ns, key, n, at);
    } else {
        char item[SECRET_TEXT_SHOWN_SIZE];
        config_fault(f->c, &at, "%s: is a list; write %s: [%s]", key, key,
                     secret_text_shown(text == NULL ? "" : text, item));
        refuse(f, ns, key, at);
    }
}

/* ---- namespaces ---- */

static const yaml_node_t *value_of(const struct file *f, const yaml_node_t *map, const char *key)
{
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top;
         p++) {
        const char *name = text_of(yaml_document_get_node(f->doc, p->key));
        if (name != NULL && strcmp(name, key) == 0) return yaml_document_get_node(f->doc, p->value);
    }
    return NULL;
}

static void take_namespace(const struct file *f, const yaml_node_t *n)
{
    const struct config_source at = source_of(f, n);
    const yaml_node_t *named = n->type == YAML_MAPPING_NODE ? value_of(f, n, "name") : NULL;
    if (named == NULL) {
        config_fault(f->c, &at,
                     "namespaces: an entry without a name; write name: \"\" for the channels "
                     "without ':', or name: WORD for those that begin with WORD:");
        return;
    }
    struct config_source name_at = source_of(f, named);
    char *name = one_value(f, "name", named, &name_at);
    struct hub_namespace *ns = name == NULL ? NULL : config_namespace(f->c, name, name_at);
    free_text(name);
    if (ns == NULL) return;
    if (f->has_namespace[ns - f->c->namespaces]) {
        config_fault(f->c, &name_at, "namespaces: \"%s\" is there twice; merge the two",
                     ns->store.name);
        return;
    }
    f->has_namespace[ns - f->c->namespaces] = true;
    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start;
         p < n->data.mapping.pairs.top && !config_is_full(f->c); p++) {
        const char *option = key_of(f, n, p);
        const struct config_source option_at = source_of(f, yaml_document_get_node(f->doc, p->key));
        if (option == NULL || strcmp(option, "name") == 0) continue;
        const yaml_node_t *v = yaml_document_get_node(f->doc, p->value);
        if (config_option_is_list(option))
            take_list(f, ns, option, v, option_at);
        else
            take_value(f, ns, option, v, option_at);
    }
}

static void take_namespaces(const struct file *f, const yaml_node_t *n, struct config_source at)
{
    if (n->type != YAML_SEQUENCE_NODE) {
        config_fault(f->c, &at,
                     "namespaces: is a list; write \"- name: WORD\" and the options below it");
        return;
    }
    for (const yaml_node_item_t *i = n->data.sequence.items.start;
         i < n->data.sequence.items.top && !config_is_full(f->c); i++)
        take_namespace(f, yaml_document_get_node(f->doc, *i));
}

/* ---- the users of MQTT ---- */

/* Gives each value of @map to the key PREFIX.NAME, if NAME is among @names. An unknown name is not
 * shown, since it may be a piece of a password. */
static void take_user_fields(const struct file *f, const char *prefix, const yaml_node_t *map,
                             const char *const *names, const char *remedy)
{
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start;
         p < map->data.mapping.pairs.top && !config_is_full(f->c); p++) {
        const char *name = key_of(f, map, p), *const *known = names;
        const struct config_source at = source_of(f, yaml_document_get_node(f->doc, p->key));
        const yaml_node_t *n = yaml_document_get_node(f->doc, p->value);
        char key[USER_KEY_MAX + sizeof ".password_file"];
        if (name == NULL) continue;
        while (*known != NULL && strcmp(*known, name) != 0)
            known++;
        (void)snprintf(key, sizeof key, "%s.%s", prefix, *known == NULL ? "" : *known);
        if (*known == NULL)
            config_fault(f->c, &at, "%s: has an unknown key; write %s", prefix, remedy);
        else if (config_users_is_list(key))
            take_list(f, NULL, key, n, at);
        else if (strcmp(name, "acl") != 0)
            take_value(f, NULL, key, n, at);
    }
}

static void take_user(const struct file *f, const char *name, const yaml_node_t *map)
{
    static const char *const fields[] = {"password", "password_file", "password_hash",
                                         "disabled", "acl",           NULL};
    static const char *const rights[] = {"subscribe", "publish", "deny", NULL};
    static const char acl_form[] = "acl: {subscribe: [FILTER], publish: [FILTER], deny: [FILTER]}";
    char key[USER_KEY_MAX];
    (void)snprintf(key, sizeof key, CONFIG_USERS_KEY ".%s", name);
    take_user_fields(f, key, map, fields,
                     "password, password_file, password_hash, disabled or acl");
    const yaml_node_t *acl = value_of(f, map, "acl");
    if (acl == NULL) return;
    const struct config_source at = source_of(f, acl);
    (void)snprintf(key, sizeof key, CONFIG_USERS_KEY ".%s.acl", name);
    if (acl->type == YAML_MAPPING_NODE)
        take_user_fields(f, key, acl, rights, acl_form);
    else
        config_fault(f->c, &at, "%s: has keys of its own; write %s", key, acl_form);
}

/* The index of config_users_declare() finds repeated names, for which key_of() would be too slow. */
static void take_users(const struct file *f, const yaml_node_t *map, struct config_source at)
{
    static const char misshapen[] = "write each user as NAME: {password: PASSWORD}";
    if (map == NULL || is_nothing(map)) return;
    if (map->type != YAML_MAPPING_NODE) {
        config_fault(f->c, &at, CONFIG_USERS_KEY ": is no map; %s", misshapen);
        return;
    }
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start;
         p < map->data.mapping.pairs.top && !config_is_full(f->c); p++) {
        const yaml_node_t *k = yaml_document_get_node(f->doc, p->key);
        const yaml_node_t *user = yaml_document_get_node(f->doc, p->value);
        const char *name = text_of(k);
        at = source_of(f, k);
        if (name == NULL || user->type != YAML_MAPPING_NODE)
            config_fault(f->c, &at, CONFIG_USERS_KEY ": this is no user; %s", misshapen);
        else if (config_users_declare(f->c, name, at))
            take_user(f, name, user);
    }
}

/* ---- the routes of MQTT ---- */

static void take_route(const struct file *f, const struct key *list, const yaml_node_t *n)
{
    const yaml_node_t *named = n->type == YAML_MAPPING_NODE ? value_of(f, n, "name") : NULL;
    struct config_source at = source_of(f, named == NULL ? n : named);
    uint32_t faults = f->c->fault_count;
    if (named == NULL) {
        config_fault(f->c, &at,
                     "%s: an entry without a name; write \"- name: WORD\" and the fields below it",
                     list->name);
        return;
    }
    char *name = one_value(f, "name", named, &at);
    struct config_route *r =
        name == NULL ? NULL : config_routes_add(f->c, list, dun_slice_str(name), &at);
    free_text(name);
    if (r == NULL) return;
    for (const yaml_node_pair_t *p = n->data.mapping.pairs.start;
         p < n->data.mapping.pairs.top && !config_is_full(f->c); p++) {
        const char *field = key_of(f, n, p);
        char key[KEY_TEXT_MAX];
        at = source_of(f, yaml_document_get_node(f->doc, p->key));
        if (field == NULL || strcmp(field, "name") == 0 ||
            config_routes_field(f->c, list, field, &at) == NULL)
            continue;
        (void)snprintf(key, sizeof key, "%s.%s.%s", list->name, r->name, field);
        take_value(f, NULL, key, yaml_document_get_node(f->doc, p->value), at);
    }
    r->named.refused = f->c->fault_count != faults;
}

static void take_routes(const struct file *f, const char *key, const yaml_node_t *n,
                        struct config_source at)
{
    if (!CONFIG_HAS_KAFKA)
        config_set(f->c, key, "", at); /* which says so */
    else if (n->type == YAML_SEQUENCE_NODE)
        for (const yaml_node_item_t *i = n->data.sequence.items.start;
             i < n->data.sequence.items.top && !config_is_full(f->c); i++)
            take_route(f, config_find_key(key), yaml_document_get_node(f->doc, *i));
    else if (!is_nothing(n)) /* all of it may be commented out */
        config_fault(f->c, &at, "%s: is a list; write \"- name: WORD\" and the fields below it",
                     key);
}

/* ---- keys ---- */

static void take_keys(const struct file *f, const char *section, const yaml_node_t *map);

static void take_section(const struct file *f, const char *key, const yaml_node_t *n,
                         struct config_source at)
{
    if (n->type == YAML_MAPPING_NODE)
        take_keys(f, key, n);
    else if (!is_nothing(n)) /* all of it may be commented out */
        config_fault(f->c, &at, "%s: has keys of its own; write %s: {KEY: VALUE}", key, key);
}

/* The section, or key without one, that is written much like @name; NULL: none. */
static const char *top_like(const char *name, char out[KEY_TEXT_MAX])
{
    for (uint32_t i = 0; i <= config_keys.count; i++) {
        const char *key = i < config_keys.count ? config_keys.at[i].name : "namespaces";
        snprintf(out, KEY_TEXT_MAX, "%.*s", (int)strcspn(key, "."), key);
        if (spelling_distance(name, out) < 3) return out;
    }
    return NULL;
}

/* These are the keys in the manual's table, except those that Dunlin has too. */
static bool is_of_mosquitto(const char *name)
{
    static const char keys[] =
        "listener protocol certfile keyfile cafile crlfile use_identity_as_username "
        "allow_anonymous per_listener_settings plugin persistence persistence_location "
        "persistent_client_expiration max_queued_messages memory_limit max_inflight_messages "
        "max_packet_size message_size_limit max_connections connection_messages sys_interval "
        "connection";
    for (struct dun_slice rest = dun_slice_str(keys); rest.len != 0;)
        if (dun_slice_is(dun_slice_take(&rest, ' '), name)) return true;
    return false;
}

static void unknown_key(const struct file *f, const char *section, const char *name,
                        struct config_source at)
{
    char start[KEY_TEXT_MAX], safe[SECRET_TEXT_SHOWN_SIZE];
    (void)snprintf(start, sizeof start, "%.*s", shown(name), name);
    if (name[strcspn(name, ":= \t")] != '\0') {
        config_fault(f->c, &at, "unknown key \"%s...\"; write a blank after the colon: KEY: VALUE",
                     secret_text_shown(start, safe));
        return;
    }
    name = secret_text_shown(name, safe);
    char whole[KEY_TEXT_MAX], top[KEY_TEXT_MAX];
    snprintf(whole, sizeof whole, "%s%s%s", section, section[0] != '\0' ? "." : "", name);
    const char *meant = config_key_like(whole), *dot;
    /* A similar key of another section would mislead, such as backend.ca_file for cafile. */
    if ((meant == NULL || section[0] == '\0') && is_of_mosquitto(name)) {
        config_fault(f->c, &at,
                     "unknown key \"%s\"; if it is from mosquitto.conf, see what replaces it in "
                     "docs/build/mqtt.md#coming-from-mosquitto",
                     name);
        return;
    }
    if (meant == NULL) meant = config_key_like(name);
    if (meant == NULL && section[0] == '\0') meant = top_like(name, top);
    if (meant == NULL && config_option_like(name) != NULL)
        config_fault(f->c, &at, "unknown key \"%.80s\"; did you mean namespaces: [{%s: ...}]", name,
                     config_option_like(name));
    else if (meant == NULL)
        config_fault(f->c, &at, "unknown key \"%.80s\"; see docs/reference/keys.md", name);
    else if ((dot = strchr(meant, '.')) != NULL)
        config_fault(f->c, &at, "unknown key \"%.80s\"; did you mean %.*s: {%s: ...}", name,
                     (int)(dot - meant), meant, dot + 1);
    else
        config_fault(f->c, &at, "unknown key \"%.80s\"; did you mean %s", name, meant);
}

/* The key @name is at the top and unknown, and is left out because it holds an anchor. */
static void warn_misspelt(const struct file *f, const char *name, const yaml_node_t *map,
                          struct config_source at)
{
    char top[KEY_TEXT_MAX], key[2 * KEY_TEXT_MAX];
    if (map->type != YAML_MAPPING_NODE || top_like(name, top) == NULL) return;
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start; p < map->data.mapping.pairs.top;
         p++) {
        const char *inner = text_of(yaml_document_get_node(f->doc, p->key));
        snprintf(key, sizeof key, "%s.%.100s", top, inner != NULL ? inner : "");
        if (inner == NULL || config_form_of(key) == CONFIG_NOTHING) continue;
        config_warn(f->c, &at,
                    "\"%.80s\" only holds anchors, and sets nothing; did you mean %s? If not, "
                    "begin its name with x-",
                    name, top);
        return;
    }
}

/* @section: "" at the top. There a key of any name may hold anchors that are used elsewhere. */
static void take_keys(const struct file *f, const char *section, const yaml_node_t *map)
{
    for (const yaml_node_pair_t *p = map->data.mapping.pairs.start;
         p < map->data.mapping.pairs.top && !config_is_full(f->c); p++) {
        const char *name = key_of(f, map, p);
        const struct config_source at = source_of(f, yaml_document_get_node(f->doc, p->key));
        const yaml_node_t *n = yaml_document_get_node(f->doc, p->value);
        char key[KEY_TEXT_MAX];
        if (name == NULL) continue;
        snprintf(key, sizeof key, "%s%s%s", section, section[0] != '\0' ? "." : "", name);
        enum config_form form = config_form_of(key);
        if (strchr(name, '.') != NULL && config_form_of(section) != CONFIG_MAP)
            form = CONFIG_NOTHING;
        if (section[0] == '\0' && strcmp(name, "namespaces") == 0)
            take_namespaces(f, n, at);
        else if (form != CONFIG_NOTHING && strcmp(key, CONFIG_USERS_KEY) == 0)
            take_users(f, n, at);
        else if (form == CONFIG_ROUTES)
            take_routes(f, key, n, at);
        else if (form == CONFIG_MAP || form == CONFIG_SECTION)
            take_section(f, key, n, at);
        else if (form == CONFIG_LIST)
            take_list(f, NULL, key, n, at);
        else if (form == CONFIG_VALUE)
            take_value(f, NULL, key, n, at);
        else if (form == CONFIG_NOTHING && (section[0] != '\0' || !f->aliased[p->value]))
            unknown_key(f, section, name, at);
        else if (form == CONFIG_NOTHING && strncmp(name, "x-", 2) != 0)
            warn_misspelt(f, name, n, at);
    }
}

/* ---- the file ---- */

static bool slurp(struct config *c, const char *path, struct dun_buf *text)
{
    const struct config_source at = {.from = dun_slice_str(path)};
    int error = dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), FILE_MAX, text);
    if (error == EFBIG)
        config_fault(c, &at, "is larger than %d bytes; %s", FILE_MAX,
                     memmem(text->data, text->len, "mqtt:", strlen("mqtt:")) != NULL
                         ? "move the users of MQTT to mqtt.users_file"
                         : "is it the right file?");
    else if (error != 0)
        config_fault(c, &at, "cannot be read: %s", dun_text_file_error(error));
    return error == 0;
}

/* Does the line have "[...:...]:" and a port, without a quote before it? YAML takes that for a list. */
static bool has_bare_ipv6(const char *line, size_t len)
{
    const char *close = memmem(line, len, "]:", 2);
    if (close == NULL || close + 2 == line + len || !isdigit((unsigned char)close[2])) return false;
    const char *open = memrchr(line, '[', (size_t)(close - line));
    return open != NULL && memchr(open, ':', (size_t)(close - open)) != NULL &&
           (open == line || (open[-1] != '"' && open[-1] != '\''));
}

/* Returns true if a placeholder of a pattern or a route begins outside quotes, at or before @column of
 * @line. YAML reads a mapping there. */
static bool has_bare_placeholder(const char *line, size_t len, size_t column)
{
    static const char *const marks[] = {HUB_USER_MARK, HUB_DEVICE_MARK, "{key}",
                                        "{topic}",     "{level:",       "{header:"};
    bool quoted = false;
    for (size_t at = 0, characters = 0; at < len && characters <= column; at++) {
        quoted ^= line[at] == '"' || line[at] == '\'';
        characters += (line[at] & 0xc0) != 0x80;
        for (size_t i = 0; !quoted && i < DUN_COUNT(marks); i++)
            if (dun_slice_starts(dun_slice(line + at, len - at), marks[i])) return true;
    }
    return false;
}

/* Explains an error of libyaml to readers who do not write parsers. */
static void explain(const struct file *f, const yaml_parser_t *p, const char *text, size_t len)
{
    size_t line = p->problem_mark.line, start = 0;
    if (p->error == YAML_READER_ERROR) { /* knows the byte, not the line */
        line = 0;
        for (size_t i = 0; i < len && i < p->problem_offset; i++)
            line += text[i] == '\n';
        const struct config_source at = source_at(f, line);
        config_fault(f->c, &at, "this is not UTF-8 text; save the file as UTF-8");
        return;
    }
    const struct config_source at = source_at(f, line);
    for (size_t l = 0; l < line && start < len; start++)
        l += text[start] == '\n';
    size_t end = start;
    while (end < len && text[end] != '\n')
        end++;
    const char *context = p->context != NULL ? p->context : "";
    const char *opener = strstr(context, "flow sequence") != NULL   ? "bracket"
                         : strstr(context, "flow mapping") != NULL  ? "brace"
                         : strstr(context, "quoted scalar") != NULL ? "quote"
                                                                    : NULL;
    if (memchr(text + start, '\t', end - start) != NULL)
        config_fault(f->c, &at, "there is a tab in this line; write blanks");
    else if (has_bare_ipv6(text + start, end - start))
        config_fault(
            f->c, &at,
            "this line is not YAML; write an IPv6 address in quotes, as in \"[::1]:8000\"");
    else if (p->problem_mark.column < end - start && text[start + p->problem_mark.column] == '@')
        config_fault(f->c, &at,
                     "this line is not YAML; write a tree's name in quotes, as in \"@iot\"");
    else if (has_bare_placeholder(text + start, end - start, p->problem_mark.column))
        config_fault(f->c, &at,
                     "this line is not YAML; write a pattern in quotes, as in "
                     "\"devices/{user}/#\", and likewise a route's template");
    else if (strstr(context, "flow") != NULL && memmem(text + start, end - start, "${", 2) != NULL)
        config_fault(
            f->c, &at,
            "this line is not YAML; within braces or brackets write \"${NAME}\" in quotes");
    else if (opener == NULL && strspn(text + start, " \r\n") == len - start)
        config_fault(f->c, &at,
                     "the file ends in the middle of a value; write the rest, or close a bracket, "
                     "brace or quote");
    else if (opener != NULL)
        config_fault(f->c, &at, "the %s of line %zu is not closed before this; close it", opener,
                     p->context_mark.line + 1);
    else
        config_fault(f->c, &at,
                     "this is not YAML from column %zu on; see whether a colon, a blank behind it, "
                     "a quote or the indentation is wrong here or in the line above",
                     p->problem_mark.column + 1);
}

/* Refuses a second document: text after a line "---" would be ignored. Returns true if there
 * is more text. */
static bool refuse_more(const struct file *f, yaml_parser_t *parser, const char *text, size_t len)
{
    yaml_document_t doc;
    if (!yaml_parser_load(parser, &doc)) {
        explain(f, parser, text, len);
        return true;
    }
    const struct config_source at = source_at(f, doc.start_mark.line);
    bool has_more = yaml_document_get_root_node(&doc) != NULL;
    if (has_more) config_fault(f->c, &at, "a second document begins here; write all keys into one");
    yaml_document_delete(&doc);
    return has_more;
}

/* Returns false if the document has no keys that could be read. */
static bool take_document(struct file *f)
{
    const yaml_node_t *root = yaml_document_get_root_node(f->doc);
    const struct config_source at = {.from = dun_slice_str(f->path)};
    size_t line = 0;
    f->aliased = yaml_anchors_used(f->doc);
    const char *why = yaml_anchors_merge(f->doc, &line);
    const struct config_source merge_at = source_at(f, line);
    if (why != NULL)
        config_fault(f->c, &merge_at, "%s", why);
    else if (f->only_users)
        take_users(f, root, at);
    else if (root == NULL || is_nothing(root))
        config_fault(f->c, &at, "is empty; is it the right file?");
    else if (root->type != YAML_MAPPING_NODE)
        config_fault(f->c, &at, "has no keys; write KEY: VALUE, as in docs/run/configuration.md");
    else
        take_keys(f, "", root);
    dun_free(f->aliased);
    return why == NULL && root != NULL && root->type == YAML_MAPPING_NODE;
}

/* The comments of an imported file name the keys that it came from. */
static bool is_in_comment(const char *text, const char *p)
{
    bool quoted = false;
    const char *line = p;
    while (line > text && line[-1] != '\n' && p - line < 1000)
        line--;
    for (const char *c = line; c < p; c++) {
        quoted ^= *c == '"';
        if (*c == '#' && !quoted && (c == line || c[-1] == ' ' || c[-1] == '\t')) return true;
    }
    return false;
}

/* Does @name stand in @text as a key of JSON, YAML or TOML? */
static bool mentions_key(const char *text, const char *name)
{
    for (const char *p = strstr(text, name); p != NULL; p = strstr(p + 1, name)) {
        const char *after = p + strlen(name);
        after += strspn(after, "\"' \t");
        bool begins = p == text || (!isalnum((unsigned char)p[-1]) && p[-1] != '_');
        if (begins && *after != '\0' && strchr(":=].", *after) != NULL && !is_in_comment(text, p))
            return true;
    }
    return false;
}

/* Puts a line before the faults of the file, which begin at @from, as these would only mislead.
 * The advice has no redirection, because any name that we choose may be that of a file in use. */
static void suggest_import(struct config *c, const char *path, const char *text, size_t from)
{
    static const char *const theirs[] = {"token_hmac_secret_key",
                                         "hmac_secret_key",
                                         "token_rsa_public_key",
                                         "rsa_public_key",
                                         "token_jwks_public_endpoint",
                                         "jwks_public_endpoint",
                                         "http_api",
                                         "http_server",
                                         "without_namespace",
                                         "admin_password",
                                         "admin_secret",
                                         "client_insecure",
                                         "api_insecure",
                                         "proxy_connect_endpoint",
                                         "redis_address",
                                         "engine",
                                         "api_key",
                                         "CENTRIFUGO_HTTP_API_KEY",
                                         "CENTRIFUGO_API_KEY",
                                         "CENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY",
                                         "CENTRIFUGO_TOKEN_HMAC_SECRET_KEY"};
    struct dun_buf faults = {0};
    size_t i = 0;
    while (i < DUN_COUNT(theirs) && !mentions_key(text, theirs[i]))
        i++;
    /* A file that the import wrote has client.listen, which Centrifugo lacks. */
    if (i == DUN_COUNT(theirs) || mentions_key(text, "listen")) return;
    char word[DUN_SHELL_WORD_SIZE];
    dun_buf_add(&faults, c->faults.data, from);
    dun_buf_printf(&faults,
                   "%s: %s is a key of Centrifugo; `dunlin import-centrifugo %s` prints "
                   "such a file converted; save that under a new name\n",
                   path, theirs[i], dun_text_shell_word(path, "FILE", word));
    dun_buf_add(&faults, c->faults.data + from, c->faults.len - from);
    dun_buf_deinit(&c->faults);
    c->faults = faults;
}

static bool read_text(struct file f, const char *text, size_t len)
{
    bool is_whole = false, has_secret = false;
    size_t line = 0;
    yaml_parser_t parser;
    yaml_document_t doc;
    f.doc = &doc;
    f.has_secret = &has_secret;
    if (!yaml_parser_initialize(&parser)) DUN_UNREACHABLE();
    yaml_parser_set_input_string(&parser, (const unsigned char *)text, len);
    const char *excess = f.only_users ? yaml_limits_check_table(dun_slice(text, len), &line)
                                      : yaml_limits_check(dun_slice(text, len), &line);
    if (excess != NULL) {
        const struct config_source at = source_at(&f, line);
        config_fault(f.c, &at, "%s", excess);
    } else if (!yaml_parser_load(&parser, &doc)) {
        explain(&f, &parser, text, len);
    } else {
        is_whole = take_document(&f);
        yaml_document_delete(&doc);
        if (refuse_more(&f, &parser, text, len)) is_whole = false;
    }
    yaml_parser_delete(&parser);
    return is_whole;
}

bool config_read_file(struct config *c, const char *path, char *const *environ_)
{
    struct dun_buf bytes = {};
    size_t faults_before = c->faults.len;
    bool has_namespace[DUN_NAMESPACES_MAX] = {false};
    bool is_whole = slurp(c, path, &bytes);
    if (is_whole) {
        const char *text = (const char *)bytes.data;
        is_whole = read_text(
            (struct file){
                .c = c, .path = path, .variables = environ_, .has_namespace = has_namespace},
            text, bytes.len);
        if (c->faults.len > faults_before) suggest_import(c, path, text, faults_before);
    }
    dun_text_file_wipe(&bytes);
    return is_whole;
}

void config_read_users_text(struct config *c, const char *path, const char *text,
                            char *const *environ_)
{
    (void)read_text((struct file){.c = c, .path = path, .variables = environ_, .only_users = true},
                    text, strlen(text));
}
