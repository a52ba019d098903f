/* cmd/dunlind/config/config_mqtt.c: see the header. */
#include "cmd/dunlind/config/config_mqtt.h"

#include "cmd/dunlind/config/config_option.h"
#include "cmd/dunlind/config/config_routes.h"
#include "store/sessions/command.h"
#include "transport/codec/mqtt.h"
#include "transport/protocol/mqtt/users.h"

/* Retained messages of home automation exceed the usual size, and a fleet that connects creates a
 * pattern and several topics for each device. */
enum { MESSAGE_SIZE_DEFAULT = 1 << 20, NEW_CHANNELS_DEFAULT = 1000000 };

_Static_assert((int)MESSAGE_SIZE_DEFAULT <= (int)DUN_PAYLOAD_MAX, "the default is in range");

const char *config_mqtt_listen(const struct config *c)
{
    bool listens = c->mqtt.namespace != NULL && strcmp(c->mqtt.listen, CONFIG_NONE) != 0;
    return listens ? c->mqtt.listen : NULL;
}

/* A generated file may spell out a default, or switch a feature off. Neither asks for anything. */
static bool is_switched_off(const struct config *c, const struct key *k)
{
    const void *value = (const char *)c + k->offset;
    if (k->kind == BOOL) return !*(const bool *)value || k->preset != NULL;
    return k->kind == DURATION && *(const uint64_t *)value == 0;
}

static void refuse_idle_keys(struct config *c)
{
    for (uint32_t i = 0; i < config_keys.count; i++) {
        const struct key *k = &config_keys.at[i];
        const struct config_source *at = &c->sources[i];
        if ((k->flags & KEY_MQTT) == 0 || at->from.len == 0 || dun_slice_is(at->from, "--dev") ||
            is_switched_off(c, k))
            continue;
        config_fault(c, at,
                     "%s: MQTT is off; set mqtt.namespace to a tree such as \"@mqtt\", or remove "
                     "this",
                     k->name);
    }
}

static void refuse_options(struct config *c, uint32_t n)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    const char *proxied = "is that of MQTT, whose rights come from the login; remove this, and let "
                          "backend.connect_url return an acl";
    if (ns->conflation_ms != 0)
        option_refuse(c, n, "conflation",
                      "is that of MQTT, which may not skip messages; remove this");
    if (ns->subscribe_proxy_enabled) option_refuse(c, n, "subscribe_proxy_enabled", proxied);
    if (ns->publish_proxy_enabled) option_refuse(c, n, "publish_proxy_enabled", proxied);
}

/* In Mosquitto, a client may do only what the file grants. */
static void warn_of_open_tree(struct config *c, const struct hub_namespace *ns)
{
    if (c->mqtt.acl_file != NULL &&
        (c->insecure || ns->allow_subscribe_for_client || ns->allow_publish_for_client))
        config_warn(
            c, config_source_of(c, "mqtt.acl_file"),
            "mqtt.acl_file: namespace \"%s\" also allows what this file does not grant; remove "
            "client.insecure, allow_subscribe_for_client and allow_publish_for_client",
            ns->store.name);
}

/* Without an ACL file, Mosquitto allows everything, but Dunlin nothing. */
static void warn_of_closed_tree(struct config *c, const struct hub_namespace *ns)
{
    const struct mqtt_users *users = c->mqtt.users.table;
    bool grants = c->insecure || ns->allow_subscribe_for_client || ns->allow_publish_for_client ||
                  ns->subscribe_patterns.count + ns->publish_patterns.count != 0;
    if (c->mqtt.password_file != NULL && c->mqtt.acl_file == NULL && !grants && users != NULL &&
        mqtt_acl_is_empty(mqtt_users_rules(users).listed))
        config_warn(c, config_source_of(c, "mqtt.password_file"),
                    "mqtt.password_file: its users may neither publish nor subscribe; set "
                    "mqtt.acl_file, or allow_publish_for_client and allow_subscribe_for_client in "
                    "namespace \"%s\"",
                    ns->store.name);
}

