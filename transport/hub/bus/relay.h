/* transport/hub/bus/relay.h: commands that reach a session by another connection, at any peer.
 * Why: a client that reads an HTTP stream cannot write to it. It posts its commands, and a balancer
 * may give each post to another peer.
 * (1) Only the client knows the key of its session. So the key is all that a post has to show.
 * (2) A command may be lost between peers. Its client then times out, and connects again.
 * (3) Posts that take different ways can overtake each other. To keep their order, a client sends
 *     the next one only after the session's worker has confirmed the last. */
#ifndef DUN_TRANSPORT_HUB_BUS_RELAY_H
#define DUN_TRANSPORT_HUB_BUS_RELAY_H

#include "transport/hub/bus/request.h"
#include "transport/hub/conn/session_io.h"

enum {
    RELAY_KEY_BYTES = 16,
    RELAY_POST_MAX = DUN_PACKET_SOFT_MAX - 64, /* bytes of one post; it has to fit a packet */
    RELAY_COMMANDS_MAX = RELAY_POST_MAX + 1    /* with the line feed that ends JSON commands */
};

struct relay {
    struct dun_map_node node;
    struct session *s;
    uint8_t key[RELAY_KEY_BYTES];
};

/* Gives @s a random key. Commands for it go to session_post(). */
struct relay *relay_create(struct session *s);
void relay_destroy(struct relay *r); /* NULL is fine */
/* NULL: the session with @key is not at this worker. The server API selects clients by it too. */
struct session *relay_find(const struct hub *h, const uint8_t key[RELAY_KEY_BYTES]);
/* Reads a key in hexadecimal, as clients get it. false: @text is no key. */
bool relay_read_key(struct dun_slice text, uint8_t key[RELAY_KEY_BYTES]);
/* Hands @commands to the session with @key at @peer. If there is no such session, they are dropped.
 * Errors: DUN_E_UNKNOWN no live peer has this name; DUN_E_TOO_BIG; DUN_E_OVERLOADED. */
dun_err relay_send(struct hub *h, struct dun_slice peer, const uint8_t key[RELAY_KEY_BYTES],
                   struct dun_slice commands) DUN_MUST_USE;
/* Call it after relay_send(). Makes @s wait until the session has the commands (request.h). Returns false
 * if there is nothing to wait for, because the session is at this worker, or its peer may be too old to reply. */
bool relay_confirm(struct session *s, struct dun_slice peer, const uint8_t key[RELAY_KEY_BYTES],
                   request_handler done);

void relay_listen(struct hub *h);

#endif
