/* cmd/dunlind/config/config_users.c: see the header. */
#include "cmd/dunlind/config/config_users.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlind/config/config_pattern.h"
#include "transport/codec/utf8.h"
#include "transport/protocol/mqtt/acl_file.h"
#include "transport/protocol/mqtt/users.h"

#include <sodium.h>
#include <stdio.h>

enum field { SUBSCRIBE, PUBLISH, DENY, PASSWORD, PASSWORD_FILE, PASSWORD_HASH, DISABLED, NO_FIELD };

static const char *const rights[] = {
    [SUBSCRIBE] = "subscribe", [PUBLISH] = "publish", [DENY] = "deny"};

struct user_draft {
    struct dun_map_node node;
    struct user_draft *next; /* in the order of first mention, as the errors should be */
    struct config_source named, declared; /* the first mention, and the entry in a YAML map */
    struct config_source password_at;     /* also if the password was refused */
    struct password_hash password;
    char *password_file; /* NULL: the password is known */
    bool is_disabled;
    struct user_list {
        struct dun_buf entries; /* each ends with a NUL */
        struct config_source at;
    } acl[DUN_COUNT(rights)];
    char name[];
};

/* ---- drafts ---- */

static bool has_name(const struct dun_map_node *node, const void *name)
{
    _Static_assert(offsetof(struct user_draft, node) == 0, "a node is its draft");
    return dun_slice_is(*(const struct dun_slice *)name, ((const struct user_draft *)node)->name);
}

static struct user_draft *find_draft(const struct config *c, struct dun_slice name)
{
    return (struct user_draft *)dun_map_find(&c->mqtt.users.drafts, mqtt_users_hash(name), has_name,
                                             &name);
}

/* Creates the draft if need be. Returns NULL after it has added a fault. */
static struct user_draft *draft_of(struct config *c, struct dun_slice name,
                                   const struct config_source *at)
{
    struct config_users *users = &c->mqtt.users;
    if (!mqtt_users_is_name(name)) {
        config_fault(c, at,
                     CONFIG_USERS_KEY
                     ": this is no user name; write 1 to %d bytes of UTF-8 without "
                     "control characters",
                     CONFIG_USER_NAME_MAX);
        return NULL;
    }
    users->mentions++;
    struct user_draft *u = find_draft(c, name);
    if (u != NULL) return u;
    u = dun_calloc(1, sizeof *u + name.len + 1);
    memcpy(u->name, name.data, name.len);
    u->named = *at;
    dun_map_insert(&users->drafts, &u->node, mqtt_users_hash(name));
    *(users->last == NULL ? &users->first : &users->last->next) = u;
    users->last = u;
    return u;
}

static void free_drafts(struct config_users *users)
{
    while (users->first != NULL) {
        struct user_draft *u = users->first;
        users->first = u->next;
        for (size_t i = 0; i < DUN_COUNT(u->acl); i++)
            dun_buf_deinit(&u->acl[i].entries);
        sodium_memzero(&u->password, sizeof u->password);
        dun_free(u->password_file);
        dun_free(u);
    }
    dun_map_deinit(&users->drafts);
    mqtt_acl_destroy(users->acl_file);
    *users = (struct config_users){.table = users->table};
}

void config_users_deinit(struct config_users *users)
{
    free_drafts(users);
    mqtt_users_unref(users->table);
    users->table = NULL;
}

static void refuse_repeat(struct config *c, const struct user_draft *u, const char *what,
                          const struct config_source *at, const struct config_source *first)
{
    char line[CONFIG_NUMBER_MAX] = "";
    if (first->line != 0) (void)snprintf(line, sizeof line, ":%u", first->line);
    config_fault(c, at, CONFIG_USERS_KEY ".%s: %s in %.*s%s already; remove one", u->name, what,
                 (int)first->from.len, (const char *)first->from.data, line);
}

bool config_users_declare(struct config *c, const char *name, struct config_source at)
{
    struct user_draft *u = draft_of(c, dun_slice_str(name), &at);
    if (u == NULL) return false;
    bool first = u->declared.from.len == 0;
    if (first)
        u->declared = at;
    else
        refuse_repeat(c, u, "is", &at, &u->declared);
    return first;
}

/* ---- fields ---- */

/* A name may have dots, so a key is read from its end. In a variable, each '_' has become a dot. */
static enum field split_key(const char *key, struct dun_slice *name)
{
    static const struct {
        const char *ending;
        enum field field;
    } endings[] = {{".acl.subscribe", SUBSCRIBE},
                   {".acl.publish", PUBLISH},
                   {".password", PASSWORD},
                   {".password_file", PASSWORD_FILE},
                   {".password.file", PASSWORD_FILE},
                   {".password_hash", PASSWORD_HASH},
                   {".password.hash", PASSWORD_HASH},
                   {".disabled", DISABLED},
                   {".acl.deny", DENY}};
    size_t start = strlen(CONFIG_USERS_KEY "."), len = strlen(key);
    for (size_t i = 0; i < DUN_COUNT(endings); i++) {
        size_t n = strlen(endings[i].ending);
        if (len < start + n || strcmp(key + len - n, endings[i].ending) != 0) continue;
        *name = dun_slice(key + start, len - n - start);
        return endings[i].field;
    }
    return NO_FIELD;
}

