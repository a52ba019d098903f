/* transport/protocol/mqtt/acl_table.c: see the header. */
#include "transport/protocol/mqtt/acl_table.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "base/map.h"
#include "store/pattern.h"
#include "transport/hub/client.h"
#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/user_name.h"

/* These bytes stand for the placeholders in a stored filter. UTF-8 has neither. */
enum { USER_MARK = 0xfe, CLIENT_MARK = 0xff };

struct rule_list {
    struct dun_buf bytes; /* for each rule its access, the length of its filter, and the filter */
    uint32_t count;
};

struct acl_user {
    struct dun_map_node node;
    struct rule_list rules;
    size_t name_len;
    uint8_t name[];
};

struct mqtt_acl {
    struct dun_map by_name;
    struct rule_list patterns;
    bool has_denials;
};

static bool has_wildcard(struct dun_slice text)
{
    return dun_slice_has(text, '+') || dun_slice_has(text, '#');
}

static struct dun_slice after(struct dun_slice text, size_t len)
{
    return dun_slice(text.data + len, text.len - len);
}

/* ---- the table ---- */

static bool has_name(const struct dun_map_node *node, const void *name)
{
    _Static_assert(offsetof(struct acl_user, node) == 0, "a node is its user");
    const struct acl_user *u = (const struct acl_user *)node;
    return dun_slice_eq(dun_slice(u->name, u->name_len), *(const struct dun_slice *)name);
}

static struct acl_user *find_user(const struct mqtt_acl *acl, struct dun_slice name)
{
    return (struct acl_user *)dun_map_find(&acl->by_name, mqtt_users_hash(name), has_name, &name);
}

static struct dun_slice rules_of(const struct mqtt_acl *acl, struct dun_slice name)
{
    const struct acl_user *u = find_user(acl, name);
    return u == NULL ? dun_slice("", 0) : dun_buf_view(&u->rules.bytes);
}

static struct rule_list *list_for(struct mqtt_acl *acl, const struct mqtt_acl_rule *rule)
{
    if (rule->is_pattern) return &acl->patterns;
    struct acl_user *u = find_user(acl, rule->user);
    if (u != NULL) return &u->rules;
    u = dun_calloc(1, sizeof *u + rule->user.len);
    u->name_len = rule->user.len;
    if (u->name_len != 0) memcpy(u->name, rule->user.data, u->name_len);
    dun_map_insert(&acl->by_name, &u->node, mqtt_users_hash(rule->user));
    return &u->rules;
}

struct mqtt_acl *mqtt_acl_create(void)
{
    return dun_calloc(1, sizeof(struct mqtt_acl));
}

void mqtt_acl_destroy(struct mqtt_acl *acl)
{
    if (acl == NULL) return;
    DUN_MAP_EACH (u, &acl->by_name, struct acl_user, node) {
        dun_buf_deinit(&u->rules.bytes);
        dun_free(u);
    }
    dun_map_deinit(&acl->by_name);
    dun_buf_deinit(&acl->patterns.bytes);
    dun_free(acl);
}

static const char *filter_mistake(struct dun_slice filter)
{
    struct pattern_levels levels = {filter, 0};
    _Static_assert(MQTT_USER_NAME_MAX == UINT8_MAX, "the length of a filter fits into a byte");
    if (!mqtt_users_is_name(filter))
        return "write the topic as 1 to 255 bytes of UTF-8, without tabs or control characters";
    for (struct dun_slice level; pattern_next_level(&levels, &level);)
        if (has_wildcard(level) &&
            (level.len > 1 || (level.data[0] == '#' && levels.at <= filter.len)))
            return "+ and # must each fill a level, and # must be the last, as in a/+/b/#; a "
                   "comment needs a line of its own";
    return NULL;
}

static bool take_mark(struct dun_slice *text, const char *mark)
{
    if (mark == NULL || !dun_slice_starts(*text, mark)) return false;
    *text = after(*text, strlen(mark));
    return true;
}

