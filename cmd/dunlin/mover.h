/* cmd/dunlin/mover.h: what `drain` and `rebalance` share: calls of the API that move clients, and
 * Ctrl-C. */
#ifndef DUN_CMD_DUNLIN_MOVER_H
#define DUN_CMD_DUNLIN_MOVER_H

#include "cmd/args.h"
#include "transport/client/client_http.h"
#include "transport/codec/json_obj.h"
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

struct mover {
    const char *command; /* in messages */
    const struct args_server *s;
    struct client_servers servers;
    struct dun_buf response;
    struct dun_slice result, error; /* of the last call, in `response`; either may be empty */
    char why[2 * CLIENT_WHY_MAX];   /* says why the last call has failed */
    bool unconfirmed; /* one of its attempts got no response, and may yet take effect */
};

/* Returns the exit status, and has explained any other than EXIT_FINE. From now on SIGINT and SIGTERM
 * only end mover_sleep(), unless they come twice. */
int mover_init(struct mover *m, const char *command, const struct args_server *s);
void mover_deinit(struct mover *m);
/* Ends @body, posts it to the API @method, and frees its buffer. Returns an exit status, of which
 * EXIT_REFUSED is final, while a repeat may get past the others. */
int mover_call(struct mover *m, const char *method, struct json_obj *body);
/* Writes the member "error": that of the last call, or else one with m->why. */
void mover_write_error(const struct mover *m, struct json_obj *o);
/* Prints m->why, and with --json also {"error":...}. Returns @status. */
int mover_fail(const struct mover *m, int status);
/* Prints a line of progress, unless --json is set. */
void mover_print(const struct mover *m, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Returns false if the command was interrupted, now or earlier. */
bool mover_sleep(uint32_t ms);

#endif
