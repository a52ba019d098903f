/* cmd/dunlin/dev/dev_log.h: reads the log of one peer of `dunlin dev`, and shows on stderr what matters:
 * warnings, errors, and whatever is no log line, such as a bad setting or a failed assertion.
 * Routine lines are hidden, but the last few are kept in case the peer crashes. */
#ifndef DUN_CMD_DUNLIN_DEV_DEV_LOG_H
#define DUN_CMD_DUNLIN_DEV_DEV_LOG_H

#include "cmd/dunlin/dev/dev.h"

#include <stdio.h>
#include <uv.h>

enum {
    DEV_LOG_LINE_MAX = 8 * 1024, /* a longer line is cut in pieces */
    DEV_LOG_KEPT = 5,
    DEV_LOG_KEPT_SIZE = 512,
};

struct dev_log {
    /* Set by the owner before dev_log_open(): */
    const struct dev_plan *plan;
    const char *name;
    /* Whether plan->peers[@index] is dead or starting, so that warnings about it are no news. */
    bool (*is_down)(void *ctx, uint32_t index);
    void *ctx;

    FILE *file;      /* with --dir: gets every line */
    uv_poll_t *poll; /* NULL: no process is attached */
    int fd;
    bool said_unready; /* so the line "ready" is shown too */
    char line[DEV_LOG_LINE_MAX + 1];
    size_t line_len;
    char kept[DEV_LOG_KEPT][DEV_LOG_KEPT_SIZE]; /* a ring of hidden lines */
    uint64_t hidden;                            /* lines since the last one that was shown */
};

int dev_log_open(struct dev_log *log); /* returns an exit status */
void dev_log_close(struct dev_log *log);

/* Takes @fd, the output of a new process. */
void dev_log_attach(struct dev_log *log, uv_loop_t *loop, int fd);
/* Reads the rest after the process has ended. If it @failed, its last hidden lines are shown. */
void dev_log_detach(struct dev_log *log, bool failed);

#endif