const char *mqtt_acl_add(struct mqtt_acl *acl, const struct mqtt_acl_rule *rule)
{
    const char *mistake = filter_mistake(rule->filter);
    if (mistake != NULL) return mistake;
    struct rule_list *list = list_for(acl, rule);
    if (list->count == MQTT_ACL_RULES_MAX)
        return "a user may have 10,000 rules, and the file as many patterns; cover several topics "
               "with + or #";
    struct dun_buf *out = &list->bytes;
    dun_buf_add(out, (uint8_t[]){rule->access, 0}, 2);
    size_t start = out->len;
    for (struct dun_slice rest = rule->filter; rest.len != 0;) {
        if (take_mark(&rest, rule->user_mark)) {
            dun_buf_byte(out, USER_MARK);
        } else if (take_mark(&rest, rule->client_mark)) {
            dun_buf_byte(out, CLIENT_MARK);
        } else {
            dun_buf_byte(out, rest.data[0]);
            rest = after(rest, 1);
        }
    }
    out->data[start - 1] = (uint8_t)(out->len - start);
    list->count++;
    acl->has_denials |= rule->access == MQTT_DENY;
    return NULL;
}

bool mqtt_acl_is_empty(const struct mqtt_acl *acl)
{
    return acl == NULL || acl->by_name.count + acl->patterns.count == 0;
}

bool mqtt_acl_has_denials(const struct mqtt_acl *acl)
{
    return acl != NULL && acl->has_denials;
}

bool mqtt_acl_has_user(const struct mqtt_acl *acl, struct dun_slice name)
{
    return acl != NULL && find_user(acl, name) != NULL;
}

bool mqtt_acl_equal(const struct mqtt_acl *a, const struct mqtt_acl *b)
{
    if (a == NULL || b == NULL) return mqtt_acl_is_empty(a) && mqtt_acl_is_empty(b);
    DUN_MAP_EACH (u, &a->by_name, struct acl_user, node)
        if (!dun_slice_eq(dun_buf_view(&u->rules.bytes),
                          rules_of(b, dun_slice(u->name, u->name_len))))
            return false;
    return a->by_name.count == b->by_name.count &&
           dun_slice_eq(dun_buf_view(&a->patterns.bytes), dun_buf_view(&b->patterns.bytes));
}

/* ---- decisions ---- */

static bool next_rule(struct dun_slice *rules, uint8_t *access, struct dun_slice *filter)
{
    if (rules->len == 0) return false;
    *access = rules->data[0];
    *filter = dun_slice(rules->data + 2, rules->data[1]);
    *rules = after(*rules, 2 + filter->len);
    return true;
}

static bool take_name(struct dun_slice *rest, struct dun_slice name, bool denies)
{
    if (name.len == 0 || name.len > rest->len || memcmp(rest->data, name.data, name.len) != 0)
        return false;
    *rest = after(*rest, name.len);
    return acl_fills_one_level(name) ||
           (denies ? RULE(DENIAL_TAKES_ANY_NAME) : !RULE(GRANT_NEEDS_PLAIN_NAME));
}

static bool covers(struct dun_slice rule, const struct mqtt_acl_question *q, bool denies)
{
    struct dun_slice rest = q->filter;
    if (dun_slice_starts(rest, "$") && (rule.data[0] == '+' || rule.data[0] == '#')) return false;
    for (size_t i = 0; i < rule.len; i++) {
        uint8_t byte = rule.data[i];
        if (byte == '#') return true;
        if (byte == '+') {
            if (dun_slice_is(rest, "#")) return false;
            while (rest.len != 0 && rest.data[0] != '/')
                rest = after(rest, 1);
        } else if (byte >= USER_MARK) {
            if (!take_name(&rest, byte == USER_MARK ? q->user : q->client, denies)) return false;
        } else if (rest.len != 0 && rest.data[0] == byte) {
            rest = after(rest, 1);
        } else {
            return rest.len == 0 && dun_slice_is(after(rule, i), "/#");
        }
    }
    return rest.len == 0;
}

static enum mqtt_acl_verdict decide_by(struct dun_slice rules, const struct mqtt_acl_question *q)
{
    bool grants = false;
    uint8_t access;
    for (struct dun_slice filter; next_rule(&rules, &access, &filter);) {
        if (access == MQTT_DENY && covers(filter, q, true)) return MQTT_ACL_DENIES;
        grants = grants || ((access & q->access) != 0 && covers(filter, q, false));
    }
    return grants ? MQTT_ACL_GRANTS : MQTT_ACL_SILENT;
}

