/* cmd/dunlind/notify.c: see the header. The protocol is that of sd_notify(3): datagrams of lines
 * KEY=VALUE. */
#include "cmd/dunlind/notify.h"

#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum {
    STEP_MS = 200,
    CORE_ALIVE_MS = 1000, /* as old as its status may be */
    STATUS_MS = 1000,     /* another reason is told no sooner than this */
    EXTEND_S = 30         /* while the core runs, the start may take this much longer */
};

/* ---- the socket ---- */

static dun_err set_address(struct notify *n, const char *path)
{
    size_t len = strlen(path);
    if ((path[0] != '/' && path[0] != '@') || len < 2 || len > sizeof n->to.sun_path)
        return DUN_E_CONFIG;
    n->to.sun_family = AF_UNIX;
    memcpy(n->to.sun_path, path, len);
    if (path[0] == '@') n->to.sun_path[0] = '\0';
    n->to_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + len);
    return DUN_OK;
}

/* Never waits for the manager. False: it did not get it; what matters is sent again. */
static bool tell(const struct notify *n, const char *text)
{
    size_t len = strlen(text);
    return n->fd >= 0 && sendto(n->fd, text, len, MSG_DONTWAIT | MSG_NOSIGNAL,
                                (const struct sockaddr *)&n->to, n->to_len) == (ssize_t)len;
}

static uint64_t watchdog_of(const struct notify_env *env)
{
    if (env->watchdog_us == NULL) return 0;
    if (env->watchdog_pid != NULL && strtoll(env->watchdog_pid, NULL, 10) != getpid()) return 0;
    return strtoull(env->watchdog_us, NULL, 10) / 1000;
}

dun_err notify_init(struct notify *n, const struct notify_env *env, uint64_t now_ms)
{
    *n = (struct notify){.fd = -1, .begun_ms = now_ms, .watchdog_ms = watchdog_of(env)};
    if (env->socket == NULL) return DUN_OK;
    dun_err e = set_address(n, env->socket);
    if (e != DUN_OK) return e;
    n->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    return n->fd >= 0 ? DUN_OK : DUN_E_IO;
}

void notify_deinit(struct notify *n)
{
    if (n->fd >= 0) (void)close(n->fd);
    n->fd = -1;
}

/* ---- what is told ---- */

/* One line, in the words of /readyz. */
static void status_text(const struct hub_status *st, bool alive, char out[NOTIFY_TEXT_MAX])
{
    if (!alive) {
        snprintf(out, NOTIFY_TEXT_MAX, "unready: stalled; this peer's core does not run");
        return;
    }
    const char *working = st->drain.drained ? "drained" : "ready";
    size_t len = (size_t)snprintf(out, NOTIFY_TEXT_MAX, "%s", st->ready ? working : "unready: ");
    if (!st->ready) len += (size_t)snprintf(out + len, NOTIFY_TEXT_MAX - len, "%s", st->node.code);
    for (uint32_t i = 0; i < st->node.missing_count && len < NOTIFY_TEXT_MAX; i++)
        len += (size_t)snprintf(out + len, NOTIFY_TEXT_MAX - len, "%s%s (%s)",
                                i == 0 ? ", missing " : ", ", st->node.missing[i].name,
                                st->node.missing[i].cause);
    if (!st->ready && len < NOTIFY_TEXT_MAX)
        snprintf(out + len, NOTIFY_TEXT_MAX - len, "; %s", st->reason);
}

static void tell_status(struct notify *n, const struct hub_status *st, bool alive, uint64_t now_ms)
{
    char status[NOTIFY_TEXT_MAX], text[NOTIFY_TEXT_MAX + 16];
    bool serving = st->ready && alive;
    status_text(st, alive, status);
    if (strcmp(status, n->status) == 0) return;
    if (n->status[0] != '\0' && serving == n->serving && now_ms - n->told_ms < STATUS_MS) return;
    snprintf(text, sizeof text, "STATUS=%s", status);
    if (!tell(n, text)) return;
    strcpy(n->status, status);
    n->told_ms = now_ms;
    n->serving = serving;
}

