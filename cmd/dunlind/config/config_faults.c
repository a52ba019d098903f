/* cmd/dunlind/config/config_faults.c: collects the errors and warnings of a configuration. */
#include "cmd/dunlind/config/config.h"

#include "base/text.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

bool config_is_full(const struct config *c)
{
    return c->fault_count > CONFIG_FAULTS_MAX;
}

/* One fault is one line. Whoever prints it escapes the rest. */
static void add_text(struct dun_buf *lines, struct dun_slice text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] == '\n')
            dun_buf_str(lines, "\\u000a");
        else
            dun_buf_byte(lines, text.data[i]);
    }
}

static void add_line(struct dun_buf *lines, const struct config_source *at, const char *text)
{
    add_text(lines, at->from);
    if (at->line != 0) dun_buf_printf(lines, ":%u", at->line);
    if (at->from.len != 0) dun_buf_str(lines, ": ");
    add_text(lines, dun_slice_str(text));
    dun_buf_byte(lines, '\n');
}

void config_fault(struct config *c, const struct config_source *at, const char *fmt, ...)
{
    char text[CONFIG_WHY_MAX];
    va_list args;
    if (config_is_full(c)) return;
    if (c->fault_count++ == CONFIG_FAULTS_MAX) {
        dun_buf_str(&c->faults, "and more; correct these first\n");
        return;
    }
    va_start(args, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false for a file that is built twice */
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    add_line(&c->faults, at, text);
}

void config_warn(struct config *c, const struct config_source *at, const char *fmt, ...)
{
    char text[CONFIG_WHY_MAX];
    va_list args;
    va_start(args, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false for a file that is built twice */
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    add_line(&c->warnings, at, text);
}

void config_warn_if_public(struct config *c, const char *key, const char *path,
                           const struct config_source *at)
{
    struct stat st;
    char word[DUN_SHELL_WORD_SIZE];
    if (stat(path, &st) != 0 || !S_ISREG(st.st_mode) || (st.st_mode & S_IROTH) == 0) return;
    config_warn(c, at,
                "%s: all users of this host may read %.200s; unless it is mounted into a "
                "container, leave it to the service: chmod o= %s",
                key, path, dun_text_shell_word(path, "FILE", word));
}
