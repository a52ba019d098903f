/* docs/model/v5/tell.h: a schedule in words, when Spin replays one that it found. */
#ifndef DUN_MODEL_TELL_H
#define DUN_MODEL_TELL_H

#include "rules.h"

/* Operations as digits, EPOCHs as E and the view that began with it. */
static const char *tell_log(uint32_t log)
{
    static char text[4][2 * LOG_MAX + 3];
    static uint32_t next;
    char *out = text[next++ % 4], *at = out;
    *at++ = '[';
    for (; log != 0; log >>= 4) {
        uint32_t entry = log & 15;
        if (entry >= EPOCH) *at++ = 'E';
        *at++ = (char)('0' + entry % EPOCH);
    }
    *at++ = ']';
    *at = '\0';
    return out;
}

static void tell(const struct parts *from, const struct step *s)
{
    struct world before, after;
    unpack(from, &before);
    unpack(&s->to, &after);
    uint32_t i = s->who, j = s->other;
    union standing was = before.v.now[i], is = after.v.now[i];
    const char *log = tell_log(is.log);
    printf("%u ", i);
    switch ((enum step_kind)s->kind) {
    case CRASH:
        printf("crashes and starts again without memory, as life %u", boot(is, i) / 2);
        break;
    case OUTLIVED: printf("hears that it was declared gone: starts again, without memory"); break;
    case FORGET: printf("is told that %u is gone", j); break;
    case LEARN:
        if ((boot(is, j) & 1) != 0)
            printf("hears that %u is gone", j);
        else
            printf("hears of life %u of %u", boot(is, j) / 2, j);
        break;
    case SUBMIT: printf("takes operation %u; log %s", after.r.submitted, log); break;
    case CHANGE: printf("leaves view %u and votes for view %u", was.view, is.view); break;
    case PROPOSE:
        printf("proposes view %u in a new era%s", is.view,
               has_memory(is) ? "" : ", without memory");
        break;
    case VOTE: printf("votes for view %u of %u, without memory", is.view, j); break;
    case START: printf("starts view %u; log %s", is.view, log); break;
    case START_LOSS: printf("starts view %u and declares a loss; log %s", is.view, log); break;
    case JOIN: printf("joins view %u with the log of %u, %s", is.view, j, log); break;
    case APPEND: printf("appends from %u in view %u; log %s", j, is.view, log); break;
    case HOLDS: printf("hears that %u holds more, too", j); break;
    case ANSWERED:
        printf("has its answers; the best is of %u, in view %u", j, after.v.fetch[i].view);
        break;
    case RECOVER: printf("is back in view %u with the log of %u, %s", is.view, j, log); break;
    case RECOVER_WHOLE: printf("joins view %u, which it voted for; log %s", is.view, log); break;
    }
    if (is.commit > was.commit) printf("; commits %s", tell_log(log_prefix(is.log, is.commit)));
    printf("\n");
    if (s->wrong != NULL) printf("WRONG: %s\n", s->wrong);
}

#endif
