/* transport/client/client_servers.h: the list of servers that the user gave.
 * Why: the client is the load balancer. It spreads itself over the servers by
 * weight; weight 0 marks a reserve. Which comes next is client_places.h's business. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_SERVERS_H
#define DUN_TRANSPORT_CLIENT_CLIENT_SERVERS_H

#include "base/addr.h"

#include <stddef.h>
#include <stdint.h>

enum {
    CLIENT_SERVERS_MAX = 32,
    CLIENT_PATH_MAX = 255, /* of the URL, bytes */
    CLIENT_URL_MAX = 600,  /* scheme, host, port and path */
    CLIENT_WEIGHT_MAX = 1000,
};

#define CLIENT_NAME "dunlin/" DUN_VERSION /* for User-Agent */

struct client_server {
    char url[CLIENT_URL_MAX + 1]; /* for messages: without the weight, and with *** for a query */
    char host[DUN_HOST_MAX + 1];
    char path[CLIENT_PATH_MAX + 1]; /* "" or "/prefix", without a slash at the end */
    uint32_t weight;
    uint16_t port;
    bool tls;
    const struct tls_trust *trust; /* borrowed; NULL: see tls_client_trust() */
};

struct client_servers {
    struct client_server list[CLIENT_SERVERS_MAX];
    uint32_t count;
};

/* Parses "URL[=WEIGHT],…"; URL is http://HOST[:PORT][/PATH], ws://…, https://…, wss://… or
 * HOST[:PORT]; the port defaults to 8000 without a scheme, and to 80 or 443 with one. An IPv6
 * address stands in brackets. Weight 0..CLIENT_WEIGHT_MAX, 1 if absent. Errors: DUN_E_USAGE; @why
 * then says what is wrong with which word. */
dun_err client_servers_parse(struct client_servers *s, const char *text, char *why,
                             size_t why_len) DUN_MUST_USE;

/* Parses one URL, http:// or https://, and keeps its path and query as they are. Errors:
 * DUN_E_USAGE; *why then says what is wrong. */
dun_err client_servers_url(struct client_servers *s, const char *url,
                           const char **why) DUN_MUST_USE;

/* The value of the Host header. It leaves out the default port of the scheme, as browsers do:
 * virtual hosts and lists of allowed hosts often compare the whole value. */
void client_server_authority(const struct client_server *s, char out[DUN_HOST_PORT_MAX + 1]);
/* The host as certificates and virtual hosts have it: a final dot is only for the resolver. */
void client_server_name(const struct client_server *s, char out[DUN_HOST_MAX + 1]);

#endif
