/* cmd/dunlin/mover.h: what `drain` and `rebalance` share: calls of the API that move clients, and
 * Ctrl-C. */
#ifndef DUN_CMD_DUNLIN_MOVER_H
#define DUN_CMD_DUNLIN_MOVER_H

#include "cmd/dunlin/server_api.h"
#include "transport/status/drain.h"

enum { MOVER_SILENT_MS = 15000 /* a command gives up after so long without a response */ };

/* clang-format off */
#define MOVER_OPTS(s, rate)                                                                      \
    {"server", OPT_TEXT, "URL,...",                                                              \
     "admin or client addresses (127.0.0.1:7948, else 7958 or 7968)", &(s).servers, 0, 0},       \
    {"ca", OPT_TRUST, "FILE", "trust servers whose certificates it signs (those of this host)",  \
     NULL, 0, 0},                                                                                \
    {"json", OPT_FLAG, NULL, "print only the outcome, as JSON", &(s).json, 0, 0},                \
    ARGS_API_KEY_OPT(s), ARGS_UNUSED_TOKEN_OPT,                                                  \
    {"rate", OPT_NUMBER, "N", "clients to move each second (500)", &(rate), 1, DRAIN_RATE_MAX}
/* clang-format on */

/* As server_api_init(). From now on SIGINT and SIGTERM only end mover_sleep(), unless they come twice. */
int mover_init(struct server_api *a, const char *command, const struct args_server *s);
/* Ends @body, posts it to the API @method, and frees its buffer. Returns an exit status, of which
 * EXIT_REFUSED is final, while a repeat may get past the others. */
int mover_call(struct server_api *a, const char *method, struct json_obj *body, bool dry_run);
/* Prints a line of progress, unless --json is set. */
void mover_print(const struct server_api *a, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns false if the command was interrupted, now or earlier. */
bool mover_sleep(uint32_t ms);

#endif