enum mqtt_acl_verdict mqtt_acl_decide(const struct mqtt_acl *acl, const struct mqtt_acl_question *q)
{
    if (mqtt_acl_is_empty(acl)) return MQTT_ACL_SILENT;
    enum mqtt_acl_verdict verdict = decide_by(rules_of(acl, q->user), q);
    if (verdict != MQTT_ACL_SILENT) return verdict;
    verdict = decide_by(dun_buf_view(&acl->patterns.bytes), q);
    /* Mosquitto grants such a client nothing by a pattern, even by one without placeholders. */
    bool is_suspect =
        verdict == MQTT_ACL_GRANTS && (has_wildcard(q->user) || has_wildcard(q->client));
    return is_suspect ? MQTT_ACL_SILENT : verdict;
}

/* Returns false if @rule grants this client nothing. */
static bool fill_in(struct dun_slice rule, const struct mqtt_acl_question *q, struct dun_buf *out)
{
    for (const uint8_t *at = rule.data; at < rule.data + rule.len; at++) {
        struct dun_slice name = *at == USER_MARK ? q->user : q->client;
        if (*at >= USER_MARK && !acl_fills_one_level(name)) return false;
        dun_buf_slice(out, *at >= USER_MARK ? name : dun_slice(at, 1));
    }
    return true;
}

bool mqtt_acl_find_grant(const struct mqtt_acl *acl, const struct mqtt_acl_question *q,
                         bool (*visit)(void *ctx, struct dun_slice filter), void *ctx)
{
    if (acl == NULL) return false;
    struct dun_slice rules = rules_of(acl, q->user), rule;
    struct dun_buf filter = {0};
    bool found = false;
    for (uint8_t access; !found && next_rule(&rules, &access, &rule); filter.len = 0)
        found = (access & q->access) != 0 && fill_in(rule, q, &filter) &&
                visit(ctx, dun_buf_view(&filter));
    dun_buf_deinit(&filter);
    return found;
}

/* ---- rules that differ between the clients of a user ---- */

bool mqtt_acl_may_overlap(struct dun_slice rule, struct dun_slice filter)
{
    struct pattern_levels of_rule = {rule, 0}, of_filter = {filter, 0};
    for (;;) {
        struct dun_slice r = dun_slice("", 0), f = r;
        bool has_r = pattern_next_level(&of_rule, &r), has_f = pattern_next_level(&of_filter, &f);
        if (pattern_level_is(r, '#') || pattern_level_is(f, '#')) return true;
        if (!has_r || !has_f) return has_r == has_f;
        bool is_open = dun_slice_has(r, '{') || dun_slice_has(r, USER_MARK) ||
                       dun_slice_has(r, CLIENT_MARK) || pattern_level_is(r, '+') ||
                       pattern_level_is(f, '+');
        if (!is_open && !dun_slice_eq(r, f)) return false;
    }
}

static bool names_client(struct dun_slice rules, const struct mqtt_acl_question *q)
{
    /* In a denial, a name with a '/' shifts the levels that follow it. */
    bool shifts = dun_slice_has(q->user, '/') || dun_slice_has(q->client, '/');
    uint8_t access;
    for (struct dun_slice filter; next_rule(&rules, &access, &filter);)
        if ((access & q->access) != 0 && dun_slice_has(filter, CLIENT_MARK) &&
            (shifts || mqtt_acl_may_overlap(filter, q->filter)))
            return true;
    return false;
}

bool mqtt_acl_depends_on_client(const struct mqtt_acl *acl, const struct mqtt_acl_question *q)
{
    if (mqtt_acl_is_empty(acl)) return false;
    struct mqtt_acl_question reading = *q;
    reading.access = MQTT_READ;
    if (names_client(rules_of(acl, q->user), q)) return true;
    /* The patterns do not count where the user's own rules decide. */
    if (decide_by(rules_of(acl, q->user), &reading) != MQTT_ACL_SILENT) return false;
    if (q->access != MQTT_DENY && acl->patterns.count != 0 && has_wildcard(q->client)) return true;
    return names_client(dun_buf_view(&acl->patterns.bytes), q);
}