bool config_users_is_list(const char *key)
{
    struct dun_slice name;
    return split_key(key, &name) <= DENY;
}

bool config_users_is_path(const char *key)
{
    struct dun_slice name;
    return split_key(key, &name) == PASSWORD_FILE;
}

/* Only the first is reported, because an export that is wrong has a whole fleet of them. */
static void warn_of_hash(struct config *c, const struct user_draft *u, const char *password)
{
    static const char *const schemes[] = {"$6$", "$7$", "$2a$", "$2b$", "$2y$", "$argon2"};
    for (size_t i = 0; i < DUN_COUNT(schemes) && !c->mqtt.users.has_warned_of_hash; i++) {
        const char *at = strstr(password, schemes[i]);
        if (at == NULL || (at != password && at[-1] != ':')) continue;
        c->mqtt.users.has_warned_of_hash = true;
        config_warn(
            c, &u->password_at,
            CONFIG_USERS_KEY
            ".%s: this password looks like a hash, but a client would have "
            "to send it as it is; write a hash of mosquitto_passwd as password_hash, or name "
            "its file in mqtt.password_file",
            u->name);
    }
}

static void take_password(struct config *c, struct user_draft *u, const char *password)
{
    warn_of_hash(c, u, password);
    u->password = password_hash_of(dun_slice_str(password));
}

/* A variable or an option replaces a password. A file does not, since no file outranks another. */
static dun_err set_password(struct config *c, struct user_draft *u, enum field field,
                            const char *value, const struct config_source *at)
{
    const char *why = NULL;
    if (u->password_at.from.len != 0 && at->line != 0) {
        refuse_repeat(c, u, "has a password", at, &u->password_at);
        return DUN_E_CONFIG;
    }
    u->password_at = *at;
    dun_free(u->password_file);
    u->password_file = NULL;
    if (value[0] == '\0' || strcmp(value, "...") == 0)
        why = "is empty or a placeholder; write the real one";
    else if (field == PASSWORD_HASH)
        why = password_hash_parse(dun_slice_str(value), &u->password);
    else if (field == PASSWORD_FILE)
        u->password_file = dun_strdup(value);
    else
        take_password(c, u, value);
    if (why == NULL) return DUN_OK;
    config_fault(c, at, CONFIG_USERS_KEY ".%s: this password %s", u->name, why);
    return DUN_E_CONFIG;
}

dun_err config_users_set(struct config *c, const char *key, const char *value,
                         const struct config_source *at)
{
    struct dun_slice name;
    enum field field = split_key(key, &name);
    if (field == NO_FIELD) {
        config_fault(c, at,
                     CONFIG_USERS_KEY ": write " CONFIG_USERS_KEY
                                      ".NAME.FIELD=VALUE, with password, "
                                      "password_file, password_hash, disabled, acl.subscribe, "
                                      "acl.publish or acl.deny as the field");
        return DUN_E_CONFIG;
    }
    DUN_ASSERT(field > DENY);
    struct user_draft *u = draft_of(c, name, at);
    if (u == NULL) return DUN_E_CONFIG;
    if (field != DISABLED) return set_password(c, u, field, value, at);
    if (config_parse_bool(value, &u->is_disabled) == DUN_OK) return DUN_OK;
    config_fault(c, at, "%s: write true or false", key);
    return DUN_E_CONFIG;
}

static void check_denials(struct config *c, const char *key, char *const *items,
                          const uint32_t *lines, uint32_t count, struct config_source at)
{
    for (uint32_t i = 0; i < count; i++) {
        const char *flaw = mqtt_acl_find_flaw(dun_slice_str(items[i]));
        if (lines != NULL) at.line = lines[i];
        if (flaw != NULL)
            config_fault(c, &at, "%s: \"%.80s\" can match nothing, because it %s", key, items[i],
                         flaw);
    }
}

