/* cmd/dunlin/doctor/doctor_say.c: the lines of `dunlin doctor`. */
#include "cmd/dunlin/doctor/doctor.h"

#include "base/assert.h"
#include "base/text.h"
#include "transport/codec/json_obj.h"

#include <stdarg.h>
#include <stdio.h>

void doctor_say(struct doctor *d, enum doctor_result r, const char *check, const char *remedy,
                const char *fmt, ...)
{
    static const char *const names[] = {"ok", "warn", "fail"};
    char raw[1200], text[sizeof raw];
    va_list args;
    DUN_ASSERT((r == DOCTOR_OK) == (remedy == NULL));
    va_start(args, fmt);
    (void)vsnprintf(raw, sizeof raw, fmt, args);
    va_end(args);
    struct dun_slice rest = dun_slice_str(raw);
    (void)dun_text_escape(&rest, DUN_TEXT_LINE, text, sizeof text);
    if (r > d->worst) d->worst = r;
    if (!d->json) {
        printf("%-4s  %-13s  %s%s%s\n", names[r], check, text,
               remedy == NULL ? "" : "; remedy: ", remedy == NULL ? "" : remedy);
        (void)fflush(stdout); /* the next check may take seconds */
        return;
    }
    if (d->checks.len > 0) dun_buf_byte(&d->checks, ',');
    struct json_obj o = json_obj_begin(&d->checks);
    json_obj_str(&o, "check", check);
    json_obj_str(&o, "result", names[r]);
    json_obj_str(&o, "what", text);
    if (remedy != NULL) json_obj_str(&o, "remedy", remedy);
    json_obj_end(&o);
}
