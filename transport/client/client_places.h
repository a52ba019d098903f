/* transport/client/client_places.h: the addresses behind the servers, and which to try next.
 * Why: one DNS name may lead to every peer. Resolvers sort its addresses by their likeness to the
 * client's (RFC 6724, rule 9), so all clients of a subnet would go to the same peer. Hence the
 * client chooses by itself, and remembers which addresses do not answer.
 * A place is an address, a port and a path. Servers that share one share the place: it is offered
 * once, with the higher weight.
 * (1) A round offers each place at most once: first by weight those that nothing speaks against,
 *     then those of servers with weight 0, then the one that was just lost, then those that rest.
 * (2) A place that failed rests for 30 s, after each failure that follows for twice as long, at
 *     most for 5 minutes.
 * (3) A place whose server named a time to stay away is not offered before that.
 * (4) The addresses of a name are good for 30 s, or until a round has failed. Without a new answer
 *     the old ones stay.
 * Time and chance come in as arguments; sockets and the resolver are client_dial.c's business. */
#ifndef DUN_TRANSPORT_CLIENT_CLIENT_PLACES_H
#define DUN_TRANSPORT_CLIENT_CLIENT_PLACES_H

#include "base/prng.h"
#include "transport/client/client_servers.h"

#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

enum {
    CLIENT_PLACES_MAX = 64, /* of all servers together */
    CLIENT_ADDRS_MAX = 16,  /* of one name; a random choice if it has more */
    CLIENT_FRESH_MS = 30 * 1000,
    CLIENT_REST_MS_MIN = 30 * 1000,
    CLIENT_REST_MS_MAX = 5 * 60 * 1000,
    CLIENT_AWAY_MS_MAX = 60 * 1000, /* no server keeps us away for longer than twice that */
};

union client_address {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
};

/* Where to connect, and as whose client: @server is an index into the list. */
struct client_target {
    union client_address address;
    uint32_t server;
};

struct client_place {
    struct client_target target; /* with the first server that led here, for its path */
    uint32_t servers;            /* bit i: server i leads here; 0: none does any more */
    uint32_t failures;           /* since it last worked */
    uint64_t rest_ms, away_ms;   /* until then: see (2) and (3) */
    bool tried;                  /* offered in this round */
    bool lost;                   /* the last connection that worked was here */
};

struct client_places {
    const struct client_servers *servers; /* borrowed */
    struct client_place list[CLIENT_PLACES_MAX];
    uint32_t count;
    struct {
        uint64_t answered_ms;
        bool known;    /* has been answered */
        bool numeric;  /* an address, not a name: never asked again */
        bool outdated; /* a round has failed since the answer */
    } names[CLIENT_SERVERS_MAX];
};

void client_places_init(struct client_places *p, const struct client_servers *servers);

/* An attempt begins. If all places were tried, so does a new round. */
void client_places_begin(struct client_places *p, uint64_t now_ms);
/* Begins a new round, also if this one has places left. */
void client_places_restart(struct client_places *p);
/* Outdates the answers that the resolver gave before @since_ms. */
void client_places_outdate(struct client_places *p, uint64_t since_ms);
/* Should the resolver be asked for the name of @server? */
bool client_places_asks(const struct client_places *p, uint32_t server, uint64_t now_ms);
/* The resolver's answer replaces the addresses of @server; their memory is kept. @list: with
 * ports; shuffled. @count 0 changes nothing. */
void client_places_answer(struct client_places *p, uint32_t server, uint64_t now_ms,
                          union client_address *list, uint32_t count, struct dun_prng *prng);

/* Offers the next place of the round. @family: that of the one before it in this attempt, or 0;
 * places of another family are preferred, since one family as a whole may not work here.
 * false: none is left. */
bool client_places_next(struct client_places *p, uint64_t now_ms, int family, struct dun_prng *prng,
                        struct client_target *out);
/* Would client_places_next offer one? */
bool client_places_left(const struct client_places *p, uint64_t now_ms);
/* Milliseconds until a server can be asked at all; not 0 only if all want us to stay away. */
uint64_t client_places_away_ms(const struct client_places *p, uint64_t now_ms);

/* What became of @t. It may have gone out of the list in the meantime. */
void client_places_good(struct client_places *p,
                        const struct client_target *t); /* ends the round */
void client_places_lost(struct client_places *p, const struct client_target *t); /* was good */
void client_places_failed(struct client_places *p, const struct client_target *t, uint64_t now_ms);
/* Its server asked us to come back in @ms: we do so some time between that and twice as much, since
 * others were told the same. */
void client_places_away(struct client_places *p, const struct client_target *t, uint64_t now_ms,
                        uint64_t ms, struct dun_prng *prng);
/* It was given up without a verdict, and can be offered again. */
void client_places_untried(struct client_places *p, const struct client_target *t);

/* "192.168.56.11" or "fe80::1"; without the port. */
void client_address_print(const union client_address *a, char *out, size_t size);

#endif
