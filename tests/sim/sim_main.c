/* tests/sim/sim_main.c: dunlin-sim: runs seeds and says which ones fail. Each
 * job is a process of its own, so an assertion inside a peer costs one seed. */
#include "sim_report.h"

#include "cluster/rules.h"
#include "store/backlog/rules.h"
#include "store/journal/journal_rules.h"
#include "store/sessions/rules.h"

#include <errno.h>
#include <limits.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { JOBS_MAX = 64, PROGRESS_S = 60, USAGE = 64 };

int dun_mutation;

static const struct {
    const char *name, *text;
    int number;
} mutations[] = {{"none", "no fault", 0},
#define X(rule, name, text) {#name, text, BREAK_##rule},
                 STORE_MUTATION_MAP(X) CLUSTER_MUTATION_MAP(X) JOURNAL_MUTATION_MAP(X)
                     SESSION_MUTATION_MAP(X) BACKLOG_MUTATION_MAP(X)
#undef X
};

struct settings {
    uint64_t seeds, first;
    double minutes;
    uint32_t jobs;
    size_t mutation; /* its index in the table above */
    struct sim_choice choice;
    double until_s;
    bool events, verbose, find, replay;
    const char *schedule, *json;
};

static const char usage_text[] =
    "usage: dunlin-sim [--seeds N | --minutes M] [--seed S] [--voters 3..7|any]\n"
    "                  [--profile default|loss|any] [--swarm 1..12] [--jobs N]\n"
    "                  [--members fixed|changes|candidates|any] [--edges 1..100|some|none|any]\n"
    "                  [--directories some|none|any] [--trees some|none|any] [--watermarks]\n"
    "                  [--wild-clocks some|none|any]\n"
    "                  [--open FILE] [--json FILE] [--verbose] [--events] [--replay]\n"
    "                  [--mutate NAME] [--find] [--list-mutations]\n"
    "                  [--schedule NAME|all] [--list-schedules]\n"
    "Runs N seeds from S on; a failing one is printed with what it violated. --swarm (9):\n"
    "what a seed meant before later swarms added dimensions (sim_options.c).\n"
    "--watermarks: there are edges and a tree, and each edge asks for watermarks.\n"
    "--wild-clocks: a minority of the wall clocks jumps, and all others are right (swarm 12).\n"
    "--open: a fault that FILE lists is reported, and fails no seed (tests/sim/open.txt).\n"
    "--json: write the totals and each fault, with the command that replays it, to FILE.\n"
    "--replay runs each seed twice and compares; --find ends well at the first violation.\n"
    "Only the release build has --mutate.\n"
    "exit status: 0 clean, 1 violation, 64 bad usage\n";

static void print_line(const struct sim *s)
{
    printf("seed=%" PRIu64 " commit=%s voters=%u founding=%s founders=%u edges=%u directories=0x%x"
           " sync=%s profile=%s loss_timeout_ms=%" PRIu64 " groups=%u ops=%" PRIu64
           " publishes=%u faults=%u virtual_ms=%" PRIu64 " converged_ms=%" PRIu64 " events=%" PRIu64
           " digest=%016" PRIx64 "\n",
           s->o.seed, DUN_GIT_COMMIT, s->o.voters, s->o.candidates ? "count" : "list",
           s->o.founders, s->o.guests, s->o.directories, s->o.sync_always ? "always" : "background",
           s->o.loss_profile ? "loss" : "default", s->o.loss_timeout_ms, s->o.groups, s->commits,
           s->publish_count, s->fault_count, s->now_us / 1000, s->converged_ms, s->events, s->hash);
    if (s->open_check != NULL)
        printf("seed=%" PRIu64 " open fault sim/%s: %s\n", s->o.seed, s->open_check,
               s->open_message);
    sim_print_violation(s);
    fflush(stdout);
}

static void set_fault(struct sim_result *r, enum sim_outcome outcome, const char *check,
                      const char *message)
{
    r->outcome = outcome;
    snprintf(r->check, sizeof r->check, "%s", check != NULL ? check : "violation");
    snprintf(r->message, sizeof r->message, "%s", message);
}

static struct sim_result run_once(const struct settings *set, uint64_t seed, bool quiet,
                                  uint64_t *hash)
{
    static struct sim s; /* large */
    struct sim_options o;
    sim_options_swarm(&o, seed, &set->choice);
    sim_init(&s, &o, set->events && !quiet);
    sim_run(&s);
    sim_cover_run(&s);
    struct sim_result r = {.seed = seed, .outcome = SIM_PASSED, .cover = s.cover};
    if (s.open_check != NULL) set_fault(&r, SIM_MET_OPEN_FAULT, s.open_check, s.open_message);
    bool listed = s.check != NULL && sim_open_is_listed(s.check); /* but the run could not go on */
    if (s.failed) set_fault(&r, listed ? SIM_MET_OPEN_FAULT : SIM_FAILED, s.check, s.violation);
    *hash = s.hash;
    if (!quiet && (set->verbose || (r.outcome != SIM_PASSED && !set->find))) print_line(&s);
    sim_deinit(&s);
    return r;
}

