/* transport/protocol/mqtt/permit.c: see the header. */
#include "transport/protocol/mqtt/permit.h"

#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/users.h"

static struct mqtt_rules rules_of(const struct mqtt_conn *c)
{
    return mqtt_users_rules(c->session->hub->options->mqtt.users);
}

static struct mqtt_acl_question question_of(const struct mqtt_conn *c, struct dun_slice channel,
                                            enum mqtt_access access)
{
    size_t root_len = pattern_root_len(channel);
    return (struct mqtt_acl_question){
        .user = dun_blob_text(c->who.user),
        .client = dun_blob_text(c->client),
        .filter = dun_slice(channel.data + root_len, channel.len - root_len),
        .access = access};
}

/* Files often have "topic $SYS/#", and Mosquitto lets clients write only a bridge's state there. */
static bool is_reserved(struct dun_slice topic)
{
    if (!dun_slice_starts(topic, "$SYS")) return dun_slice_starts(topic, "$share");
    return !mqtt_acl_may_overlap(dun_slice_str("$SYS/broker/connection/+/state"), topic);
}

static enum mqtt_acl_verdict ask_rules(const struct mqtt_conn *c, struct dun_slice channel,
                                       enum mqtt_access access)
{
    const struct mqtt_rules rules = rules_of(c);
    const struct mqtt_acl_question q = question_of(c, channel, access);
    enum mqtt_acl_verdict listed = mqtt_acl_decide(rules.listed, &q);
    enum mqtt_acl_verdict file = mqtt_acl_decide(rules.file, &q);
    if (RULE_IF(DENIAL_WINS, listed == MQTT_ACL_DENIES || file == MQTT_ACL_DENIES))
        return MQTT_ACL_DENIES;
    if (file == MQTT_ACL_GRANTS && (access == MQTT_READ || !is_reserved(q.filter))) return file;
    return listed == MQTT_ACL_GRANTS && c->is_listed ? listed : MQTT_ACL_SILENT;
}

static bool hub_allows(const struct mqtt_conn *c, struct dun_slice channel, enum rights_right right,
                       bool is_subscribed)
{
    const struct access_request q = {.right = right,
                                     .channel = channel,
                                     .user = dun_blob_text(c->who.user),
                                     .device = dun_blob_text(c->client),
                                     .acl = dun_blob_text(c->acl)};
    return access_allows(c->session->hub, &q, is_subscribed);
}

static bool may_read(const struct mqtt_conn *c, struct dun_slice channel)
{
    enum mqtt_acl_verdict verdict = ask_rules(c, channel, MQTT_READ);
    if (verdict != MQTT_ACL_SILENT) return verdict == MQTT_ACL_GRANTS;
    return hub_allows(c, channel, RIGHTS_SUBSCRIBE, false);
}

enum access_ruling mqtt_permit_publish(const struct mqtt_conn *c, struct dun_slice channel)
{
    enum mqtt_acl_verdict verdict = ask_rules(c, channel, MQTT_WRITE);
    if (verdict != MQTT_ACL_SILENT)
        return verdict == MQTT_ACL_GRANTS ? ACCESS_ALLOWED : ACCESS_REFUSED;
    bool is_subscribed = sub_find(c->session, channel) != NULL &&
                         (!RULE(SUBSCRIBER_MUST_READ) || may_read(c, channel));
    return hub_allows(c, channel, RIGHTS_PUBLISH, is_subscribed) ? ACCESS_ALLOWED : ACCESS_REFUSED;
}

bool mqtt_permit_hides(const struct mqtt_conn *c, struct dun_slice channel)
{
    return !may_read(c, channel);
}

bool mqtt_permit_hides_nothing(const struct mqtt_conn *c, struct dun_slice channel)
{
    const struct mqtt_rules rules = rules_of(c);
    return !mqtt_acl_has_denials(rules.listed) && !mqtt_acl_has_denials(rules.file) &&
           may_read(c, channel);
}

/* ---- filters that are wider than the rights ---- */

/* Appends the filter for the topics that both @a and @b match. Returns false if there are none. */
static bool write_overlap(struct dun_slice a, struct dun_slice b, struct dun_buf *out)
{
    struct pattern_levels of_a = {a, 0}, of_b = {b, 0};
    struct dun_slice x = dun_slice("", 0), y = x;
    for (bool is_first = true;; is_first = false) {
        /* A final # stands for each further level of the other filter. */
        bool is_open_a = pattern_level_is(x, '#'), is_open_b = pattern_level_is(y, '#');
        bool has_x = pattern_next_level(&of_a, &x), has_y = pattern_next_level(&of_b, &y);
        if (!has_x && !has_y) return true;
        if (!has_x && !is_open_a) return pattern_level_is(y, '#');
        if (!has_y && !is_open_b) return pattern_level_is(x, '#');
        bool takes_y =
            pattern_level_is(x, '#') || (pattern_level_is(x, '+') && !pattern_level_is(y, '#'));
        struct dun_slice wide = takes_y ? x : y, narrow = takes_y ? y : x;
        if (pattern_level_is_wildcard(wide) ? !pattern_wildcard_takes(narrow, is_first)
                                            : !dun_slice_eq(x, y))
            return false;
        if (!is_first) dun_buf_byte(out, '/');
        dun_buf_slice(out, narrow);
    }
}

