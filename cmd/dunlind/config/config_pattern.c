/* cmd/dunlind/config/config_pattern.c: see the header. */
#include "cmd/dunlind/config/config_pattern.h"

#include "store/pattern.h"

static bool is_mqtt_namespace(const struct config *c, const struct hub_namespace *ns)
{
    return c->mqtt.namespace != NULL && strcmp(c->mqtt.namespace, ns->store.name) == 0;
}

const char *config_pattern_mistake(const struct config *c, const struct hub_namespace *ns,
                                   const char *entry)
{
    struct dun_buf name = {0};
    bool slash = strcmp(ns->store.name, STORE_NAMESPACE_SLASH) == 0;
    if (slash && entry[0] != '/') return "write the whole name, as in /TOPIC/KEY";
    if (!slash) dun_buf_printf(&name, "%s:", ns->store.name);
    dun_buf_str(&name, entry);
    enum pattern_kind kind = hub_pattern_kind(ns, dun_buf_view(&name));
    size_t len = name.len;
    dun_buf_deinit(&name);
    if (kind > PATTERN_VALID) return pattern_mistake_text(kind);
    if (len > DUN_CHANNEL_MAX) return "with its namespace, a name may have at most 255 bytes";
    if (pattern_in_tree(dun_slice_str(entry))) return "leave out the namespace and its ':'";
    for (const char *at = entry; (at = strchr(at, '{')) != NULL; at++) {
        if (strncmp(at, HUB_USER_MARK, strlen(HUB_USER_MARK)) == 0) continue;
        if (!is_mqtt_namespace(c, ns)) return "the only placeholder is " HUB_USER_MARK;
        if (strncmp(at, HUB_DEVICE_MARK, strlen(HUB_DEVICE_MARK)) != 0)
            return "the only placeholders are " HUB_USER_MARK " and " HUB_DEVICE_MARK;
    }
    return NULL;
}
