/* transport/protocol/mqtt/acl_table.h: rules that grant or deny topics, by user name.
 * One table holds mqtt.acl_file, and another the `acl` of the listed users.
 * (1) The order of decisions is Mosquitto's: the user's denials, the user's grants, and then the denials and
 *     the grants of the patterns, which apply to everybody.
 * (2) A name takes the place of a placeholder as plain text, so it never acts as a wildcard.
 * Threads: a table does not change once it is in use, so any thread may read it. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_ACL_TABLE_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_ACL_TABLE_H

#include "base/slice.h"

/* A decision reads all rules of its user and all patterns, and each list may have so many. */
enum { MQTT_ACL_RULES_MAX = 10000 };

enum mqtt_access { MQTT_READ = 1, MQTT_WRITE = 2, MQTT_DENY = 4 };

struct mqtt_acl_rule {
    struct dun_slice user; /* empty: the rule is for anonymous clients */
    bool is_pattern;       /* the rule is for everybody, and `user` is ignored */
    uint8_t access;        /* MQTT_DENY, or one or both of the others */
    struct dun_slice filter;
    const char *user_mark, *client_mark; /* the placeholders in `filter`; NULL: it has none */
};

/* Except in mqtt_acl_add(), NULL is a table without rules. */
struct mqtt_acl;

struct mqtt_acl *mqtt_acl_create(void);
void mqtt_acl_destroy(struct mqtt_acl *acl);
/* Copies @rule. Returns NULL, or else a static text that says what is wrong and what to do. */
const char *mqtt_acl_add(struct mqtt_acl *acl, const struct mqtt_acl_rule *rule);
bool mqtt_acl_is_empty(const struct mqtt_acl *acl);
bool mqtt_acl_has_denials(const struct mqtt_acl *acl);
bool mqtt_acl_has_user(const struct mqtt_acl *acl, struct dun_slice name);
bool mqtt_acl_equal(const struct mqtt_acl *a, const struct mqtt_acl *b);

struct mqtt_acl_question {
    struct dun_slice user, client;
    struct dun_slice filter; /* or a topic */
    enum mqtt_access access;
};

enum mqtt_acl_verdict { MQTT_ACL_SILENT, MQTT_ACL_GRANTS, MQTT_ACL_DENIES };

/* A rule counts only if it covers the whole filter. */
enum mqtt_acl_verdict mqtt_acl_decide(const struct mqtt_acl *acl,
                                      const struct mqtt_acl_question *q);
/* Calls @visit with each of the user's own grants of q->access, with the names in place of its placeholders.
 * Returns true as soon as a call does. */
bool mqtt_acl_find_grant(const struct mqtt_acl *acl, const struct mqtt_acl_question *q,
                         bool (*visit)(void *ctx, struct dun_slice filter), void *ctx);
/* Returns true if a rule with q->access may apply to a topic of the filter for one client id of the user, but
 * not for another. */
bool mqtt_acl_depends_on_client(const struct mqtt_acl *acl, const struct mqtt_acl_question *q);
/* Returns false only if no topic matches both filters, whatever fills the placeholders of @rule. */
bool mqtt_acl_may_overlap(struct dun_slice rule, struct dun_slice filter);

#endif