struct wide_filter {
    const struct mqtt_conn *conn;
    struct dun_slice root, filter;
    struct dun_buf overlap;
};

/* A denial may cover all that the filter and the @grant have in common. */
static bool opens_part(void *ctx, struct dun_slice grant)
{
    struct wide_filter *w = ctx;
    w->overlap.len = 0;
    dun_buf_slice(&w->overlap, w->root);
    return write_overlap(grant, w->filter, &w->overlap) && w->overlap.len <= DUN_CHANNEL_MAX &&
           may_read(w->conn, dun_buf_view(&w->overlap));
}

/* The same for an @entry that begins with its namespace. */
static bool entry_opens_part(void *ctx, struct dun_slice entry)
{
    const struct wide_filter *w = ctx;
    size_t at = w->root.len;
    return pattern_root_len(entry) == at && memcmp(entry.data, w->root.data, at) == 0 &&
           pattern_kind_of(entry) <= PATTERN_VALID &&
           opens_part(ctx, dun_slice(entry.data + at, entry.len - at));
}

static bool may_read_part(const struct mqtt_conn *c, struct dun_slice channel)
{
    const struct mqtt_acl_question q = question_of(c, channel, MQTT_READ);
    struct wide_filter w = {
        .conn = c, .root = dun_slice(channel.data, pattern_root_len(channel)), .filter = q.filter};
    session_charge(c->session, (size_t)HUB_PATTERNS_MAX * WORK_COMMAND);
    bool found = (c->is_listed && mqtt_acl_find_grant(rules_of(c).listed, &q, opens_part, &w)) ||
                 acl_find_entry(hub_ns(c->session->hub, channel), dun_blob_text(c->acl), q.user,
                                q.client, entry_opens_part, &w);
    dun_buf_deinit(&w.overlap);
    return found;
}

enum access_ruling mqtt_permit_subscribe(const struct mqtt_conn *c, struct dun_slice channel)
{
    bool is_granted = rules_of(c).file != NULL || may_read(c, channel) ||
                      (pattern_is(channel) && may_read_part(c, channel));
    return is_granted ? ACCESS_ALLOWED : ACCESS_REFUSED;
}

/* ---- refusals ---- */

static bool has_rules(const struct mqtt_conn *c)
{
    const struct mqtt_rules rules = rules_of(c);
    return rules.file != NULL || mqtt_acl_has_denials(rules.listed) ||
           dun_blob_text(c->acl).len != 0 ||
           (c->is_listed && mqtt_acl_has_user(rules.listed, dun_blob_text(c->who.user)));
}

struct mqtt_problem mqtt_permit_refusal(const struct mqtt_conn *c, enum mqtt_act act)
{
#define WHYS(what, right)                                                                  \
    {"the user's acl or mqtt.acl_file denies " what                                        \
     ", or neither they nor the namespace's options allow it",                             \
     "nothing grants this user " what                                                      \
     "; set mqtt.acl_file, the user's acl, or the namespace's allow_" right "_for_client", \
     "nothing grants an anonymous client " what                                            \
     "; set mqtt.acl_file, or the namespace's allow_" right "_for_client and allow_" right \
     "_for_anonymous"}
    static const struct {
        const char *by_rules, *for_user, *for_anonymous;
    } whys[] = {[MQTT_ACT_SUBSCRIBE] = WHYS("this filter", "subscribe"),
                [MQTT_ACT_PUBLISH] = WHYS("a publish to this topic", "publish"),
                [MQTT_ACT_WILL] = WHYS("the topic of its will", "publish")};
#undef WHYS
    const char *why = has_rules(c)                          ? whys[act].by_rules
                      : dun_blob_text(c->who.user).len != 0 ? whys[act].for_user
                                                            : whys[act].for_anonymous;
    return (struct mqtt_problem){MQTT_NOT_AUTHORIZED, why};
}

/* ---- shares ---- */

static bool rules_name_client(const struct mqtt_conn *c, struct dun_slice channel,
                              enum mqtt_access access)
{
    const struct mqtt_rules rules = rules_of(c);
    const struct mqtt_acl_question q = question_of(c, channel, access);
    return mqtt_acl_depends_on_client(rules.listed, &q) ||
           mqtt_acl_depends_on_client(rules.file, &q);
}

static bool namespace_names_client(const struct mqtt_conn *c, struct dun_slice channel)
{
    const struct hub_patterns *list = &hub_ns(c->session->hub, channel)->subscribe_patterns;
    struct dun_slice filter = question_of(c, channel, MQTT_READ).filter;
    for (uint32_t i = 0; i < list->count; i++)
        if (strstr(list->at[i], HUB_DEVICE_MARK) != NULL &&
            mqtt_acl_may_overlap(dun_slice_str(list->at[i]), filter))
            return true;
    return false;
}

bool mqtt_permit_shares(const struct mqtt_conn *c, struct dun_slice channel)
{
    if (rules_name_client(c, channel, MQTT_DENY)) return false;
    if (may_read(c, channel)) return true;
    /* Another member's token may have any other `acl`. */
    return dun_blob_text(c->acl).len == 0 && !rules_name_client(c, channel, MQTT_READ) &&
           !namespace_names_client(c, channel);
}
