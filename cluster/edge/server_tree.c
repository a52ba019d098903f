/* cluster/edge/server_tree.c: how a voter serves trees and their patterns to edges.
 * An edge opens a pattern like a channel, and matches nothing itself. So it receives only what its
 * clients use. Here the aliases of a pattern become the recent messages of its topic. */
#include "cluster/edge/server_internal.h"

#include "store/cache.h"

/* A cursor follows the recent messages, so the logs of patterns need only a small part of the store. */
enum { PATTERN_LOGS_SHARE = 32 };

/* This thread is the store's writer. */
static void no_lock(void *server, uint32_t group)
{
    (void)server, (void)group;
}

static void take_page(void *server, const struct log_page *page)
{
    edge_server_refilled(server, page);
}

static void tell_emptied(void *server, struct dun_slice pattern)
{
    edge_recent_tell_removal(server, pattern);
}

void edge_trees_init(struct edge_server *s)
{
    static const struct tree_reader_ops ops = {.page = take_page, .emptied = tell_emptied};
    struct edge_host *host = s->host;
    s->tree_host = (struct log_host){.ctx = s, .lock = no_lock, .unlock = no_lock};
    tree_reader_init(&s->trees, &s->tree_host, host->store, host->group_count, &ops,
                     store_max_memory(host->store) / PATTERN_LOGS_SHARE);
    host->trees = &s->trees.log;
}

void edge_trees_applied(struct edge_server *s, uint64_t op, struct store_msg *m)
{
    struct tree_commits commits = {.msgs = &m, .count = 1};
    struct store_msg *const *aliases;
    for (uint32_t n; (n = tree_reader_match(&s->trees, &commits, &aliases)) != 0;)
        for (uint32_t i = 0; i < n; i++)
            edge_recent_add(s, op, aliases[i]);
}
