/* transport/hub/publish/confirm.h: a request waits until a session has the commands that the request
 * has relayed to it (bus/relay.h). */
#ifndef DUN_TRANSPORT_HUB_PUBLISH_CONFIRM_H
#define DUN_TRANSPORT_HUB_PUBLISH_CONFIRM_H

#include "transport/hub/bus/relay.h"

/* @confirmed is false if the deadline has passed. */
typedef void (*confirm_handler)(struct session *s, bool confirmed);

/* Call it after relay_send(). Returns DUN_OK if there is nothing to wait for. After DUN_E_MORE, it
 * calls @done later, unless @s ends first.
 * Errors: DUN_E_TIMEOUT it cannot wait now, so the outcome of the commands is unknown. */
dun_err confirm_relayed(struct session *s, struct dun_slice peer,
                        const uint8_t key[RELAY_KEY_BYTES], confirm_handler done) DUN_MUST_USE;

#endif
