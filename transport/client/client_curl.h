/* transport/client/client_curl.h: one HTTP exchange on one connection, by libcurl on a libuv loop.
 * libcurl gets a socket that client_dial.h has connected. Its own resolver and connection cache know
 * nothing of weights, failed addresses or servers that close idle connections.
 * (1) A request is sent at most once.
 * (2) No redirect is followed, and a response is bounded in bytes. The caller bounds the time.
 * Threads: that of the loop. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_CURL_H
#define DUN_TRANSPORT_CLIENT_CLIENT_CURL_H

#include "base/buf.h"
#include "transport/client/client_servers.h"

#include <uv.h>

struct client_curl; /* runs the exchanges of any number of connections */
struct client_connection;

struct client_exchange {
    bool post;
    char *path;                   /* goes behind the server's own */
    struct dun_buf headers, body; /* each header ends with CR LF */
    uint32_t response_max;        /* bytes of the response's body */
    /* Runs once, from the loop. @error is NULL if the response is complete. */
    void (*done)(void *ctx, const char *error);
    void *ctx;

    /* client_connection_send() resets the rest. */
    bool sent;  /* the server may have got a part of the request */
    bool heard; /* a line of the response has arrived */
    int status;
    uint64_t retry_after_ms;
    struct dun_buf response;
    char location[CLIENT_URL_MAX + 2]; /* of a redirect: absolute, and cut if too long */
};

struct client_curl *client_curl_create(uv_loop_t *loop);
void client_curl_destroy(struct client_curl *curl); /* after its connections are closed */

/* Takes @tcp, which is connected to @server at the numeric @address. If @tcp is NULL, libcurl connects
 * by itself, through the proxy that the environment names for @server. @server is borrowed. */
struct client_connection *client_connection_open(struct client_curl *curl,
                                                 const struct client_server *server, uv_tcp_t *tcp,
                                                 const char *address);
/* Borrows @x until its callback, or until the connection is closed. */
void client_connection_send(struct client_connection *c, struct client_exchange *x);
/* Between exchanges: false if the connection has ended, or the server has sent something since. */
bool client_connection_is_usable(const struct client_connection *c);
/* Ends an exchange without its callback, and sets *c to NULL. It may be NULL already. */
void client_connection_close(struct client_connection **c);

#endif