/* Nobody but time can help a peer that copies its state; but one that waits for others may wait for
 * whoever has called `systemctl start`. */
static bool is_started(const struct notify *n, const struct hub_status *st, uint64_t now_ms)
{
    if (st->ready) return true;
    return strcmp(st->node.code, "recovering") != 0 && now_ms - n->begun_ms >= NOTIFY_WAIT_MS;
}

void notify_step(struct notify *n, const struct hub_status *st, uint64_t core_age_ms,
                 uint64_t now_ms)
{
    char text[64];
    bool alive = core_age_ms <= CORE_ALIVE_MS;
    if (n->fd < 0) return;
    tell_status(n, st, alive, now_ms);
    if (!alive) return;
    if (!n->ready && is_started(n, st, now_ms)) {
        n->ready = tell(n, "READY=1");
    } else if (!n->ready && now_ms - n->fed_ms >= STATUS_MS) {
        snprintf(text, sizeof text, "EXTEND_TIMEOUT_USEC=%d000000", EXTEND_S);
        if (tell(n, text)) n->fed_ms = now_ms;
    }
    if (n->ready && n->watchdog_ms != 0 && now_ms - n->fed_ms >= n->watchdog_ms / 4 &&
        tell(n, "WATCHDOG=1"))
        n->fed_ms = now_ms;
}

void notify_draining(const struct notify *n, uint64_t time_ms)
{
    enum { AFTER_DRAIN_MS = 15000 }; /* as TimeoutStopSec in the unit */
    char text[64];
    snprintf(text, sizeof text, "STOPPING=1\nEXTEND_TIMEOUT_USEC=%llu000",
             (unsigned long long)time_ms + AFTER_DRAIN_MS);
    (void)tell(n, text);
}

void notify_stopping(struct notify *n)
{
    (void)tell(n, "STOPPING=1\nSTATUS=draining; this peer is stopping");
}

/* ---- the thread ---- */

static void *run(void *arg)
{
    struct notify *n = arg;
    struct hub_status st;
    pthread_mutex_lock(&n->lock);
    while (!n->stopping) {
        uint64_t core_age_ms = loop_status(n->loop, &st), now = dun_clock_mono_ms(),
                 next = now + STEP_MS;
        notify_step(n, &st, core_age_ms, now);
        struct timespec until = {(time_t)(next / 1000), (long)(next % 1000) * 1000000};
        (void)pthread_cond_clockwait(&n->wake, &n->lock, CLOCK_MONOTONIC, &until);
    }
    pthread_mutex_unlock(&n->lock);
    return NULL;
}

void notify_start(struct notify *n, struct loop *loop, const struct dun_log *log)
{
    const struct notify_env env = {getenv("NOTIFY_SOCKET"), getenv("WATCHDOG_USEC"),
                                   getenv("WATCHDOG_PID")};
    dun_err e = notify_init(n, &env, dun_clock_mono_ms());
    if (e != DUN_OK)
        dun_log(
            log, DUN_LOG_WARN,
            "notify_failed socket=\"%s\" why=\"%s\" remedy=\"the service manager learns nothing "
            "of this peer; start it with Type=exec, or correct NOTIFY_SOCKET\"",
            env.socket, dun_err_text(e));
    if (n->fd < 0) return;
    pthread_cond_init(&n->wake, NULL);
    pthread_mutex_init(&n->lock, NULL);
    n->loop = loop;
    dun_thread_require(pthread_create(&n->thread, NULL, run, n), "notifying systemd");
}

void notify_stop(struct notify *n)
{
    if (n->fd < 0) return;
    pthread_mutex_lock(&n->lock);
    n->stopping = true;
    pthread_cond_signal(&n->wake);
    pthread_mutex_unlock(&n->lock);
    pthread_join(n->thread, NULL);
    notify_stopping(n);
    notify_deinit(n);
    pthread_cond_destroy(&n->wake);
    pthread_mutex_destroy(&n->lock);
}
