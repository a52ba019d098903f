/* transport/presence/census.h: what has to be announced about a peer's clients even if that peer
 * dies. Why: a dead peer cannot say that its clients have left. So each worker tells all peers of
 * its facts as they come and go, and the first worker of each peer, the keeper, has a copy. When a
 * worker is gone, the keepers end its facts: subscribers get leaves, and the backend events
 * (webhook.h). (1) A worker numbers its messages, and sends one a second at least. A keeper that
 * misses one asks for a list of all facts. So a lost message makes a copy wrong for a moment only.
 * (2) The copies take at most CENSUS_BYTES_MAX. Further facts are counted and not copied.
 * (3) Only a peer that is ready takes another for gone.
 * (4) An edge has no keeper. It gets the leaves from that of its voter. Its own facts are copied to
 *     all voters, so they last when it changes voters.
 * (5) A list is sent only as fast as it arrives (window.h). */
#ifndef DUN_TRANSPORT_PRESENCE_CENSUS_H
#define DUN_TRANSPORT_PRESENCE_CENSUS_H

#include "base/mp.h"
#include "transport/presence/directory.h"

enum { CENSUS_BYTES_MAX = 256 << 20 };

enum census_kind {
    CENSUS_MEMBER,   /* a client is in a channel with joins and leaves */
    CENSUS_OCCUPIED, /* a channel has subscribers at this worker */
    CENSUS_CLIENT,   /* a client is connected */
    CENSUS_USER      /* the same for the directory, with other fields */
};

struct census_fact;

/* It holds until census_remove(). NULL: hub_options.census is off. */
struct census_fact *census_add(struct hub *h, enum census_kind kind, struct dun_slice channel,
                               const struct hub_client *who);
struct census_fact *census_add_user(struct hub *h, const struct user_connection *c);
void census_remove(struct hub *h, struct census_fact **fact); /* *fact may be NULL */

/* Sends what has changed, after all input was processed. true: there is more; call again soon. */
bool census_flush(struct hub *h);
void census_tick(struct hub *h);
/* The handlers of BUS_CENSUS and BUS_RECOUNT. */
void census_heard(struct hub *h, const char *from_name, struct mp_reader *r);
void census_recount(struct hub *h, const char *from_name, struct mp_reader *r);
void census_deinit(struct hub *h);

#endif
