/* cmd/dunlin-bench/connections.c: what an idle connection costs the server.
 * Measured is anonymous memory (RssAnon) of the server's process before and
 * after, so page cache and kernel socket buffers do not count. */
#include "cmd/dunlin-bench/bench.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlin-bench/crowd.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum {
    SETTLE_MS = 1000,
    TLS_REST_MS = 3000,  /* until the server has freed the buffers of idle connections */
    CONNECTING_MAX = 128 /* what a listen queue holds for certain */
};

static bool is_broken(const void *ctx)
{
    return ((const struct crowd *)ctx)->error[0] != '\0';
}

static int measure(struct crowd *crowd, const struct crowd_options *o, uint64_t pid,
                   uint64_t hold_ms, bool json)
{
    uint64_t before = bench_memory(pid), after = 0;
    if (before == 0)
        return args_fail(EXIT_USAGE,
                         "connections: cannot read /proc/%" PRIu64
                         "/status; --pid must be the server's process here",
                         pid);
    uv_loop_t loop;
    int rc = uv_loop_init(&loop);
    DUN_ASSERT(rc == 0);
    bool ok = crowd_init(crowd, &loop, o) && crowd_up(crowd) &&
              !bench_run(&loop, SETTLE_MS + hold_ms, is_broken, crowd);
    if (ok) after = bench_memory(pid);
    crowd_drop(crowd);
    bench_loop_close(&loop);
    crowd_deinit(crowd);
    if (!ok) return args_fail(EXIT_UNAVAILABLE, "connections: %s", crowd->error);
    double each = ((double)after - (double)before) / (double)o->count;
    if (json) {
        struct dun_buf line = {0};
        struct json_obj result = json_obj_begin(&line);
        json_obj_u64_always(&result, "connections", o->count);
        json_obj_fixed(&result, "bytes_per_connection", each, 0);
        json_obj_u64_always(&result, "before_bytes", before);
        json_obj_u64_always(&result, "after_bytes", after);
        bench_print_json(&result);
    } else {
        printf("%u idle connections, each with one subscription: %.0f bytes per connection\n"
               "(anonymous memory of process %" PRIu64 ": %" PRIu64 " -> %" PRIu64 " bytes)\n",
               o->count, each, pid, before, after);
    }
    return EXIT_FINE;
}

int bench_connections(int argc, char **argv)
{
    struct args_server s = ARGS_SERVER_DEFAULT;
    uint64_t count = 10000, pid = 0, hold_ms = 0;
    const char *channel = "bench";
    bool own = false, tls = false;
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(s),
        ARGS_TOKEN_OPT(s),
        ARGS_UNUSED_API_KEY_OPT,
        {"pid", OPT_NUMBER, "PID", "the server's process; required", &pid, 1, 1u << 30},
        {"connections", OPT_NUMBER, "N", "how many (10000)", &count, 1, CROWD_MAX},
        {"channel", OPT_TEXT, "NAME", "what they subscribe to (bench)", &channel, 0, 0},
        {"own-channels", OPT_FLAG, NULL, "each its own channel: NAME0, NAME1, ...", &own, 0, 0},
        {"tls", OPT_FLAG, NULL, "use TLS, as for https:// in --server", &tls, 0, 0},
        {"hold", OPT_MS_BARE_S, "TIME", "keep them idle that long before measuring (0)", &hold_ms,
         0, 3600000},
    };
    const struct args args = {
        .usage = "connections --pid PID [OPTION]...",
        .summary = "Opens idle connections with one subscription each and prints how much memory\n"
                   "the server's process took for each.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .more = "Measure a freshly started server: memory that earlier connections gave back is\n"
                "used again, and then does not show.",
    };
    struct args_parsed p;
    struct client_servers servers;
    char why[CLIENT_WHY_MAX];
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (pid == 0)
        return args_fail(EXIT_USAGE, "connections: --pid PID is missing; dunlin dev prints "
                                     "the pid of each peer");
    if (bench_servers(&servers, &s, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_USAGE, "connections: %s", why);
    if (strlen(channel) + 8 > DUN_CHANNEL_MAX)
        return args_fail(EXIT_USAGE, "connections: --channel is too long");
    for (uint32_t i = 0; i < servers.count && tls; i++)
        servers.list[i].tls = true;
    if (servers.list[0].tls) hold_ms += TLS_REST_MS;
    struct crowd *crowd = dun_calloc(1, sizeof *crowd);
    const struct crowd_options o = {.servers = &servers,
                                    .channel = channel,
                                    .token = s.token,
                                    .count = (uint32_t)count,
                                    .channels = own ? (uint32_t)count : 0,
                                    .connecting_max = CONNECTING_MAX,
                                    .count_only = true};
    status = measure(crowd, &o, pid, hold_ms, s.json);
    dun_free(crowd);
    return status;
}
