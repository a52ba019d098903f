/* cmd/dunlin/dev/dev_control.h: carries `dunlin dev kill`, `start` and `restart` to the `dunlin dev`
 * that runs the cluster: one request and one reply for each connection.
 * Why an abstract Unix socket, named after --port: no other machine and no web page can reach it, it
 * belongs to the same network namespace as the ports, and it leaves no stale file. It has no
 * permissions, so each end checks that the other runs as the same user. */
#ifndef DUN_CMD_DUNLIN_DEV_DEV_CONTROL_H
#define DUN_CMD_DUNLIN_DEV_DEV_CONTROL_H

#include "cmd/dunlin/dev/dev.h"

#include <uv.h>

enum dev_verb { DEV_KILL, DEV_START, DEV_RESTART, DEV_VERBS };

enum {
    DEV_CALLS_MAX = 32,          /* at a time */
    DEV_CALL_MS_MAX = 60 * 1000, /* the cluster replies within this time */
};

/* Sends a request, prints the reply, and returns the exit status. */
int dev_control_call(uint32_t port, enum dev_verb verb, const char *name);

/* A request that waits for its reply. */
struct dev_call {
    struct dev_control *control;
    uv_poll_t poll;
    int fd;
    uint32_t slot; /* in control->calls */
};

struct dev_control {
    /* Set by the owner, who must reply to each call once, now or later: */
    void (*on_call)(void *ctx, struct dev_call *call, enum dev_verb verb, const char *name);
    void *ctx;

    uv_poll_t poll;
    int fd;
    struct dev_call *calls[DEV_CALLS_MAX]; /* NULL: free */
};

/* Returns an exit status. After a failure there is nothing to close. */
int dev_control_listen(struct dev_control *control, uv_loop_t *loop, uint32_t port);
/* Also ends the calls that have no reply yet. */
void dev_control_close(struct dev_control *control);

/* Ends @call. The caller prints the text, and exits with @status. */
void dev_control_reply(struct dev_call *call, int status, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
