/* cmd/dunlind/config/config_faults.c: collects the errors and warnings of a configuration. */
#include "cmd/dunlind/config/config.h"

#include <stdarg.h>
#include <stdio.h>

bool config_is_full(const struct config *c)
{
    return c->fault_count > CONFIG_FAULTS_MAX;
}

static void add_line(struct dun_buf *lines, const struct config_source *at, char *text)
{
    for (char *p = text; *p != '\0'; p++)
        if ((unsigned char)*p < ' ') *p = '?'; /* one fault, one line */
    dun_buf_slice(lines, at->from);
    if (at->line != 0) dun_buf_printf(lines, ":%u", at->line);
    dun_buf_printf(lines, "%s%s\n", at->from.len != 0 ? ": " : "", text);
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
