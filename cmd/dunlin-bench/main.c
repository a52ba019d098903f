/* cmd/dunlin-bench/main.c: the table of benches. */
#include "cmd/dunlin-bench/bench.h"

#include "base/assert.h"

#include <sys/resource.h>

/* Each connection takes a file, and most shells start with a soft limit of 1,024. */
static void raise_file_limit(void)
{
    struct rlimit files;
    if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
    files.rlim_cur = files.rlim_max;
    (void)setrlimit(RLIMIT_NOFILE, &files);
}

int main(int argc, char **argv)
{
    static const struct args_command benches[] = {
        {"fanout", "deliveries per second to many subscribers, against raw send()", bench_fanout},
        {"publish", "acknowledged publishes, rate and latency, against a raw round trip",
         bench_publish},
        {"connections", "memory of the server per idle connection", bench_connections},
        {"recover", "what clients notice when a peer is killed", bench_recover},
        {"overload", "what the other clients notice of an overload", bench_overload},
    };
    const struct args_program program = {
        .name = "dunlin-bench",
        .version = DUN_VERSION " (" DUN_GIT_COMMIT ")",
        .commands = benches,
        .command_count = DUN_COUNT(benches),
        .more = "They measure a running cluster, for example one of `dunlin dev`.\n",
    };
    raise_file_limit();
    return args_main(&program, argc, argv);
}
