/* cmd/dunlin/server_api.h: how the tool calls the server API, and what a call's outcome is. */
#ifndef DUN_CMD_DUNLIN_SERVER_API_H
#define DUN_CMD_DUNLIN_SERVER_API_H

#include "cmd/args.h"
#include "cmd/dunlin/table.h"
#include "transport/client/client_http.h"
#include "transport/codec/json_obj.h"

struct server_api_call {
    const char *command; /* only for server_api_call() */
    const char *method;
    struct dun_slice body;
    bool changes;      /* it has an effect, unlike a question or a dry run */
    uint32_t max_ms;   /* no attempt begins later; 0: after 5 s */
    bool cuts_attempt; /* as in struct client_http_options */
};

struct server_api {
    const char *command; /* of the tool, for messages */
    const struct args_server *s;
    struct client_servers servers;
    struct client_places *places; /* what earlier calls have learned; may be NULL */

    /* The remaining fields describe the last call. */
    struct client_http_result http;
    struct dun_buf response;
    struct dun_slice reply;         /* the response if that is a JSON object, and otherwise empty */
    struct dun_slice result, error; /* its members; either may be empty */
    char detail[PROSE_SIZE];        /* of that error, fit for a terminal */
    char why[2 * CLIENT_WHY_MAX];   /* after a failure; "": the command has to word the refusal */
};

/* Returns the exit status, and has explained any other than EXIT_FINE. */
int server_api_init(struct server_api *a, const char *command, const struct args_server *s);
void server_api_deinit(struct server_api *a);
/* Tries the servers until one responds for good. Returns the outcome as an exit status:
 *   EXIT_FINE         a peer has sent a result;
 *   EXIT_UNKNOWN      an attempt to change something may have arrived, and no peer has confirmed it;
 *   EXIT_UNAVAILABLE  no server has responded to the last attempt;
 *   EXIT_REFUSED      the last response is an error. */
int server_api_send(struct server_api *a, const struct server_api_call *call);
/* Prints the "warning" in the result, if it has one. */
void server_api_warn(const struct server_api *a);
/* Sets a->why. */
void server_api_explain(struct server_api *a, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Writes the member "error": that of the last call, or else one with a->why. */
void server_api_write_error(const struct server_api *a, struct json_obj *o);
/* Prints a->why, and with --json also {"error":...}. Returns @status. */
int server_api_fail(const struct server_api *a, int status);

/* One call, for the commands that print its result. EXIT_FINE: @result holds the "result", a JSON
 * object on one line. Any other exit status has been explained with server_api_fail(). */
int server_api_call(const struct args_server *s, const struct server_api_call *call,
                    struct dun_buf *result);
/* Is @text, which @what names, UTF-8 of 1 to @max bytes? NULL is. Otherwise says so. */
bool server_api_check(const char *command, const char *what, const char *text, size_t max);
/* Says so on standard error if a peer is missing in @result. */
bool server_api_partial(const char *command, struct dun_slice result);

#endif
