/* cmd/dunlin/dev/dev.c: the command line of `dunlin dev`, which runs a local cluster in the foreground,
 * or sends a request to one that is running. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "cmd/dunlin/dev/dev.h"
#include "cmd/dunlin/dev/dev_control.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Whether the options for dunlind have --set @key=... */
static bool sets_key(const struct dev_plan *plan, const char *key)
{
    static const char joined[] = "--set=";
    for (int i = 0; i < plan->rest_count; i++) {
        const char *word = plan->rest[i];
        if (strncmp(word, joined, strlen(joined)) == 0) word += strlen(joined);
        if (strncmp(word, key, strlen(key)) == 0 && word[strlen(key)] == '=') return true;
    }
    return false;
}

static int check_rest(const struct dev_plan *plan)
{
    bool alone = plan->voter_count == 1 && plan->edge_count == 0;
    if (plan->rest_count > DEV_REST_MAX)
        return args_fail(EXIT_USAGE, "dev: more than %d options for dunlind", DEV_REST_MAX);
    if (sets_key(plan, "store.dir") && (!alone || plan->data_dir != NULL))
        return args_fail(EXIT_USAGE, "dev: peers cannot share one store.dir; leave it out, and use "
                                     "dunlin dev --data-dir DIR, which gives each its own");
    return EXIT_FINE;
}

static int run_cluster(struct dev_plan *plan)
{
    int lock_fd = -1, status = check_rest(plan);
    (void)setvbuf(stdout, NULL, _IOLBF, 0); /* scripts wait for our lines */
    plan->verbose |= sets_key(plan, "log.level");
    if (status == EXIT_FINE && plan->data_dir != NULL) status = dev_data_open(plan, &lock_fd);
    if (plan->voter_count == 0) plan->voter_count = DEV_VOTERS_DEFAULT;
    if (status == EXIT_FINE) status = dev_plan_complete(plan);
    if (status == EXIT_FINE && plan->data_dir != NULL) status = dev_data_fill(plan, lock_fd);
    if (status == EXIT_FINE && plan->rest_count > 0) status = dev_check_options(plan);
    if (status == EXIT_FINE) status = dev_cluster_run(plan);
    if (lock_fd >= 0) (void)close(lock_fd);
    return status;
}

static int send_request(const struct dev_plan *plan, const struct args_parsed *p)
{
    static const char *const verbs[DEV_VERBS] = {
        [DEV_KILL] = "kill", [DEV_START] = "start", [DEV_RESTART] = "restart"};
    enum dev_verb verb = DEV_KILL;
    while (verb < DEV_VERBS && strcmp(p->words[0], verbs[verb]) != 0)
        verb++;
    if (verb == DEV_VERBS)
        return args_fail(EXIT_USAGE, "dev: \"%.60s\" is not known; write kill, start or restart",
                         p->words[0]);
    if (p->word_count < 2)
        return args_fail(EXIT_USAGE, "dev: a peer's name is missing, as in dunlin dev %s n3",
                         verbs[verb]);
    if (plan->voter_count != 0 || plan->edge_count != 0 || plan->restart || plan->verbose ||
        plan->mqtt || plan->log_dir != NULL || plan->data_dir != NULL || plan->rest_count != 0)
        return args_fail(EXIT_USAGE, "dev: %s takes no option but --port", verbs[verb]);
    return dev_control_call((uint32_t)plan->port, verb, p->words[1]);
}

static const char summary[] =
    "Runs a cluster on this machine, with a process for each peer, until Ctrl-C. Prints a\n"
    "line for each peer, the dashboard's address, and \"ready\" when the cluster serves.\n"
    "From another terminal, as the same user and with the same --port:\n\n"
    "  kill NAME      kill that peer as kill -9 would, and return when it is gone\n"
    "  start NAME     start it again, and return when it is ready\n"
    "  restart NAME   do both";

int dunlin_dev(int argc, char **argv)
{
    struct dev_plan plan = {.port = DEV_PORT_DEFAULT};
    const struct args_opt opts[] = {
        {"peers", OPT_NUMBER, "N", "how many voters (3, or as many as --data-dir has)",
         &plan.voter_count, 1, DUN_VOTERS_MAX},
        {"edges", OPT_NUMBER, "N", "how many edges besides (0); their client ports begin at 8010",
         &plan.edge_count, 0, DEV_EDGES_MAX},
        {"port", OPT_NUMBER, "PORT", "first client port (8000); shifts the others by as much",
         &plan.port, 1024, 65000},
        {"mqtt", OPT_FLAG, NULL, "also serve MQTT, from port 1883 on, in the tree @mqtt",
         &plan.mqtt, 0, 0},
        {"data-dir", OPT_TEXT, "DIR", "keep the history in DIR, so that it survives a stop",
         &plan.data_dir, 0, 0},
        {"restart", OPT_FLAG, NULL, "start a peer that died again, after a second", &plan.restart,
         0, 0},
        {"verbose", OPT_FLAG, NULL, "show the peers' whole logs, not only their trouble",
         &plan.verbose, 0, 0},
        {"dir", OPT_TEXT, "DIR", "also write each peer's whole log to DIR/NAME.log", &plan.log_dir,
         0, 0},
    };
    const struct args args = {
        .usage = "dev [kill|start|restart NAME] [OPTION]... [-- OPTION for dunlind]...",
        .summary = summary,
        .more =
            "Clients need no token, and API calls no key. Besides the default namespace there is\n"
            "the tree @dev, which keeps last values, for trying patterns. To add your own:\n\n"
            "  dunlin dev -- --config namespaces.yaml\n\n"

            "Exit status: 0 success; 1 refused, or a peer could not start; 69 no cluster runs at\n"
            "that --port; 71 a port is taken, or a directory cannot be used; 75 the peer has\n"
            "started but is not ready, or the cluster did not reply.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_max = 2,
        .takes_rest = true,
        .unknown_hint = "; options for dunlind go after --, as in dunlin dev -- --config FILE",
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    plan.rest = p.rest;
    plan.rest_count = p.rest_count;
    return p.word_count > 0 ? send_request(&plan, &p) : run_cluster(&plan);
}
