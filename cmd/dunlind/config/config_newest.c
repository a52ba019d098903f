/* cmd/dunlind/config/config_newest.c: see the header. */
#include "cmd/dunlind/config/config_newest.h"

#include "cmd/dunlind/config/config_option.h"

enum { HISTORY_SIZE = 100, HISTORY_TTL_MS = 5 * 60 * 1000 };

/* Both features read the channel's log, and are of little use to a client that cannot resume. */
static void set_history_defaults(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    bool short_lived = ns->last_value_ttl_ms != 0 && ns->last_value_ttl_ms < HISTORY_TTL_MS;
    if (!option_is_given(c, n, "history_size") && ns->store.history_size == 0)
        ns->store.history_size = ns->conflation_ms != 0 ? 1 : HISTORY_SIZE;
    if (!option_is_given(c, n, "history_ttl") && ns->store.history_ttl_ms == 0)
        ns->store.history_ttl_ms = short_lived ? ns->last_value_ttl_ms : HISTORY_TTL_MS;
}

static void check_lifetime(struct config *c, uint32_t n)
{
    const struct hub_namespace *ns = &c->namespaces[n];
    /* In a tree any publish may ask to be kept, and values are not read from the history. */
    if (ns->last_value_ttl_ms == 0 || hub_namespace_is_tree(ns)) return;
    if (ns->source != HUB_SOURCE_CLUSTER)
        option_refuse(c, n, "last_value_ttl",
                      "keeps a value for as long as Kafka has its record; remove this");
    else if (!ns->last_value)
        option_refuse(c, n, "last_value_ttl", "keeps no values; write last_value: true");
    else if (ns->store.history_ttl_ms > ns->last_value_ttl_ms)
        option_refuse(c, n, "last_value_ttl",
                      "would keep a value in its history for longer than this; lower history_ttl");
}

static void finish_deletions(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    const char *why = NULL;
    if (!option_is_given(c, n, "announce_deletions")) {
        ns->store.announce_deletions = ns->latest || hub_namespace_is_tree(ns);
        return;
    }
    if (ns->source == HUB_SOURCE_OUT)
        why = "only writes to Kafka; write kafka_direction: both";
    else if (hub_source_feeds(ns->source) && c->kafka.feeds[n].drop_tombstones != 0)
        why = "drops its tombstones; write kafka_tombstones: publish";
    else if (ns->source == HUB_SOURCE_CLUSTER && !ns->last_value && !hub_namespace_is_tree(ns))
        why = "keeps no values; write last_value: true";
    if (ns->store.announce_deletions && why != NULL)
        config_warn(c, option_source(c, n, "announce_deletions"),
                    "announce_deletions has no effect: namespace \"%s\" %s", ns->store.name, why);
}

static void finish_namespace(struct config *c, uint32_t n)
{
    struct hub_namespace *ns = &c->namespaces[n];
    const char *option = ns->conflation_ms != 0 ? "conflation" : "last_value";
    if (ns->conflation_ms == 0 && !ns->last_value) return;
    if (ns->source == HUB_SOURCE_OUT) {
        if (ns->conflation_ms != 0)
            option_refuse(c, n, option, "only writes to Kafka; write kafka_direction: both");
        return;
    }
    bool tree =
        hub_namespace_is_tree(ns); /* it has its own defaults, and hands out values in rounds */
    if (ns->last_value && !tree) ns->latest = true;
    if (!tree) set_history_defaults(c, n);
    if (!tree && !hub_namespace_has_history(ns) && !option_source(c, n, "history_size")->refused &&
        !option_source(c, n, "history_ttl")->refused)
        option_refuse(c, n, option,
                      "keeps no history; remove the 0 of history_size or history_ttl");
    bool kept = hub_namespace_has_values(ns) && ns->last_value_ttl_ms == 0;
    if (hub_namespace_has_history(ns) && !kept && ns->store.history_ttl_ms <= ns->conflation_ms)
        option_refuse(c, n, option,
                      "would drop a message before its interval ends; raise history_ttl");
    if (ns->conflation_ms != 0 && ns->allow_tags_filter)
        option_refuse(c, n, option,
                      "has allow_tags_filter, and a filter may refuse the newest message; remove "
                      "one of the two");
}

void config_finish_newest(struct config *c)
{
    for (uint32_t n = 0; n < c->namespace_count; n++) {
        finish_namespace(c, n);
        check_lifetime(c, n);
        finish_deletions(c, n);
    }
    /* The history needs the rest, since it has the newest messages too. */
    if (c->state_memory > c->max_memory / 2)
        config_fault(c, config_source_of(c, "store.state_memory"),
                     "store.state_memory: is more than half of store.max_memory, of which it is a "
                     "part; lower it, or raise store.max_memory");
}
