/* base/log.h: structured log lines, one event a line: time, level, event, then key=value pairs.
 * The sink is passed, never global, so cluster/ stays sans-I/O and the simulator can read the log.
 * dun_log() quotes and escapes each value as it needs (base/text.h), so callers pass text as it is.
 * Three names always mean the same: peer= the other peer's name,
 * why="the cause" and remedy="what to do". scripts/check_docs refuses others in their place. */
#ifndef DUN_BASE_LOG_H
#define DUN_BASE_LOG_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

enum dun_log_level { DUN_LOG_DEBUG, DUN_LOG_INFO, DUN_LOG_WARN, DUN_LOG_ERROR };

struct dun_log {
    void (*write)(void *ctx, enum dun_log_level level, const char *line); /* no newline */
    void *ctx;
    enum dun_log_level level_min;
};

/* @fmt starts with the event's name, then key=value pairs, e.g.
 * "view_change group=3 view=7 why=\"link lost\"". @log NULL: nothing happens. */
void dun_log(const struct dun_log *log, enum dun_log_level level, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

/* Keeps a recurring event from flooding the log. Zero-initialise to start, or to start over. */
struct dun_log_throttle {
    uint64_t last_ms; /* when a line last passed, plus one; 0: none has */
};

/* Whether to log now: true the first time, and then once @period_ms has gone by since the last
 * true. @now_ms is monotonic. A period of 0 lets the line pass, and starts a new wait. */
bool dun_log_due(struct dun_log_throttle *t, uint64_t now_ms, uint64_t period_ms);

/* Sink that writes to stderr with the wall-clock time; safe from any thread. It never waits: when
 * nobody reads stderr, lines are dropped, and their number is logged once there is room. */
extern const struct dun_log dun_log_stderr;

/* Writes a message as it is to stderr, for a process that is about to abort. It never waits either:
 * a service manager restarts what has ended, not what hangs. */
void dun_log_last_words(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

/* "debug", "info", "warning" or "error", as in each line and in the configuration. */
const char *dun_log_level_name(enum dun_log_level level);

#endif
