/* cmd/dunlin-bench/fanout.c: deliveries per second to many subscribers.
 * The reference, in the same run: a process of its own with a plain loop, one
 * send() per message per socket, over as many loopback sockets, frames of the
 * same size, counted by the very same reader in this process. */
#include "cmd/dunlin-bench/bench.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/dunlin-bench/crowd.h"
#include "cmd/dunlin-bench/load.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <stdio.h>

enum { RUN_MS_MAX = 300 * 1000, CONNECTING_MAX = 128 /* what a listen queue holds for certain */ };

struct fanout {
    uv_loop_t loop;
    struct crowd crowd;
    struct load load;
    struct client_servers servers;
    struct args_server s;
    uint64_t subscribers, messages, size, window;
    const char *channel;
    double deliveries_per_s, raw_per_s;
    uint64_t retried;
    size_t frame_bytes;
};

static bool is_over(const void *ctx)
{
    const struct fanout *f = ctx;
    return f->crowd.messages >= f->subscribers * f->messages || f->crowd.error[0] != '\0' ||
           f->load.failed;
}

/* Connects the subscribers of a run; false: crowd.error says why. */
static bool open_run(struct fanout *f, const struct client_servers *servers, uint16_t raw_port)
{
    const struct crowd_options o = {.servers = servers,
                                    .raw_port = raw_port,
                                    .channel = f->channel,
                                    .token = f->s.token,
                                    .count = (uint32_t)f->subscribers,
                                    .connecting_max = CONNECTING_MAX,
                                    .count_only = true};
    int rc = uv_loop_init(&f->loop);
    DUN_ASSERT(rc == 0);
    return crowd_init(&f->crowd, &f->loop, &o) && crowd_up(&f->crowd);
}

/* Deliveries a second since @start; 0: they did not all arrive. */
static double wait_run(struct fanout *f, double start)
{
    bool over = bench_run(&f->loop, RUN_MS_MAX, is_over, f);
    double took_s = bench_seconds() - start;
    if (!over || f->crowd.error[0] != '\0' || f->load.failed) return 0;
    return (double)f->crowd.messages / took_s;
}

static void close_run(struct fanout *f)
{
    crowd_drop(&f->crowd);
    bench_loop_close(&f->loop);
    crowd_deinit(&f->crowd);
}

static int run_server(struct fanout *f)
{
    int status = EXIT_FINE;
    if (!open_run(f, &f->servers, 0)) {
        status = args_fail(EXIT_UNAVAILABLE, "fanout: %s", f->crowd.error);
        close_run(f);
        return status;
    }
    if (load_open(&f->load, &f->loop, f->s.servers, f->s.token, f->channel, f->size)) {
        crowd_count(&f->crowd);
        double start = bench_seconds();
        load_start(&f->load, f->messages, (uint32_t)f->window);
        f->deliveries_per_s = wait_run(f, start);
        f->retried = f->load.retried;
    }
    if (f->deliveries_per_s > 0) {
        f->frame_bytes = (size_t)(f->crowd.bytes / f->crowd.messages);
    } else {
        status = args_fail(EXIT_REFUSED, "fanout: %s (%" PRIu64 " of %" PRIu64 " deliveries came)",
                           f->load.failed              ? f->load.error
                           : f->crowd.error[0] != '\0' ? f->crowd.error
                                                       : "not all messages arrived in time",
                           f->crowd.messages, f->subscribers * f->messages);
    }
    load_destroy(&f->load);
    close_run(f);
    return status;
}

static int run_raw(struct fanout *f)
{
    struct raw_peer peer;
    if (f->frame_bytes < 8) f->frame_bytes = 8;
    if (!raw_sender_start(&peer, (uint32_t)f->subscribers, f->messages, f->frame_bytes))
        return args_fail(EXIT_SYSTEM, "fanout: cannot start the reference");
    if (open_run(f, NULL, peer.port)) {
        double start = bench_seconds();
        raw_peer_go(&peer);
        f->raw_per_s = wait_run(f, start);
    }
    int status = EXIT_FINE;
    if (f->raw_per_s <= 0)
        status = args_fail(EXIT_SYSTEM, "fanout: the reference: %s",
                           f->crowd.error[0] != '\0' ? f->crowd.error : "it was too slow");
    close_run(f);
    raw_peer_stop(&peer);
    return status;
}

static void report(const struct fanout *f)
{
    double ratio = f->deliveries_per_s / f->raw_per_s;
    if (f->s.json) {
        struct dun_buf line = {0};
        struct json_obj o = json_obj_begin(&line);
        json_obj_fixed(&o, "deliveries_per_s", f->deliveries_per_s, 0);
        json_obj_fixed(&o, "raw_sends_per_s", f->raw_per_s, 0);
        json_obj_fixed(&o, "ratio", ratio, 3);
        json_obj_u64_always(&o, "subscribers", f->subscribers);
        json_obj_u64_always(&o, "messages", f->messages);
        json_obj_u64_always(&o, "size", f->size);
        json_obj_u64_always(&o, "bytes_per_delivery", f->frame_bytes);
        json_obj_u64_always(&o, "retried", f->retried);
        bench_print_json(&o);
        return;
    }
    printf("%" PRIu64 " messages of %" PRIu64 " bytes to %" PRIu64 " subscribers\n"
           "deliveries per second:      %12.0f\n"
           "raw send() per second:      %12.0f   (same sockets, %zu bytes each)\n"
           "ratio:                      %12.3f\n",
           f->messages, f->size, f->subscribers, f->deliveries_per_s, f->raw_per_s, f->frame_bytes,
           ratio);
}

int bench_fanout(int argc, char **argv)
{
    struct fanout *f = dun_calloc(1, sizeof *f);
    f->s = (struct args_server)ARGS_SERVER_DEFAULT;
    f->subscribers = 1000;
    f->messages = 2000;
    f->size = 128;
    f->window = 64;
    f->channel = "bench";
    const struct args_opt opts[] = {
        ARGS_SERVER_OPTS(f->s),
        ARGS_TOKEN_OPT(f->s),
        ARGS_UNUSED_API_KEY_OPT,
        {"subscribers", OPT_NUMBER, "N", "how many (1000)", &f->subscribers, 1, CROWD_MAX},
        {"messages", OPT_NUMBER, "N", "how many (2000)", &f->messages, 1, 100u * 1000 * 1000},
        {"size", OPT_NUMBER, "BYTES", "of each message's data (128)", &f->size, 8, 60000},
        {"window", OPT_NUMBER, "N", "publishes without an answer (64)", &f->window, 1,
         CLIENT_INFLIGHT_MAX / 2},
        {"channel", OPT_TEXT, "NAME", "where to (bench)", &f->channel, 0, 0},
    };
    const struct args args = {
        .usage = "fanout [OPTION]...",
        .summary =
            "Publishes to many subscribers and counts deliveries; then the same number of raw\n"
            "send() calls to as many sockets. The ratio is what matters.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .more =
            "With a window the server packs several messages into one write, which the reference\n"
            "does not. --window 1 compares one write with one send().",
    };
    struct args_parsed p;
    char why[CLIENT_WHY_MAX];
    int status;
    if (args_parse(&args, argc, argv, &p, &status)) {
        if (bench_servers(&f->servers, &f->s, why, sizeof why) != DUN_OK) {
            status = args_fail(EXIT_USAGE, "fanout: %s", why);
        } else if ((status = run_server(f)) == EXIT_FINE && (status = run_raw(f)) == EXIT_FINE) {
            report(f);
        }
    }
    dun_free(f);
    return status;
}