dun_err config_users_set_list(struct config *c, const char *key, char *const *items,
                              const uint32_t *lines, uint32_t count, const struct config_source *at)
{
    struct dun_slice name;
    enum field field = split_key(key, &name);
    DUN_ASSERT(field <= DENY);
    struct user_draft *u = draft_of(c, name, at);
    if (u == NULL) return DUN_E_CONFIG;
    if (count > HUB_PATTERNS_MAX) {
        config_fault(c, at, "%s: has over %d entries; cover several topics with + or #", key,
                     HUB_PATTERNS_MAX);
        return DUN_E_CONFIG;
    }
    struct user_list *list = &u->acl[field];
    if (list->at.from.len != 0 && at->line != 0) {
        refuse_repeat(c, u, "has this list", at, &list->at);
        return DUN_E_CONFIG;
    }
    if (field == DENY) check_denials(c, key, items, lines, count, *at);
    list->at = *at;
    list->entries.len = 0;
    for (uint32_t i = 0; i < count; i++)
        dun_buf_add(&list->entries, items[i], strlen(items[i]) + 1);
    return DUN_OK;
}

static char *trim_blanks(char *text)
{
    text += strspn(text, " \t");
    for (size_t n = strlen(text); n > 0 && strchr(" \t\r", text[n - 1]) != NULL; n--)
        text[n - 1] = '\0';
    return text;
}

static void read_hash(struct config *c, char *entry, const struct config_source *at)
{
    char *hash = trim_blanks(entry);
    if (hash[0] == '\0' || hash[0] == '#') return;
    const char *name = trim_blanks(strsep(&hash, ":"));
    if (hash == NULL) {
        config_fault(c, at, "this line has no colon; write NAME:HASH, as mosquitto_passwd does");
        return;
    }
    struct user_draft *u = draft_of(c, dun_slice_str(name), at);
    if (u != NULL) (void)set_password(c, u, PASSWORD_HASH, trim_blanks(hash), at);
}

void config_users_read_hashes(struct config *c, const char *path, char *text)
{
    static const char bom[] = "\xef\xbb\xbf";
    struct config_source at = {.from = dun_slice_str(path)};
    while (text != NULL && !config_is_full(c)) {
        char *line = strsep(&text, "\n");
        at.line++;
        /* A byte order mark begins a joined file, even if the one before lacks its last line break. */
        for (char *mark; !config_is_full(c) && (mark = strstr(line, bom)) != NULL;
             line = mark + strlen(bom)) {
            *mark = '\0';
            read_hash(c, line, &at);
        }
        read_hash(c, line, &at);
    }
}

/* Returns as mqtt_acl_find_flaw(). A name that has a password is meant as it stands. */
static const char *find_name_flaw(const struct config *c, struct dun_slice name)
{
    const struct user_draft *u = find_draft(c, name);
    return u != NULL && u->password_at.from.len != 0 ? NULL : mqtt_acl_find_flaw(name);
}

bool config_users_read_acl(struct config *c, const char *text)
{
    struct config_source at = {.from = dun_slice_str(c->mqtt.acl_file)}, user_at = at;
    const char *user_flaw = NULL;
    struct dun_slice rest = dun_slice_str(text), user = dun_slice("", 0);
    struct mqtt_acl *acl = c->mqtt.users.acl_file = mqtt_acl_create();
    uint32_t doubts_left = 5; /* A generated file has a whole fleet of them. */
    while (rest.len != 0 && !config_is_full(c)) {
        struct dun_slice line = dun_slice_take(&rest, '\n');
        const uint8_t *last_user = user.data;
        const char *mistake = mqtt_acl_read_line(acl, line, &user);
        const char *doubt = mistake == NULL && doubts_left != 0 ? mqtt_acl_doubt_line(line) : NULL;
        at.line++;
        if (mistake != NULL) config_fault(c, &at, "mqtt.acl_file: %s", mistake);
        if (doubt != NULL) config_warn(c, &at, "mqtt.acl_file: %s", doubt);
        doubts_left -= doubt != NULL;
        if (user.data != last_user) {
            user_at = at;
            user_flaw = find_name_flaw(c, user);
        }
        if (user_flaw == NULL || !mqtt_acl_line_denies_user(line)) continue;
        config_fault(c, &user_at,
                     "mqtt.acl_file: the denial in line %u applies to nobody, because this name %s",
                     at.line, user_flaw);
        user_flaw = NULL;
    }
    return !mqtt_acl_is_empty(acl);
}

/* ---- the table ---- */

static bool has_level(const char *filter, const char *level)
{
    for (struct dun_slice rest = dun_slice_str(filter); rest.len != 0;)
        if (dun_slice_is(dun_slice_take(&rest, '/'), level)) return true;
    return false;
}

static const char *filter_mistake(const struct config *c, const struct hub_namespace *ns,
                                  const char *filter)
{
    if (!utf8_valid(dun_slice_str(filter))) return "write it in UTF-8";
    if (dun_slice_starts(dun_slice_str(filter), "$share/"))
        return "leave out $share/NAME/, since the filter after it decides";
    if (has_level(filter, "%c") || has_level(filter, "%u"))
        return "write {client} for Mosquitto's %c, and {user} for its %u";
    return config_pattern_mistake(c, ns, filter);
}

