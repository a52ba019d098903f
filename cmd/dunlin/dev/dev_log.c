/* cmd/dunlin/dev/dev_log.c: see the header. */
#include "cmd/dunlin/dev/dev_log.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/args.h"
#include "transport/codec/json.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

enum { LAST_READS_MAX = 256 }; /* more than a pipe holds */

/* ---- which lines to show ---- */

static bool begins_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool names_down_peer(const struct dev_log *log, const char *entry)
{
    for (uint32_t i = 0; i < log->plan->count; i++) {
        char member[64], address[64];
        const struct dev_peer_plan *p = &log->plan->peers[i];
        (void)snprintf(member, sizeof member, "warning swim_member peer=%s ", p->name);
        (void)snprintf(address, sizeof address, "warning seed_silent join=127.0.0.1:%u ",
                       p->gossip_port);
        if (begins_with(entry, member) || begins_with(entry, address))
            return log->is_down(log->ctx, i);
    }
    return false;
}

static bool has_own_client_address(const struct dev_plan *plan)
{
    for (int i = 0; i < plan->rest_count; i++)
        if (begins_with(plan->rest[i], "--client")) return true;
    return false;
}

/* @entry is a line without its time: "LEVEL EVENT key=value...". */
static bool is_routine(struct dev_log *log, const char *entry)
{
    if (begins_with(entry, "warning unready ")) log->said_unready = true;
    if (log->said_unready && begins_with(entry, "info ready ")) {
        log->said_unready = false;
        return false;
    }
    if (begins_with(entry, "info ") || begins_with(entry, "debug ")) return true;
    /* A cluster on 127.0.0.1 is meant to need no keys. */
    if (begins_with(entry, "warning link_unsealed ")) return true;
    if (begins_with(entry, "warning insecure "))
        return !has_own_client_address(log->plan) && strstr(entry, "without a token") == NULL;
    return names_down_peer(log, entry);
}

/* Judges a line of log.format: json by the text form of its members. */
static bool is_routine_json(struct dev_log *log, struct dun_slice line)
{
    struct json_iter it;
    struct dun_buf entry = {0};
    if (json_check(line) != DUN_OK || json_object(line, &it) != DUN_OK) return false;
    for (struct json_member m; json_next_member(&it, &m);) {
        if (m.type != JSON_STRING || dun_slice_is(m.key, "time")) continue;
        if (!dun_slice_is(m.key, "level") && !dun_slice_is(m.key, "event"))
            dun_buf_printf(&entry, "%.*s=", (int)m.key.len, (const char *)m.key.data);
        dun_buf_printf(&entry, "%.*s ", (int)m.value.len - 2, (const char *)m.value.data + 1);
    }
    dun_buf_byte(&entry, '\0');
    bool routine = is_routine(log, (const char *)entry.data);
    dun_buf_deinit(&entry);
    return routine;
}

static bool is_routine_line(struct dev_log *log, const char *line)
{
    if (line[0] == '{') return is_routine_json(log, dun_slice_str(line));
    const char *blank = strchr(line, ' ');
    bool has_time = blank != NULL && blank > line && blank[-1] == 'Z';
    return has_time && is_routine(log, blank + 1);
}

static void take_line(struct dev_log *log, const char *line)
{
    if (log->file != NULL) {
        (void)fprintf(log->file, "%s\n", line);
        (void)fflush(log->file);
    }
    if (!log->plan->verbose && is_routine_line(log, line)) {
        (void)snprintf(log->kept[log->hidden++ % DEV_LOG_KEPT], DEV_LOG_KEPT_SIZE, "%.*s",
                       DEV_LOG_KEPT_SIZE - 1, line);
        return;
    }
    log->hidden = 0;
    (void)fprintf(stderr, "%s %s\n", log->name, line);
}

/* ---- reading ---- */

static void take_unfinished_line(struct dev_log *log)
{
    log->line[log->line_len] = '\0';
    if (log->line_len > 0) take_line(log, log->line);
    log->line_len = 0;
}

/* Returns what read() did. */
static ssize_t read_lines(struct dev_log *log)
{
    ssize_t got = read(log->fd, log->line + log->line_len, DEV_LOG_LINE_MAX - log->line_len);
    if (got <= 0) return got;
    char *start = log->line, *end = log->line + log->line_len + got;
    for (char *stop; (stop = memchr(start, '\n', (size_t)(end - start))) != NULL;) {
        *stop = '\0';
        take_line(log, start);
        start = stop + 1;
    }
    log->line_len = (size_t)(end - start);
    memmove(log->line, start, log->line_len);
    if (log->line_len == DEV_LOG_LINE_MAX) take_unfinished_line(log);
    return got;
}

static void on_readable(uv_poll_t *poll, int status, int events)
{
    (void)status;
    (void)events;
    if (read_lines(poll->data) == 0) (void)uv_poll_stop(poll);
}

static void on_closed(uv_handle_t *handle)
{
    dun_free(handle);
}

void dev_log_attach(struct dev_log *log, uv_loop_t *loop, int fd)
{
    DUN_ASSERT(log->poll == NULL);
    log->fd = fd;
    log->hidden = 0;
    log->said_unready = false;
    log->poll = dun_calloc(1, sizeof *log->poll);
    int rc = uv_poll_init(loop, log->poll, fd); /* makes it non-blocking */
    log->poll->data = log;
    if (rc == 0) rc = uv_poll_start(log->poll, UV_READABLE, on_readable);
    DUN_ASSERT(rc == 0); /* a fresh pipe can be read */
}

void dev_log_detach(struct dev_log *log, bool failed)
{
    for (int i = 0; i < LAST_READS_MAX; i++)
        if (read_lines(log) <= 0) break;
    take_unfinished_line(log);
    uv_close((uv_handle_t *)log->poll, on_closed);
    log->poll = NULL;
    (void)close(log->fd);
    if (!failed) return;
    for (uint64_t i = log->hidden > DEV_LOG_KEPT ? log->hidden - DEV_LOG_KEPT : 0; i < log->hidden;
         i++)
        (void)fprintf(stderr, "%s %s\n", log->name, log->kept[i % DEV_LOG_KEPT]);
}

int dev_log_open(struct dev_log *log)
{
    char path[PATH_MAX];
    const char *dir = log->plan->log_dir;
    if (dir == NULL) return EXIT_FINE;
    if (dir[0] == '\0' ||
        snprintf(path, sizeof path, "%s/%s.log", dir, log->name) >= (int)sizeof path)
        return args_fail(EXIT_USAGE, "dev: the path in --dir is %s",
                         dir[0] == '\0' ? "empty" : "too long");
    if (dev_make_directories(dir)) log->file = fopen(path, "ae");
    if (log->file != NULL) return EXIT_FINE;
    return args_fail(EXIT_SYSTEM, "dev: --dir: cannot write %s: %s", path, strerror(errno));
}

void dev_log_close(struct dev_log *log)
{
    if (log->file != NULL) (void)fclose(log->file);
    log->file = NULL;
}
