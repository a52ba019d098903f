/* cmd/dunlin/dev/dev_spawn.c: starts the process of one peer of `dunlin dev`.
 * (1) If we are killed, the kernel kills the peer (PR_SET_PDEATHSIG).
 * (2) The peer has a process group of its own, so Ctrl-C reaches only us, and we stop it. */
#include "cmd/dunlin/dev/dev.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/buf.h"
#include "cmd/args.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORDS_MAX = DEV_REST_MAX + 29 };

struct peer_argv {
    char *words[WORDS_MAX + 1];
    int count;
};

static void add_word(struct peer_argv *a, const char *word)
{
    DUN_ASSERT(a->count < WORDS_MAX);
    a->words[a->count++] = dun_strdup(word);
    a->words[a->count] = NULL;
}

static void add_option(struct peer_argv *a, const char *option, const char *value)
{
    add_word(a, option);
    add_word(a, value);
}

static void add_address(struct peer_argv *a, const char *option, uint32_t port)
{
    char text[32];
    (void)snprintf(text, sizeof text, "127.0.0.1:%u", port);
    add_option(a, option, text);
}

static void add_mqtt(struct peer_argv *a, uint32_t port)
{
    char listen[48];
    (void)snprintf(listen, sizeof listen, "mqtt.listen=127.0.0.1:%u", port);
    /* Setting any option creates the namespace, and this value is a tree's default. */
    add_option(a, "--set", "namespaces.@mqtt.allow_wildcards=true");
    add_option(a, "--set", "mqtt.namespace=@mqtt");
    add_option(a, "--set", listen);
}

static void build_argv(const struct dev_plan *plan, const struct dev_peer_plan *p, bool only_check,
                       struct peer_argv *a)
{
    char voters[DUN_VOTERS_MAX * DEV_NAME_SIZE] = "", join[DUN_VOTERS_MAX * 24] = "";
    for (uint32_t i = 0; i < plan->voter_count; i++) {
        const struct dev_peer_plan *q = &plan->peers[i];
        size_t v = strlen(voters), j = strlen(join);
        (void)snprintf(voters + v, sizeof voters - v, "%s%s", i > 0 ? "," : "", q->name);
        (void)snprintf(join + j, sizeof join - j, "%s127.0.0.1:%u", i > 0 ? "," : "",
                       q->gossip_port);
    }
    add_word(a, plan->program);
    add_word(a, "--dev");
    if (only_check) add_word(a, "--check");
    add_option(a, "--name", p->name);
    if (p->voter) add_option(a, "--voters", voters);
    add_option(a, "--join", join);
    add_address(a, "--client", p->client_port);
    add_address(a, "--gossip", p->gossip_port);
    add_address(a, "--replication", p->replication_port);
    add_address(a, "--admin", p->admin_port);
    add_option(a, "--set", "namespaces.@dev.last_value=true"); /* a tree, for trying patterns */
    if (p->mqtt_port != 0) add_mqtt(a, p->mqtt_port);
    if (p->voter && plan->data_dir != NULL) {
        char setting[PATH_MAX + 32];
        (void)snprintf(setting, sizeof setting, "store.dir=%s/%s", plan->data_dir, p->name);
        add_option(a, "--set", setting);
    }
    for (int i = 0; i < plan->rest_count; i++)
        add_word(a, plan->rest[i]);
}

/* In the child, with all signals blocked; only calls that are safe after fork. */
_Noreturn static void become_peer(char **argv, int log_fd, pid_t parent)
{
    static const int changed[] = {SIGINT, SIGTERM, SIGHUP, SIGCHLD, SIGPIPE};
    sigset_t none;
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != parent) _exit(EXIT_SYSTEM); /* it died before prctl */
    (void)setpgid(0, 0);
    /* Our handlers must not take a SIGTERM that is meant for the peer. */
    for (size_t i = 0; i < DUN_COUNT(changed); i++)
        (void)signal(changed[i], SIG_DFL);
    (void)sigemptyset(&none);
    (void)sigprocmask(SIG_SETMASK, &none, NULL);
    int null_fd = open("/dev/null", O_RDONLY);
    if (null_fd >= 0) (void)dup2(null_fd, STDIN_FILENO);
    (void)dup2(log_fd, STDOUT_FILENO);
    (void)dup2(log_fd, STDERR_FILENO);
    execv(argv[0], argv);
    _exit(EXIT_SYSTEM);
}

static pid_t spawn(const struct dev_plan *plan, const struct dev_peer_plan *peer, bool only_check,
                   int *log_fd)
{
    int fds[2];
    if (pipe2(fds, O_CLOEXEC) != 0) return -1;
    struct peer_argv a = {.count = 0};
    build_argv(plan, peer, only_check, &a);
    sigset_t all, before;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, &before);
    pid_t parent = getpid(), pid = fork();
    if (pid == 0) become_peer(a.words, fds[1], parent);
    int error = errno;
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    for (int i = 0; i < a.count; i++)
        dun_free(a.words[i]);
    (void)close(fds[1]);
    if (pid < 0)
        (void)close(fds[0]);
    else
        *log_fd = fds[0];
    errno = error;
    return pid;
}

pid_t dev_spawn(const struct dev_plan *plan, const struct dev_peer_plan *peer, int *log_fd)
{
    return spawn(plan, peer, false, log_fd);
}

int dev_check_options(const struct dev_plan *plan)
{
    const struct dev_peer_plan *first = &plan->peers[0];
    int fd = -1, how = 0;
    pid_t pid = spawn(plan, first, true, &fd);
    FILE *output = pid < 0 ? NULL : fdopen(fd, "r");
    if (output == NULL)
        return args_fail(EXIT_SYSTEM, "dev: cannot start %s: %s", first->name, strerror(errno));
    struct dun_buf said = {0};
    char line[4096];
    while (fgets(line, sizeof line, output) != NULL)
        dun_buf_printf(&said, "%s %s", first->name, line);
    (void)fclose(output);
    bool refused = waitpid(pid, &how, 0) == pid && how != 0;
    if (refused) (void)fprintf(stderr, "%.*s", (int)said.len, (const char *)said.data);
    dun_buf_deinit(&said);
    if (!refused) return EXIT_FINE;
    return args_fail(EXIT_REFUSED, "dev: the peers could not start with the options after --");
}
