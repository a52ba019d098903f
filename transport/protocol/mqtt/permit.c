/* transport/protocol/mqtt/permit.c: see the header. */
#include "transport/protocol/mqtt/permit.h"

#include "transport/protocol/mqtt/rules.h"
#include "transport/protocol/mqtt/users.h"

static struct mqtt_rules rules_of(const struct mqtt_conn *c)
{
    return mqtt_users_rules(c->session->hub->options->mqtt.users);
}

bool mqtt_permit_narrows(const struct mqtt_conn *c)
{
    return rules_narrowing_lasts(c->was_narrowed) ||
           c->session->hub->options->mqtt.narrow_filters || rules_of(c).file != NULL;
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
    if (rules_denial_wins(listed == MQTT_ACL_DENIES || file == MQTT_ACL_DENIES))
        return MQTT_ACL_DENIES;
    if (file == MQTT_ACL_GRANTS && (access == MQTT_READ || !is_reserved(q.filter))) return file;
    return listed == MQTT_ACL_GRANTS && c->is_listed ? listed : MQTT_ACL_SILENT;
}

/* A listed user's c->acl is left out, because it dates from the login. */
static struct dun_slice own_acl(const struct mqtt_conn *c)
{
    return dun_blob_text(c->is_listed ? NULL : c->acl);
}

static bool hub_allows(const struct mqtt_conn *c, struct dun_slice channel, enum rights_right right,
                       bool is_subscribed)
{
    const struct access_request q = {.right = right,
                                     .channel = channel,
                                     .user = dun_blob_text(c->who.user),
                                     .device = dun_blob_text(c->client),
                                     .acl = own_acl(c)};
    return access_allows(c->session->hub, &q, is_subscribed);
}

static bool may_read(const struct mqtt_conn *c, struct dun_slice channel)
{
    enum mqtt_acl_verdict verdict = ask_rules(c, channel, MQTT_READ);
    if (verdict != MQTT_ACL_SILENT) return verdict == MQTT_ACL_GRANTS;
    return hub_allows(c, channel, RIGHTS_SUBSCRIBE, false);
}

/* This is all that a connection needs unless it is narrowed. */
static bool is_denied(const struct mqtt_conn *c, struct dun_slice channel)
{
    return mqtt_acl_has_denials(rules_of(c).listed) &&
           ask_rules(c, channel, MQTT_DENY) == MQTT_ACL_DENIES;
}

enum access_ruling mqtt_permit_publish(const struct mqtt_conn *c, struct dun_slice channel)
{
    if (!mqtt_permit_narrows(c)) return is_denied(c, channel) ? ACCESS_REFUSED : ACCESS_UNRULED;
    enum mqtt_acl_verdict verdict = ask_rules(c, channel, MQTT_WRITE);
    if (verdict != MQTT_ACL_SILENT)
        return verdict == MQTT_ACL_GRANTS ? ACCESS_ALLOWED : ACCESS_REFUSED;
    bool is_subscribed = sub_find(c->session, channel) != NULL &&
                         (!rules_subscriber_must_read() || may_read(c, channel));
    return hub_allows(c, channel, RIGHTS_PUBLISH, is_subscribed) ? ACCESS_ALLOWED : ACCESS_REFUSED;
}

enum access_ruling mqtt_permit_subscribe(const struct mqtt_conn *c, struct dun_slice channel)
{
    if (mqtt_permit_narrows(c)) return ACCESS_ALLOWED;
    return is_denied(c, channel) ? ACCESS_REFUSED : ACCESS_UNRULED;
}

bool mqtt_permit_hides(const struct mqtt_conn *c, struct dun_slice channel)
{
    return mqtt_permit_narrows(c) ? !may_read(c, channel) : is_denied(c, channel);
}

static bool has_rules(const struct mqtt_conn *c)
{
    const struct mqtt_users *users = c->session->hub->options->mqtt.users;
    const struct mqtt_rules rules = rules_of(c);
    return rules.file != NULL || mqtt_acl_has_denials(rules.listed) || own_acl(c).len != 0 ||
           (c->is_listed && mqtt_users_acl(users, dun_blob_text(c->who.user)).len != 0);
}

struct mqtt_problem mqtt_permit_refusal(const struct mqtt_conn *c, enum mqtt_act act)
{
#define WHYS(what, right)                                                                         \
    {                                                                                             \
        "the user's acl or mqtt.acl_file denies " what                                            \
        ", or neither they nor the namespace's options allow it",                                 \
            "nothing grants this user " what                                                      \
            "; set mqtt.acl_file, the user's acl, or the namespace's allow_" right "_for_client", \
            "nothing grants an anonymous client " what                                            \
            "; set mqtt.acl_file, or the namespace's allow_" right "_for_client and allow_" right \
            "_for_anonymous"                                                                      \
    }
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
    if (!mqtt_permit_narrows(c) || may_read(c, channel)) return true;
    /* Another member's token may have any other `acl`. */
    return own_acl(c).len == 0 && !rules_name_client(c, channel, MQTT_READ) &&
           !namespace_names_client(c, channel);
}
