/* tests/sim/sim_open.c: faults that are known, and not fixed yet (open.txt).
 * Why: such a fault must not end a hunt, and its check must stay strict. So the check has a name. A
 * run that was given the list notes the fault and goes on; any other run fails. */
#include "sim.h"

#include <stdarg.h>
#include <stdio.h>

enum { ENTRIES_MAX = 64 };

static char listed[ENTRIES_MAX][SIM_CHECK_NAME_MAX];
static uint32_t listed_count;

bool sim_open_load(const char *path)
{
    _Static_assert(SIM_CHECK_NAME_MAX == 48, "the width in the format below");
    char line[2048];
    FILE *f = fopen(path, "r");
    if (f == NULL) return false;
    while (listed_count < ENTRIES_MAX && fgets(line, sizeof line, f) != NULL)
        listed_count += sscanf(line, "sim/%47[a-z_]", listed[listed_count]) == 1;
    bool whole = feof(f) != 0;
    return fclose(f) == 0 && whole;
}

bool sim_open_is_listed(const char *check)
{
    for (uint32_t i = 0; i < listed_count; i++)
        if (strcmp(listed[i], check) == 0) return true;
    return false;
}

void sim_fail_named(struct sim *s, const char *check, const char *fmt, ...)
{
    char message[SIM_MESSAGE_MAX];
    va_list ap;
    va_start(ap, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false beside other files that use one */
    (void)vsnprintf(message, sizeof message, fmt, ap);
    va_end(ap);
    if (s->failed) return;
    if (!sim_open_is_listed(check)) {
        sim_fail(s, "%s", message);
        s->check = check;
        return;
    }
    SIM_TRACE(s, "OPEN FAULT %s: %s", check, message);
    if (s->open_check != NULL) return;
    s->open_check = check;
    memcpy(s->open_message, message, sizeof message);
}