static struct sim_result run_seed(const struct settings *set, uint64_t seed)
{
    uint64_t hash = 0, again = 0;
    struct sim_result r = run_once(set, seed, false, &hash);
    if (r.outcome == SIM_FAILED && set->find && dun_mutation != 0) {
        int mutation = dun_mutation; /* the finding counts if it is the mutation's */
        dun_mutation = 0;
        if (run_once(set, seed, true, &again).outcome == SIM_FAILED) r.outcome = SIM_PASSED;
        dun_mutation = mutation;
    }
    if (!set->replay) return r;
    if (run_once(set, seed, true, &again).outcome == r.outcome && hash == again) return r;
    printf("seed=%" PRIu64 " REPLAY differs: digest=%016" PRIx64 " and %016" PRIx64 "\n", seed,
           hash, again);
    fflush(stdout);
    set_fault(&r, SIM_FAILED, "replay", "two runs of the seed differ");
    return r;
}

_Static_assert(sizeof(struct sim_result) <= PIPE_BUF, "a pipe takes so much at once");

static void tell(int fd, const struct sim_result *r)
{
    if (write(fd, r, sizeof *r) != (ssize_t)sizeof *r) _exit(2); /* the parent has gone */
}

/* For the end of a hunt and the speed only; a run knows virtual time alone. */
static double seconds(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

/* Seeds first + k * step below end. */
static void job(const struct settings *set, uint64_t seed, uint64_t end, uint64_t step, int fd)
{
    for (; seed < end && seconds() < set->until_s; seed += step) {
        tell(fd, &(struct sim_result){.seed = seed, .outcome = SIM_STARTED});
        struct sim_result r = run_seed(set, seed);
        tell(fd, &r);
        if (r.outcome == SIM_FAILED && set->find) break;
    }
}

struct worker {
    pid_t pid;
    int fd;
    uint64_t next, running;
    bool in_seed;
};

static bool spawn(struct worker *w, const struct settings *set, uint64_t end)
{
    int fds[2];
    if (pipe(fds) != 0) return false;
    fflush(stdout);
    w->pid = fork();
    if (w->pid < 0) return false;
    if (w->pid == 0) {
        close(fds[0]);
        if (set->find && !set->verbose && freopen("/dev/null", "w", stderr) == NULL) _exit(2);
        job(set, w->next, end, set->jobs, fds[1]);
        _exit(0);
    }
    close(fds[1]);
    w->fd = fds[0];
    w->in_seed = false;
    return true;
}

/* One result, or the end of the job: then what it was at has failed, and a new
 * job goes on behind it. false: nothing more to come from it. */
static bool worker_read(struct worker *w, const struct settings *set, uint64_t end,
                        struct sim_report *t)
{
    struct sim_result r;
    ssize_t n = read(w->fd, &r, sizeof r);
    if (n == (ssize_t)sizeof r) {
        w->in_seed = r.outcome == SIM_STARTED;
        w->running = r.seed;
        if (!w->in_seed) {
            w->next = r.seed + set->jobs;
            sim_report_add(t, &r);
        }
        return true;
    }
    int status = 0;
    close(w->fd);
    waitpid(w->pid, &status, 0);
    if (!w->in_seed) return false;
    r = (struct sim_result){.seed = w->running, .outcome = SIM_FAILED, .check = "crash"};
    snprintf(r.message, sizeof r.message, "the peers' code ended the process (%s %d)",
             WIFSIGNALED(status) ? "signal" : "status",
             WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
    /* A mutation counts as found only if a checker reports it: the seed may crash without it too. */
    if (set->find) r.outcome = SIM_PASSED;
    sim_report_add(t, &r);
    if (!set->find || set->verbose)
        printf("seed=%" PRIu64 " commit=%s VIOLATION: %s\n", r.seed, DUN_GIT_COMMIT, r.message);
    w->next = w->running + set->jobs;
    return w->next < end && spawn(w, set, end);
}

static void print_progress(const struct sim_report *t, double spent_s)
{
    fprintf(stderr, "%.0f min: %" PRIu64 " seeds, %" PRIu64 " failed, %.1f seeds/s\n", spent_s / 60,
            t->seeds, t->failed, (double)t->seeds / spent_s);
}

static int conclude(const struct settings *set, struct sim_report *t, double spent_s)
{
    bool ok = set->find ? t->failed > 0 : t->failed == 0;
    if (set->find) {
        printf("mutation=%s %s", mutations[set->mutation].name, ok ? "found" : "NOT FOUND");
        if (ok) printf(" seed=%" PRIu64, t->first_failed);
        printf(" after %" PRIu64 " seeds\n", t->seeds);
    } else {
        sim_report_print(t, spent_s);
    }
    if (set->json != NULL && !sim_report_write_json(t, set->json)) {
        fprintf(stderr, "dunlin-sim: cannot write %s: %s\n", set->json, strerror(errno));
        ok = false;
    }
    dun_buf_deinit(&t->faults);
    return ok ? 0 : 1;
}

static int run_all(const struct settings *set)
{
    double begun_s = seconds(), told_s = begun_s;
    struct worker workers[JOBS_MAX] = {0};
    struct pollfd fds[JOBS_MAX];
    struct sim_report t = {.first = set->first, .choice = set->choice};
    uint64_t end = set->first + set->seeds;
    uint32_t alive = 0;
    for (uint32_t i = 0; i < set->jobs; i++) {
        workers[i].next = set->first + i;
        fds[i] = (struct pollfd){.fd = -1, .events = POLLIN};
        if (workers[i].next >= end) continue;
        if (!spawn(&workers[i], set, end)) {
            fprintf(stderr, "dunlin-sim: cannot start a job; use fewer --jobs\n");
            return 1;
        }
        fds[i].fd = workers[i].fd;
        alive++;
    }
    while (alive > 0 && !(set->find && t.failed > 0)) {
        if (poll(fds, set->jobs, -1) < 0 && errno != EINTR) return 1;
        if (seconds() - told_s >= PROGRESS_S) {
            told_s = seconds();
            print_progress(&t, told_s - begun_s);
        }
        for (uint32_t i = 0; i < set->jobs; i++) {
            if (fds[i].fd < 0 || (fds[i].revents & (POLLIN | POLLHUP)) == 0) continue;
            bool more = worker_read(&workers[i], set, end, &t);
            fds[i].fd = more ? workers[i].fd : -1;
            alive -= !more;
        }
    }
    for (uint32_t i = 0; i < set->jobs; i++)
        if (fds[i].fd >= 0) kill(workers[i].pid, SIGKILL); /* our own jobs */
    return conclude(set, &t, seconds() - begun_s);
}

static int run_schedules(const struct settings *set)
{
    uint32_t passed = 0, failed = 0;
    for (uint32_t i = 0; sim_schedule_at(i) != NULL; i++) {
        const struct sim_schedule *k = sim_schedule_at(i);
        bool shows_open_fault = strncmp(k->name, "open_", 5) == 0; /* run_open runs those */
        bool among_all = strcmp(set->schedule, "all") == 0 && !shows_open_fault;
        if (!among_all && strcmp(set->schedule, k->name) != 0) continue;
        bool ok = k->run(set->events) != set->find;
        printf("%s %s\n", ok ? "ok" : "FAILED", k->name);
        fflush(stdout);
        passed += ok;
        failed += !ok;
    }
    if (passed + failed == 0) {
        fprintf(stderr, "dunlin-sim: no schedule '%s'; see --list-schedules\n", set->schedule);
        return USAGE;
    }
    printf("%u passed, %u failed\n", passed, failed);
    return failed > 0 ? 1 : 0;
}

static int list(const char *what)
{
    for (size_t i = 1; strcmp(what, "--list-mutations") == 0 && i < DUN_COUNT(mutations); i++)
        printf("%-22s %s\n", mutations[i].name, mutations[i].text);
    for (uint32_t i = 0; strcmp(what, "--list-schedules") == 0 && sim_schedule_at(i) != NULL; i++)
        printf("%s\n", sim_schedule_at(i)->name);
    return 0;
}

static bool number(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
    char *end = NULL;
    errno = 0;
    unsigned long long v = text == NULL ? 0 : strtoull(text, &end, 10);
    if (text == NULL || *text < '0' || *text > '9' || *end != '\0' || errno != 0 || v < min ||
        v > max)
        return false;
    *out = v;
    return true;
}

static bool flag(struct settings *set, const char *arg)
{
    bool *flags[] = {&set->events, &set->verbose, &set->find, &set->replay,
                     &set->choice.watermarks};
    static const char *const names[] = {"--events", "--verbose", "--find", "--replay",
                                        "--watermarks"};
    for (size_t i = 0; i < DUN_COUNT(names); i++)
        if (strcmp(arg, names[i]) == 0) return *flags[i] = true;
    return false;
}

static bool minutes(const char *text, double *out)
{
    char *end = NULL;
    *out = strtod(text, &end);
    return *end == '\0' && *out > 0 && *out < 1e6;
}

static bool wanted(const char *text, enum sim_wanted *out)
{
    *out = strcmp(text, "some") == 0   ? SIM_WITH
           : strcmp(text, "none") == 0 ? SIM_WITHOUT
                                       : SIM_DRAWN;
    return *out != SIM_DRAWN || strcmp(text, "any") == 0;
}

static bool option(struct settings *set, const char *arg, const char *value)
{
    uint64_t v = 0;
    if (value == NULL) return false;
    if (strcmp(arg, "--seeds") == 0) return number(value, 1, 1u << 30, &set->seeds);
    if (strcmp(arg, "--seed") == 0) return number(value, 1, UINT64_MAX / 2, &set->first);
    if (strcmp(arg, "--schedule") == 0) return (set->schedule = value) != NULL;
    if (strcmp(arg, "--minutes") == 0) return minutes(value, &set->minutes);
    if (strcmp(arg, "--open") == 0) return sim_open_load(value);
    if (strcmp(arg, "--json") == 0) return (set->json = value) != NULL;
    if (strcmp(arg, "--directories") == 0) return wanted(value, &set->choice.directories);
    if (strcmp(arg, "--wild-clocks") == 0) return wanted(value, &set->choice.wild_clocks);
    if (strcmp(arg, "--trees") == 0) return wanted(value, &set->choice.trees);
    if (strcmp(arg, "--swarm") == 0 && number(value, 1, SIM_SWARMS, &v))
        return (set->choice.swarm = (uint32_t)v) != 0;
    if (strcmp(arg, "--voters") == 0 && strcmp(value, "any") == 0) return true;
    if (strcmp(arg, "--voters") == 0 && number(value, 3, SIM_VOTERS_MAX, &v))
        return (set->choice.voters = (uint32_t)v) != 0;
    if (strcmp(arg, "--edges") == 0 && number(value, 1, SIM_EDGES_MAX, &v)) {
        set->choice.edge_count = (uint32_t)v;
        value = "some";
    }
    if (strcmp(arg, "--edges") == 0) return wanted(value, &set->choice.edges);
    if (strcmp(arg, "--jobs") == 0 && number(value, 1, JOBS_MAX, &v))
        return (set->jobs = (uint32_t)v) != 0;
    if (strcmp(arg, "--profile") == 0) {
        set->choice.loss_profile = strcmp(value, "any") == 0 ? -1 : strcmp(value, "loss") == 0;
        return set->choice.loss_profile != 0 || strcmp(value, "default") == 0;
    }
    for (int i = 0; strcmp(arg, "--members") == 0 && i < SIM_MEMBERS_COUNT; i++)
        if (strcmp(value, sim_members_names[i]) == 0) {
            set->choice.members = (enum sim_members)i;
            return true;
        }
    if (strcmp(arg, "--mutate") == 0)
        for (size_t i = 0; i < DUN_COUNT(mutations); i++)
            if (strcmp(value, mutations[i].name) == 0) {
                set->mutation = i;
                dun_mutation = mutations[i].number;
                return DUN_MUTATION != 0; /* only the release build has the mutations */
            }
    return false;
}

int main(int argc, char **argv)
{
    struct settings set = {.seeds = 1,
                           .first = 1,
                           .jobs = 1,
                           .choice = {.swarm = SIM_SWARM_DEFAULT, .loss_profile = -1},
                           .until_s = INFINITY};
    for (int i = 1; i < argc; i++) {
        if (strcmp(argv[i], "--help") == 0) {
            fputs(usage_text, stdout);
            return 0;
        }
        if (strcmp(argv[i], "--list-mutations") == 0 || strcmp(argv[i], "--list-schedules") == 0)
            return list(argv[i]);
        if (flag(&set, argv[i])) continue;
        if (option(&set, argv[i], i + 1 < argc ? argv[i + 1] : NULL)) {
            i++;
            continue;
        }
        fprintf(stderr, "dunlin-sim: bad option or value at '%s'\n%s", argv[i], usage_text);
        return USAGE;
    }
    if (set.schedule != NULL) return run_schedules(&set);
    if (set.minutes != 0) {
        set.seeds = UINT64_MAX / 2;
        set.until_s = seconds() + 60.0 * set.minutes;
    }
    return run_all(&set);
}
