/* transport/link/link_strangers.h: who may hold a connection to a peer port, on either plane.
 * Why: anybody who reaches the port can connect, and each connection may hold one
 * unfinished message in memory. That must neither fill the memory nor keep a peer out.
 * (1) A connection is a stranger's until it delivers a valid packet, for which it has
 *     LINK_STRANGER_MS. One that delivers what no peer of this cluster sends is closed
 *     within LINK_LOOK_MS.
 * (2) At most LINK_STRANGERS_MAX strangers, LINK_STRANGERS_PER_HOST_MAX from one address:
 *     beyond that the oldest of them is closed, not the newcomer. Unfinished messages
 *     of strangers hold at most DUN_STRANGERS_BYTES_MAX.
 * (3) A connection that has delivered a valid packet stays while its host answers, however quiet. */
#ifndef DUN_TRANSPORT_LINK_STRANGERS_H
#define DUN_TRANSPORT_LINK_STRANGERS_H

#include "transport/link/link.h"
#include "transport/link/seal.h"

enum {
    LINK_GOSSIP_MESSAGE_MAX = LINK_GOSSIP_MAX + SEAL_OVERHEAD_MAX,
    LINK_INBOUND_MAX = 2 * DUN_PEERS_MAX, /* connections to a plane: old ones may linger */
    LINK_STRANGERS_MAX = DUN_STRANGERS_BYTES_MAX / LINK_GOSSIP_MESSAGE_MAX,
    LINK_STRANGERS_PER_HOST_MAX = 32, /* several peers may share an address */
    LINK_STRANGER_MS = 3000,
    LINK_LOOK_MS = 100,
};

_Static_assert((int)LINK_STRANGERS_PER_HOST_MAX < (int)LINK_STRANGERS_MAX,
               "one address must not take all places");
_Static_assert((int)LINK_STRANGERS_MAX < (int)LINK_INBOUND_MAX, "peers need places too");

#endif