static void add_rules(struct config *c, const struct hub_namespace *ns, const struct user_draft *u,
                      enum field right, struct mqtt_acl *rules)
{
    static const uint8_t access[] = {
        [SUBSCRIBE] = MQTT_READ, [PUBLISH] = MQTT_WRITE, [DENY] = MQTT_DENY};
    const struct user_list *list = &u->acl[right];
    for (struct dun_slice rest = dun_buf_view(&list->entries); rest.len > 0;) {
        const char *filter = (const char *)dun_slice_take(&rest, '\0').data;
        const char *mistake = filter_mistake(c, ns, filter);
        const struct mqtt_acl_rule rule = {.user = dun_slice_str(u->name),
                                           .access = access[right],
                                           .filter = dun_slice_str(filter),
                                           .user_mark = HUB_USER_MARK,
                                           .client_mark = HUB_DEVICE_MARK};
        const char *unusable = mistake == NULL ? mqtt_acl_add(rules, &rule) : NULL;
        /* A grant with a control character matches no topic, and earlier releases accept it. */
        if (right == DENY && unusable != NULL) mistake = unusable;
        if (mistake != NULL)
            config_fault(c, &list->at, CONFIG_USERS_KEY ".%s.acl.%s: \"%.80s\": %s", u->name,
                         rights[right], filter, mistake);
        if (has_level(filter, "*"))
            config_warn(c, &list->at,
                        CONFIG_USERS_KEY ".%s.acl.%s: \"%.80s\": * is no wildcard; write + for one "
                                         "level, or # for all below",
                        u->name, rights[right], filter);
    }
}

static void resolve_password(struct config *c, struct user_draft *u,
                             config_password_reader read_password)
{
    char key[CONFIG_USER_NAME_MAX + CONFIG_VARIABLE_MAX];
    if (u->password_at.from.len == 0 && c->mqtt.client_ca == NULL && !u->is_disabled)
        config_fault(c, &u->named,
                     CONFIG_USERS_KEY ".%s: has no password; write password, password_file or "
                                      "password_hash, or add the user to mqtt.password_file",
                     u->name);
    if (u->password_file == NULL) return;
    (void)snprintf(key, sizeof key, CONFIG_USERS_KEY ".%s.password_file", u->name);
    char *password = read_password(c, key, u->password_file, &u->password_at);
    if (password == NULL) return;
    take_password(c, u, password);
    sodium_memzero(password, strlen(password));
    dun_free(password);
}

static void check_denied_name(struct config *c, const struct user_draft *u)
{
    const char *flaw =
        u->acl[DENY].entries.len == 0 ? NULL : find_name_flaw(c, dun_slice_str(u->name));
    if (flaw != NULL)
        config_fault(c, &u->named,
                     CONFIG_USERS_KEY ".%s: its denials apply to nobody, because this name %s",
                     u->name, flaw);
}

/* Names only the first such user, because a fleet's users are all alike. */
static void warn_idle_grants(struct config *c, enum field right)
{
    const struct user_draft *u = c->mqtt.users.first;
    while (u != NULL && u->acl[right].at.from.len == 0)
        u = u->next;
    if (u == NULL) return;
    config_warn(c, &u->acl[right].at,
                CONFIG_USERS_KEY
                ".%s.acl.%s restricts nothing, like any other user's, because allow_%s_for_client "
                "admits every user; turn that off if the lists are meant as limits",
                u->name, rights[right], rights[right]);
}

void config_users_build(struct config *c, const struct hub_namespace *ns,
                        config_password_reader read_password)
{
    struct config_users *users = &c->mqtt.users;
    /* An earlier error may have cost a user its password, and config_finish_mqtt() reports a
     * namespace that is missing or is no tree. */
    if (c->fault_count != 0 || ns == NULL || !hub_namespace_is_tree(ns)) {
        free_drafts(users);
        return;
    }
    struct mqtt_users *table = mqtt_users_create();
    const struct mqtt_rules rules = {.listed = mqtt_acl_create(), .file = users->acl_file};
    mqtt_users_set_rules(table, rules);
    users->acl_file = NULL;
    for (struct user_draft *u = users->first; u != NULL && !config_is_full(c); u = u->next) {
        resolve_password(c, u, read_password);
        check_denied_name(c, u);
        for (enum field right = SUBSCRIBE; right <= DENY; right++)
            add_rules(c, ns, u, right, rules.listed);
        const struct password_hash *password = u->password_at.from.len != 0 ? &u->password : NULL;
        bool added = mqtt_users_add(table, dun_slice_str(u->name), password, u->is_disabled);
        DUN_ASSERT(added);
    }
    if (ns->allow_subscribe_for_client) warn_idle_grants(c, SUBSCRIBE);
    if (ns->allow_publish_for_client) warn_idle_grants(c, PUBLISH);
    config_users_deinit(users);
    users->table = table;
}
