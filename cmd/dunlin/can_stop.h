/* cmd/dunlin/can_stop.h: dunlin status --can-stop. */
#ifndef DUN_CMD_DUNLIN_CAN_STOP_H
#define DUN_CMD_DUNLIN_CAN_STOP_H

#include "cmd/args.h"
#include "cmd/dunlin/ask.h"

struct can_stop_options {
    const char *name; /* NULL: not asked */
    uint64_t wait_ms, delay_ms, reserve_s;
};

/* clang-format off */
#define CAN_STOP_OPTS(o)                                                                        \
    {"can-stop", OPT_TEXT, "NAME", "may this peer stop now? Exit status 0 yes, 1 no. @ is the server", \
     &(o).name, 0, 0},                                                                          \
    {"wait", OPT_MS_BARE_S, "TIME", "with --can-stop: wait so long for a yes",                  \
     &(o).wait_ms, 0, 86400000},                                                                \
    {"reserve", OPT_WHOLE_SECONDS, "TIME", "with --can-stop @: after a yes, other voters get a no for so long", \
     &(o).reserve_s, 1, 3600},                                                                  \
    {"delay", OPT_MS_BARE_S, "TIME", "with --can-stop: sleep first, for hooks without a shell", \
     &(o).delay_ms, 0, 86400000}
/* clang-format on */

static inline bool can_stop_is_asked(const struct can_stop_options *o)
{
    return o->name != NULL || o->wait_ms != 0 || o->delay_ms != 0 || o->reserve_s != 0;
}

/* Asks the best of @servers, and prints its verdict. Returns the exit status. */
int can_stop_run(const struct can_stop_options *o, const struct args_server *s,
                 const struct client_servers *servers);

#endif
