/* cmd/dunlind/config/config_trees.c: see the header. */
#include "cmd/dunlind/config/config_trees.h"

#include "cmd/dunlind/config/config_option.h"
#include "cmd/dunlind/config/config_pattern.h"
#include "store/pattern.h"
#include "transport/hub/access/acl.h"

enum { HISTORY_SIZE = 1000, DAY_MS = 24 * 3600 * 1000 };

#define ONLY_IN_TREES "is no tree; a tree's name begins with '@', as in \"@devices\""

/* This runs before the keys for Kafka are finished, which set the namespace's source. */
static bool has_topics(const struct config *c, uint32_t n)
{
    return c->kafka.feeds[n].topic != NULL ||
           strcmp(c->namespaces[n].store.name, STORE_NAMESPACE_SLASH) == 0;
}

static void set_defaults(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    if (!option_is_given(c, n, "history_size")) ns->store.history_size = HISTORY_SIZE;
    if (!option_is_given(c, n, "history_ttl")) ns->store.history_ttl_ms = 7ULL * DAY_MS;
    if (ns->store.history_meta_ttl_ms == 0) ns->store.history_meta_ttl_ms = 30ULL * DAY_MS;
    if (!option_is_given(c, n, "allow_wildcards")) ns->allow_wildcards = true;
}

static void refuse_what_trees_lack(struct config *c, uint32_t n)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    const char *zero = ns->store.history_size == 0 ? "history_size" : "history_ttl";
    if (!hub_namespace_has_history(ns) && !option_source(c, n, zero)->refused)
        option_refuse(c, n, zero, "is a tree, whose patterns read its history; write more than 0");
    if (ns->force_recovery_mode != 0)
        option_refuse(c, n, "force_recovery_mode", "is a tree; write conflation: slow instead");
    if (ns->allowed_delta_types != 0)
        option_refuse(c, n, "allowed_delta_types", "is a tree, which has no deltas; remove this");
    if (ns->allow_user_limited_channels)
        option_refuse(c, n, "allow_user_limited_channels",
                      "is a tree, where # is a wildcard; write subscribe_patterns with {user}");
    for (size_t i = 0; i < config_options.count; i++) {
        const struct key *k = &config_options.at[i];
        if (config_is_kafka(k) && option_is_given(c, n, k->name))
            option_refuse(c, n, k->name, "is a tree, which cannot use Kafka; remove the '@'");
    }
}

static struct hub_patterns take_patterns(struct config *c, uint32_t n, const char *option,
                                         const struct config_list *list)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    struct hub_patterns patterns = {0};
    _Static_assert((int)CONFIG_LIST_MAX <= (int)HUB_PATTERNS_MAX, "each entry has a place");
    if (list->count != 0 && !hub_namespace_is_tree(ns) &&
        !(has_topics(c, n) && ns->allow_wildcards)) {
        option_refuse(c, n, option,
                      has_topics(c, n) ? "has no patterns; write allow_wildcards: true"
                                       : ONLY_IN_TREES);
        return patterns;
    }
    for (uint32_t i = 0; i < list->count; i++) {
        const char *mistake = config_pattern_mistake(c, ns, list->at[i]);
        patterns.at[patterns.count++] = list->at[i];
        if (mistake != NULL)
            config_fault(c, option_source(c, n, option), "%s: \"%.80s\" in namespace \"%s\": %s",
                         option, list->at[i], ns->store.name, mistake);
        else if (strchr(list->at[i], '*') != NULL ||
                 acl_has_foreign_wildcard(dun_slice_str(list->at[i])))
            config_warn(c, option_source(c, n, option),
                        "%s: \"%.80s\" has a %c, which is no wildcard; write + for one level, or # "
                        "for any number",
                        option, list->at[i], strchr(list->at[i], '*') != NULL ? '*' : '>');
    }
    return patterns;
}

/* The option @open admits every user. An entry then adds a right only if it is a private key of Kafka. */
static void warn_idle_list(struct config *c, uint32_t n, const char *option,
                           const struct hub_patterns *list, const char *open)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    for (uint32_t i = 0; i < list->count; i++) {
        const char *hash = strchr(list->at[i], '#');
        if (hash != NULL && hash[1] != '\0') continue;
        config_warn(c, option_source(c, n, option),
                    "%s restricts nothing in namespace \"%s\", because %s admits every user and a "
                    "list only adds rights; remove one of the two",
                    option, ns->store.name, open);
        return;
    }
}

void config_finish_trees(struct config *c)
{
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        struct hub_namespace *ns = &c->namespaces[n];
        const struct config_tree *lists = &c->trees[n];
        ns->subscribe_patterns = take_patterns(c, n, "subscribe_patterns", &lists->subscribe);
        ns->publish_patterns = take_patterns(c, n, "publish_patterns", &lists->publish);
        if (ns->allow_subscribe_for_client && !ns->subscribe_proxy_enabled)
            warn_idle_list(c, n, "subscribe_patterns", &ns->subscribe_patterns,
                           "allow_subscribe_for_client");
        if (ns->allow_publish_for_client && !ns->publish_proxy_enabled)
            warn_idle_list(c, n, "publish_patterns", &ns->publish_patterns,
                           "allow_publish_for_client");
        if (hub_namespace_is_tree(ns)) {
            set_defaults(c, n);
            refuse_what_trees_lack(c, n);
        } else if (ns->allow_wildcards && !has_topics(c, n)) {
            option_refuse(c, n, "allow_wildcards", ONLY_IN_TREES);
        }
    }
}
