/* cmd/dunlin/cluster.c: founds a cluster, or ends an upgrade from an older release. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "cmd/dunlin/change.h"

#include <string.h>

int dunlin_cluster(int argc, char **argv)
{
    struct args_server s = {.servers = args_local_admins};
    struct change_request request = {.timeout_ms = CHANGE_TIMEOUT_MS};
    const struct args_opt opts[] = {CHANGE_OPTS(s, request)};
    const struct args args = {
        .usage = "cluster init|upgrade [OPTION]...",
        .summary = "init lets candidates with data directories found their cluster. Run it at the\n"
                   "first start only. It needs empty peers at most join addresses, or at half\n"
                   "of them with the lowest. It does nothing in a cluster that exists.\n\n"
                   "upgrade turns on the newest formats, once all peers run one release and are\n"
                   "ready. The cluster keeps serving, with its epochs and history. Afterwards no\n"
                   "peer can go back to a version that lacks them. It may be repeated.",
        .more = "It needs the API key.\n\n" CHANGE_EXIT_HELP,
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 1,
        .words_max = 1,
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    request.init = strcmp(p.words[0], "init") == 0;
    request.upgrade = strcmp(p.words[0], "upgrade") == 0;
    if (!request.init && !request.upgrade)
        return args_fail(EXIT_USAGE,
                         "cluster: \"%.60s\" is not known; write cluster init or cluster upgrade",
                         p.words[0]);
    return change_run(&request, &s);
}
