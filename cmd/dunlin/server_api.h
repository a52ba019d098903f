/* cmd/dunlin/server_api.h: one call of the server API, for the commands that print its result. */
#ifndef DUN_CMD_DUNLIN_SERVER_API_H
#define DUN_CMD_DUNLIN_SERVER_API_H

#include "base/buf.h"
#include "cmd/args.h"

/* This text follows the URL of a server that answered HTTP 401. */
#define SERVER_API_NEEDS_KEY \
    "needs an API key, or a different one: --api-key-file FILE or DUNLIN_API_KEY"

struct server_api_call {
    const char *command; /* of the tool, for messages */
    const char *method;
    struct dun_slice body;
    bool changes; /* a call without an answer may have had an effect */
};

/* Tries the servers of @s for some seconds. EXIT_FINE: @result holds the "result", a JSON object on
 * one line. Any other exit status has been explained, and with --json printed as {"error":...}. */
int server_api_call(const struct args_server *s, const struct server_api_call *call,
                    struct dun_buf *result);
/* Is @text, which @what names, UTF-8 of 1 to @max bytes? NULL is. Otherwise says so. */
bool server_api_check(const char *command, const char *what, const char *text, size_t max);
/* Says so on standard error if a peer is missing in @result. */
bool server_api_partial(const char *command, struct dun_slice result);

#endif
