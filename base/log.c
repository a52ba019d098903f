/* base/log.c: see the header. */
#include "base/log.h"

#include "base/clock.h"
#include "base/log_encoder.h"
#include "base/log_fields.h"
#include "base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { LOG_LINE_MAX = 2048, TIME_TEXT_MAX = 96 };

static dun_log_encoder *encoder; /* NULL: lines are text */

static const char *const level_names[] = {"debug", "info", "warning", "error"};

const char *dun_log_level_name(enum dun_log_level level)
{
    return level_names[level];
}

void dun_log_set_encoder(dun_log_encoder *encode)
{
    encoder = encode;
}

bool dun_log_is_encoded(void)
{
    return encoder != NULL;
}

static const char *time_text(char out[TIME_TEXT_MAX])
{
    uint64_t now_ms = dun_clock_wall_ms();
    time_t now_s = (time_t)(now_ms / 1000);
    struct tm tm;
    gmtime_r(&now_s, &tm);
    snprintf(out, TIME_TEXT_MAX, "%04d-%02d-%02dT%02d:%02d:%02d.%03ldZ", tm.tm_year + 1900,
             tm.tm_mon + 1, tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (long)(now_ms % 1000));
    return out;
}

/* Appends what fits of @text, and keeps room for a closing quote. Returns false if some is left. */
static bool append(char *line, size_t *len, struct dun_slice text, enum dun_text_style style)
{
    if (*len >= LOG_LINE_MAX - 1) return false;
    *len += dun_text_escape(&text, style, line + *len, LOG_LINE_MAX - 1 - *len);
    return text.len == 0;
}

static bool needs_quotes(struct dun_slice value)
{
    for (char piece[64]; value.len > 0;) {
        (void)dun_text_escape(&value, DUN_TEXT_QUOTED, piece, sizeof piece);
        if (strpbrk(piece, " \\") != NULL) return true;
    }
    return false;
}

/* Returns false if the line is full. */
static bool append_field(char *line, size_t *len, const struct dun_log_field *f)
{
    bool quoted = f->name.len > 0 && (f->is_quoted || needs_quotes(f->value));
    if (!append(line, len, dun_slice_str(" "), DUN_TEXT_LINE) ||
        !append(line, len, f->name, DUN_TEXT_LINE) ||
        !append(line, len, dun_slice("=\"", (size_t)(f->name.len > 0) + quoted), DUN_TEXT_LINE))
        return false;
    bool is_whole = append(line, len, f->value, quoted ? DUN_TEXT_QUOTED : DUN_TEXT_LINE);
    if (quoted) *len = (size_t)(stpcpy(line + *len, "\"") - line);
    return is_whole;
}

__attribute__((format(printf, 2, 0))) static void encode_text(char *line, const char *fmt,
                                                              va_list *args)
{
    struct dun_log_fields fields;
    size_t len = 0;
    dun_log_fields_init(&fields, fmt, args);
    bool has_room = append(line, &len, fields.event, DUN_TEXT_LINE);
    for (struct dun_log_field f; has_room && dun_log_fields_next(&fields, &f);)
        has_room = append_field(line, &len, &f);
}

void dun_log(const struct dun_log *log, enum dun_log_level level, const char *fmt, ...)
{
    if (log == NULL || level < log->level_min) return;
    char line[DUN_LOG_ENCODED_MAX], now[TIME_TEXT_MAX];
    va_list ap;
    va_start(ap, fmt);
    if (encoder != NULL)
        encoder(line, time_text(now), level, fmt, ap);
    else
        encode_text(line, fmt, &ap);
    va_end(ap);
    log->write(log->ctx, level, line);
}

bool dun_log_due(struct dun_log_throttle *t, uint64_t now_ms, uint64_t period_ms)
{
    if (t->last_ms != 0 && now_ms + 1 - t->last_ms < period_ms) return false;
    t->last_ms = now_ms + 1;
    return true;
}

/* Opens stderr a second time, to make it non-blocking for us alone. O_NONBLOCK on the descriptor
 * itself would also affect the shell and every other program that shares it. */
static ssize_t write_reopened(const char *out, size_t len)
{
    int fd = open("/proc/self/fd/2", O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (fd >= 0) {
        ssize_t n = write(fd, out, len);
        (void)close(fd);
        return n;
    }
    if (errno == ENXIO) return -1; /* nobody has the pipe's other end */
    /* Not permitted, or no descriptor is free. A pipe with room has it for a page, so for a line;
     * the lock keeps another thread from taking it. */
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    struct pollfd p = {.fd = STDERR_FILENO, .events = POLLOUT};
    ssize_t n = -1;
    pthread_mutex_lock(&lock);
    if (poll(&p, 1, 0) == 1 && (p.revents & POLLOUT) != 0) n = write(STDERR_FILENO, out, len);
    pthread_mutex_unlock(&lock);
    return n;
}

/* One write keeps lines whole. It never waits for a reader: the peer's threads log while they hold
 * what clients and other peers wait for. */
static bool write_now(const char *out, size_t len)
{
    struct stat st;
    ssize_t n;
    if (fstat(STDERR_FILENO, &st) != 0) return false;
    if (S_ISSOCK(st.st_mode))
        n = send(STDERR_FILENO, out, len, MSG_DONTWAIT | MSG_NOSIGNAL);
    else if (S_ISREG(st.st_mode)) /* shares its offset with others */
        n = write(STDERR_FILENO, out, len);
    else
        n = write_reopened(out, len);
    return n > 0;
}

/* A sink that sets the bool at @written to whether stderr took the line. */
static void write_line(void *written, enum dun_log_level level, const char *line)
{
    char out[DUN_LOG_ENCODED_MAX + 1], now[TIME_TEXT_MAX];
    int n = encoder != NULL ? snprintf(out, sizeof out, "%.*s\n", DUN_LOG_ENCODED_MAX - 1, line)
                            : snprintf(out, sizeof out, "%s %s %.*s\n", time_text(now),
                                       dun_log_level_name(level), LOG_LINE_MAX - 1, line);
    *(bool *)written = write_now(out, (size_t)n);
}

static void write_stderr(void *ctx, enum dun_log_level level, const char *line)
{
    static atomic_ulong dropped;
    bool written = false;
    (void)ctx;
    unsigned long lost = atomic_exchange(&dropped, 0);
    if (lost > 0) {
        const struct dun_log direct = {.write = write_line, .ctx = &written};
        dun_log(&direct, DUN_LOG_WARN, "log_dropped lines=%lu why=\"stderr was full\"", lost);
        if (!written) {
            atomic_fetch_add(&dropped, lost + 1);
            return;
        }
    }
    write_line(&written, level, line);
    if (!written) atomic_fetch_add(&dropped, 1);
}

void dun_log_last_words(const char *fmt, ...)
{
    char out[LOG_LINE_MAX];
    va_list ap;
    va_start(ap, fmt);
    int n = vsnprintf(out, sizeof out, fmt, ap);
    va_end(ap);
    if (n > (int)sizeof out - 1) n = (int)sizeof out - 1;
    if (encoder != NULL)
        dun_log(&dun_log_stderr, DUN_LOG_ERROR, "fatal why=\"%.*s\"",
                n - (n > 0 && out[n - 1] == '\n'), out);
    else
        (void)write_now(out, (size_t)n);
}

const struct dun_log dun_log_stderr = {.write = write_stderr, .level_min = DUN_LOG_INFO};