static void finish_namespace(struct config *c, const struct config_source *at)
{
    const char *name = c->mqtt.namespace;
    uint32_t n = config_namespace_place(c, name);
    if (name[0] != '@') {
        config_fault(c, at,
                     "mqtt.namespace: \"%s\" is no tree; write a name that begins with '@', such "
                     "as \"@mqtt\", here and in namespaces",
                     name);
    } else if (n == c->namespace_count) {
        config_fault(c, at,
                     "mqtt.namespace: there is no namespace \"%s\"; write namespaces: [{name: "
                     "\"%s\"}]",
                     name, name);
    } else {
        refuse_options(c, n);
        warn_of_open_tree(c, &c->namespaces[n]);
        warn_of_closed_tree(c, &c->namespaces[n]);
        config_finish_routes(c);
        if (c->namespaces[n].new_channels == 0)
            c->namespaces[n].new_channels = NEW_CHANNELS_DEFAULT;
    }
}

static void check_events_topic(struct config *c)
{
    struct dun_slice topic = dun_slice_str(c->mqtt.events_topic);
    if (!mqtt_is_safe_text(topic) || strpbrk(c->mqtt.events_topic, "+#") != NULL ||
        dun_slice_starts(topic, SESSION_SHARE_PREFIX) ||
        strlen(c->mqtt.namespace) + 1 + topic.len > DUN_CHANNEL_MAX)
        config_fault(c, config_source_of(c, "mqtt.events_topic"),
                     "mqtt.events_topic: this is no topic; write one without + and #, such as "
                     "$SYS/connections, which has at most 255 bytes with its namespace");
    else if (dun_slice_is(dun_slice_take(&topic, ':'), c->mqtt.namespace) && topic.len != 0)
        config_fault(c, config_source_of(c, "mqtt.events_topic"),
                     "mqtt.events_topic: this is a channel's name; leave out the namespace");
}

void config_finish_mqtt(struct config *c)
{
    const struct config_source *at = config_source_of(c, "mqtt.namespace");
    if (at->refused) return;
    if (c->mqtt.namespace == NULL) {
        refuse_idle_keys(c);
        return;
    }
    finish_namespace(c, at);
    if (c->mqtt.events_topic != NULL) check_events_topic(c);
    if (config_source_of(c, "store.max_message_size")->from.len == 0)
        c->max_message_size = MESSAGE_SIZE_DEFAULT;
    if (c->mqtt.tls_listen != NULL && c->tls_certs.count == 0 &&
        !config_source_of(c, "client.tls.cert")->refused)
        config_fault(c, config_source_of(c, "mqtt.tls_listen"),
                     "mqtt.tls_listen: there is no certificate; set client.tls.cert and "
                     "client.tls.key");
    if (c->mqtt.client_ca != NULL && c->mqtt.tls_listen == NULL &&
        !config_source_of(c, "mqtt.tls_listen")->refused)
        config_fault(c, config_source_of(c, "mqtt.client_ca"),
                     "mqtt.client_ca: clients can show a certificate only with TLS; set "
                     "mqtt.tls_listen, which also turns on TLS for mqtt.proxy_protocol");
    if (c->mqtt.require_certificate && c->mqtt.client_ca == NULL &&
        !config_source_of(c, "mqtt.client_ca")->refused)
        config_fault(c, config_source_of(c, "mqtt.require_certificate"),
                     "mqtt.require_certificate: no client could log in; set mqtt.client_ca to the "
                     "authorities that sign their certificates");
}

struct mqtt_options config_mqtt(const struct config *c)
{
    return (struct mqtt_options){.namespace = c->mqtt.namespace,
                                 .users = c->mqtt.users.table,
                                 .events_topic = c->mqtt.events_topic,
                                 .routes = c->mqtt.routes.count == 0 ? NULL : &c->mqtt.routes,
                                 .require_certificate = c->mqtt.require_certificate,
                                 .drop_refused = c->mqtt.drop_refused,
                                 .will_grace_s = (uint32_t)((c->mqtt.will_grace_ms + 999) / 1000),
                                 .session_expiry_max_s =
                                     (uint32_t)((c->mqtt.session_expiry_max_ms + 999) / 1000)};
}
