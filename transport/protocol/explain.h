/* transport/protocol/explain.h: says why a request was refused, and what to do about it.
 * Why: the Centrifuge protocol fixes each error's code and message, and "unknown channel" does not
 * tell a user that a namespace is missing. These texts go into the API's `detail`, and into the body
 * of a refused event stream. */
#ifndef DUN_TRANSPORT_PROTOCOL_EXPLAIN_H
#define DUN_TRANSPORT_PROTOCOL_EXPLAIN_H

#include "transport/hub/client.h"

enum { EXPLAIN_SIZE = 320 };

/* For a @channel for which hub_ns() returns NULL. Returns @out. */
const char *explain_unknown_channel(const struct hub *h, struct dun_slice channel,
                                    char out[EXPLAIN_SIZE]);
/* The same, but NULL unless @channel looks like a name in a tree, or a pattern over Kafka. */
const char *explain_unknown_pattern(const struct hub *h, struct dun_slice channel,
                                    char out[EXPLAIN_SIZE]);
/* For a @channel whose namespace has no history, or no presence, as @right says. Returns @out. */
const char *explain_missing_feature(const struct hub *h, struct dun_slice channel,
                                    enum rights_right right, char out[EXPLAIN_SIZE]);

/* For the error @e of access_decide() about @channel. NULL unless it concerns a tree or a pattern. */
const char *explain_pattern_refusal(const struct hub *h, struct dun_slice channel,
                                    enum rights_right right, dun_err e);
/* For the result of a backend's publish, when the channel's name is no longer at hand. */
const char *explain_publish_error(dun_err e);
/* For an error of history_ask(). */
const char *explain_history_error(dun_err e);

#endif
