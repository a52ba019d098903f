/* transport/protocol/mqtt/rules.h: the rules of a connection that the guarantees rest on; see store/rules.h.
 * The simulator has no connections, so the unit test of this folder breaks each rule, and must notice. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H

#include "store/rules.h"

enum mqtt_mutation {
    MUTATION_SAVED_AT_SENDING = 4000,
    MUTATION_EARLY_PUBCOMP,
    MUTATION_ROUND_MOVES_CURSOR,
    MUTATION_RIGHTS_KEPT,
    MQTT_MUTATION_END
};

/* A message that was sent may never arrive, so only its acknowledgement moves the saved position. */
static inline bool rules_position_waits(bool has_unacknowledged)
{
    return has_unacknowledged && !DUN_MUTATE(MUTATION_SAVED_AT_SENDING);
}

/* After the PUBCOMP, the client may use the identifier for a new message, at any peer. */
static inline bool rules_pubcomp_follows_commit(void)
{
    return !DUN_MUTATE(MUTATION_EARLY_PUBCOMP);
}

/* A new cursor would begin with the retained messages, and skip those that the client is still owed. */
static inline bool rules_subscribing_again_keeps_cursor(void)
{
    return !DUN_MUTATE(MUTATION_ROUND_MOVES_CURSOR);
}

/* A user may have lost a right while its client was away. */
static inline bool rules_resume_checks_rights(void)
{
    return !DUN_MUTATE(MUTATION_RIGHTS_KEPT);
}

#endif
