/* cmd/dunlind/config/config_users.h: mqtt.users, and the files that add to it.
 * Why drafts: a user's password and ACL may come from different sources, and the ACL needs the name
 * of the namespace. So the table is built only when all sources have been read.
 * (1) No error message shows a password or a hash. */
#ifndef DUN_CMD_DUNLIND_CONFIG_USERS_H
#define DUN_CMD_DUNLIND_CONFIG_USERS_H

#include "cmd/dunlind/config/config.h"
#include "transport/protocol/mqtt/users.h"

#define CONFIG_USERS_KEY "mqtt.users"

enum { CONFIG_USER_NAME_MAX = MQTT_USER_NAME_MAX };

/* Notes the entry of a YAML map for @name. Returns false after it has added a fault. */
bool config_users_declare(struct config *c, const char *name, struct config_source at);

/* In these, @key is "mqtt.users.NAME.FIELD". Errors: DUN_E_CONFIG, with a fault. */

bool config_users_is_list(const char *key);
bool config_users_is_path(const char *key);
dun_err config_users_set(struct config *c, const char *key, const char *value,
                         const struct config_source *at) DUN_MUST_USE;
/* @lines has the line of each item, or is NULL. */
dun_err config_users_set_list(struct config *c, const char *key, char *const *items,
                              const uint32_t *lines, uint32_t count,
                              const struct config_source *at) DUN_MUST_USE;

/* Reads the lines NAME:HASH of mosquitto_passwd. It changes @text, and borrows @path. */
void config_users_read_hashes(struct config *c, const char *path, char *text);
/* Reads the lines of mqtt.acl_file. Returns false if none has a rule. */
bool config_users_read_acl(struct config *c, const char *text);

/* Returns the password in the file @path, for dun_free(), or NULL after it has added a fault. */
typedef char *(*config_password_reader)(struct config *c, const char *key, const char *path,
                                        const struct config_source *at);
/* Checks the drafts, and replaces them by the table. @ns is the namespace of MQTT, or NULL. */
void config_users_build(struct config *c, const struct hub_namespace *ns,
                        config_password_reader read_password);
void config_users_deinit(struct config_users *users);

#endif
