/* transport/protocol/admin/usage.c: see the header. */
#include "transport/protocol/admin/usage.h"

#include "base/assert.h"
#include "transport/codec/prom.h"
#include "transport/hub/options.h"

struct usage_list {
    struct usage_row {
        struct store_namespace_usage use;
        const char *source;
        bool is_short;
    } at[DUN_NAMESPACES_MAX];
    uint32_t count;
};

/* Both stores have namespaces that they do not serve, so the configuration says which one counts. */
static void list_usage(const struct hub *h, const struct hub_status *st, struct usage_list *out)
{
    const struct hub_feeds *feeds = h->ops.feeds;
    struct store_usage of_feeds = {0};
    if (feeds != NULL && feeds->usage != NULL) feeds->usage(feeds->ctx, &of_feeds);
    out->count = 0;
    for (uint32_t n = 0; n < h->options->namespace_count; n++) {
        const struct hub_namespace *ns = &h->options->namespaces[n];
        bool fed = feeds != NULL && hub_source_feeds(ns->source);
        if (store_namespace_is_internal(ns->store.name)) continue;
        if (!fed && (ns->source != HUB_SOURCE_CLUSTER || st->node.edge.cached)) continue;
        const struct store_usage *all = fed ? &of_feeds : &st->usage;
        uint32_t i = 0;
        while (i < all->count && strcmp(all->at[i].name, ns->store.name) != 0)
            i++;
        if (i == all->count) continue;
        DUN_ASSERT(out->count < DUN_COUNT(out->at));
        out->at[out->count++] = (struct usage_row){.use = all->at[i],
                                                   .source = fed ? feeds->name : "cluster",
                                                   .is_short = !fed && st->shortage.of[i]};
    }
}

void usage_write(const struct hub *h, const struct hub_status *st, struct json_obj *out)
{
    struct usage_list list;
    list_usage(h, st, &list);
    struct json_arr rows = json_obj_array(out, "history");
    for (const struct usage_row *row = list.at; row < list.at + list.count; row++) {
        struct json_obj o = json_arr_object(&rows);
        json_obj_text_always(&o, "namespace", dun_slice_str(row->use.name));
        json_obj_str(&o, "source", row->source);
        json_obj_u64_always(&o, "bytes", row->use.bytes);
        json_obj_u64(&o, "bytes_max", row->use.bytes_max);
        json_obj_u64_always(&o, "channels", row->use.channels);
        json_obj_u64_always(&o, "messages", row->use.messages);
        json_obj_u64_always(&o, "evicted", row->use.evicted);
        json_obj_u64_always(&o, "reach_s", row->use.reach_ms / 1000);
        json_obj_bool(&o, "short", row->is_short);
        json_obj_end(&o);
    }
    json_arr_end(&rows);
}

#define AT(member) PROM_AT(struct store_namespace_usage, member)

static const struct prom_row metrics[] = {
    {"namespace_bytes",
     "Memory that the messages, channels and last values of a namespace take at this peer. The "
     "labels are its name, and its source: cluster or kafka.",
     AT(bytes), PROM_ONE},
    {"namespace_bytes_max", "The namespace's own max_memory, or 0 if it has none.", AT(bytes_max),
     PROM_ONE},
    {"namespace_channels", "Channels of the namespace that this peer holds in memory.",
     AT(channels), PROM_ONE},
    {"namespace_messages", "Messages of the namespace that this peer keeps as history.",
     AT(messages), PROM_ONE},
    {"namespace_history_seconds",
     "How far back the namespace's history reaches: the age of its oldest message, or of the "
     "newest one dropped for lack of memory if that is less.",
     AT(reach_ms), PROM_MS},
    {"namespace_evicted_total",
     "Messages of the namespace that were dropped early, for lack of memory.", AT(evicted),
     PROM_ONE}};

static const struct prom_row backlog_metrics[] = {
    {"backlog_bytes",
     "Memory of the five largest backlogs, each of which holds the owed messages of one MQTT "
     "filter. The label rank is 1 for the largest. The command dunlin sessions usage names them.",
     PROM_AT(struct store_backlog, bytes), PROM_ONE},
    {"backlog_messages", "Messages in each of the largest backlogs.",
     PROM_AT(struct store_backlog, messages), PROM_ONE},
    {"backlog_behind_seconds", "The age of the oldest message in each of the largest backlogs.",
     PROM_AT(struct store_backlog, age_ms), PROM_MS}};

/* The label is a rank, because clients choose the names: they have no bound, and /metrics has no key. */
static void write_largest(struct prom *p, const struct hub_status *st)
{
    static const struct store_backlog none;
    for (size_t row = 0; row < DUN_COUNT(backlog_metrics); row++) {
        prom_family(p, backlog_metrics[row].name, backlog_metrics[row].help);
        for (uint32_t i = 0; i < STORE_LARGEST_BACKLOGS; i++) {
            prom_label_u64(p, "rank", i + 1);
            prom_row_value(p, &backlog_metrics[row],
                           i < st->backlogs.count ? &st->backlogs.largest[i] : &none);
        }
    }
    prom_family(p, "state_user_bytes",
                "Memory of the sessions and last values of the ten largest users, by rank. The "
                "values of no MQTT user count as one user.");
    for (uint32_t i = 0; i < STORE_STATE_USERS_MAX; i++) {
        prom_label_u64(p, "rank", i + 1);
        prom_value(p, i < st->state_users.count ? st->state_users.at[i].bytes : 0, PROM_ONE);
    }
}

static void write_losses(struct prom *p, const struct store_losses *losses)
{
    prom_family(p, "owed_lost_total",
                "Owed messages that this voter has dropped. The label cause "
                "is max_memory or history_ttl.");
    for (enum store_loss_cause cause = 0; cause < STORE_LOSS_CAUSES; cause++) {
        prom_label(p, "cause", hub_loss_cause(cause));
        prom_value(p, losses->count[cause], PROM_ONE);
    }
}

void usage_write_metrics(const struct hub *h, const struct hub_status *st, struct dun_buf *b)
{
    struct prom p = {.b = b, .prefix = "dunlin_"};
    struct usage_list list;
    list_usage(h, st, &list);
    for (size_t i = 0; i < DUN_COUNT(metrics) && list.count != 0; i++) {
        prom_family(&p, metrics[i].name, metrics[i].help);
        for (const struct usage_row *row = list.at; row < list.at + list.count; row++) {
            /* In Kubernetes, Prometheus gives every target a label "namespace" of its own. */
            prom_label(&p, "name", row->use.name);
            prom_label(&p, "source", row->source);
            prom_row_value(&p, &metrics[i], &row->use);
        }
    }
    if (st->node.edge.cached) return;
    write_largest(&p, st);
    write_losses(&p, &st->backlogs.losses);
}
