/* cmd/dunlin/ask.h: asks servers for their state: /status, /readyz and /api/info. */
#ifndef DUN_CMD_DUNLIN_ASK_H
#define DUN_CMD_DUNLIN_ASK_H

#include "transport/client/client_http.h"
#include "transport/health/facts.h"

/* The buffers hold JSON objects on one line, and are empty without such a response. */
struct ask {
    char url[CLIENT_URL_MAX + 1];       /* as the user gave it */
    char admin_url[CLIENT_URL_MAX + 1]; /* where /status answered */
    bool answered;                      /* /status did */
    struct dun_buf status;              /* has a list of voters, and a verdict */
    struct facts facts;                 /* that status, taken apart */
    struct dun_buf readyz, info, usage;
    int readyz_code, info_code;   /* HTTP status; 0: no response */
    char why[2 * CLIENT_WHY_MAX]; /* /status has not answered */

    /* private */
    struct client_servers server; /* the target of the next request; count 0: skip it */
    bool client_port;             /* `url` responds, but has no /status */
};

/* Asks all at once for /status and /readyz. A URL may name the client port or the admin port. One
 * struct for each of @servers; free them with ask_free(). */
struct ask *ask_all(const struct client_servers *servers);

/* Asks the peers of the quickstart in turn, until one is ready. Returns one struct: that peer, or
 * else the first that responded, or else the first of all. */
struct ask *ask_local(void);

/* Adds `info`, from the client port of each server. @api_key may be NULL. */
void ask_info(struct ask *asks, uint32_t count, const char *api_key);
/* Adds `usage`, the response to sessions_usage, if the key allows it. Call ask_info() first. */
void ask_usage(struct ask *a, const char *api_key);

void ask_free(struct ask *asks, uint32_t count);

#endif
