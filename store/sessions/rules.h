/* store/sessions/rules.h: the rules of sessions that the guarantees rest on; see store/rules.h. */
#ifndef DUN_STORE_SESSIONS_RULES_H
#define DUN_STORE_SESSIONS_RULES_H

#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define SESSION_MUTATION_MAP(X)                                                                    \
    /* Only the connection that has the session may publish, so a frozen peer overwrites           \
     * nothing. */                                                                                 \
    X(FENCE_REFUSES, no_fence, "a connection that has lost its session goes on publishing")        \
    /* A connection's publishes count only in an unbroken run, so a repeat after a failure keeps   \
     * the order. */                                                                               \
    X(NUMBER_REFUSES, no_number, "a publish overtakes one that has failed")                        \
    /* A takeover itself ends the old connection, so its will cannot follow the new one's          \
     * messages. */                                                                                \
    X(TAKEOVER_ENDS_CONNECTION, late_will,                                                         \
      "a takeover leaves the will to the old connection's peer")                                   \
    X(PUBLISH_RECORDS_IDENTIFIER, no_identifier,                                                   \
      "a repeated publish with QoS 2 is committed again")                                          \
    X(SLOT_WAITS_FOR_RETURN, slot_lent_twice, "two members of a share get the same message")       \
    X(REPLACE_YIELDS, blind_replace, "a late CONNECT takes over a newer connection")               \
    /* A CONNECT may have waited in a frozen peer, while its client has gone on elsewhere. */      \
    X(ATTACH_SPARES_SESSION, first_attach_ends, "a late CONNECT erases a session")                 \
    /* Saves may be reordered, and an older window lacks what was sent since. */                   \
    X(WINDOW_IS_IGNORED, stale_window, "a late save replaces a newer window")                      \
    /* See (2) of window.h. */                                                                     \
    X(VALUES_NEED_WINDOW, values_forgotten, "a window without room loses its retained messages")   \
    /* See (3) of pending.h. */                                                                    \
    X(ENTRY_PREDATES_DELIVERY, no_stamp,                                                           \
      "a late save removes a delivery that its member has adopted since")                          \
    /* See (1) of pending.h. */                                                                    \
    X(SLOT_STOPS_WITHOUT_ROOM, slot_skips_refused, "a slot passes a delivery that has no room")    \
    X(CLAIM_COVERS_PENDING, unclaimed_pending, "a backlog releases a share's pending message")     \
    /* The lost part of the log may have released an identifier. The worker that resumes the       \
     * session still gets it, and takes a publish for a repeat only if that has DUP. */            \
    X(EPOCH_VOIDS_IDENTIFIERS, old_identifiers,                                                    \
      "after a restore, a new publish counts as a repeat")                                         \
    /* See clean.h. */                                                                             \
    X(EPOCH_ENDS_CONNECTIONS, ghosts_stay, "a connection from before a restore keeps its slots")   \
    /* Unless the operator has set a hard limit, small users go on beyond state_memory. */         \
    X(SMALL_USERS_GO_ON, one_state_limit, "all users are refused at state_memory")                 \
    /* The more a user holds, the earlier it stops, so it leaves room for the others. */           \
    X(USER_LEAVES_ROOM, greedy_user, "one user fills the state up to the ceiling")                 \
    /* The old connection's own peer would report its end after the beginning of the new one, or   \
     * never. */                                                                                   \
    X(TAKEOVER_HAS_EVENT, silent_takeover, "a client is connected twice in a row")                 \
    X(SNAPSHOT_HAS_EVENTS, stream_drops_events, "a snapshot forgets who has events")               \
    /* A device may have returned under another client id, which takes over nothing. */            \
    X(WILL_SPARES_VALUE, blind_will, "a dead peer's will replaces a newer value")                  \
    /* A clean start ends the earlier session, which would otherwise publish its will. */          \
    X(RETURN_CANCELS_WILL, will_outlasts_return, "a held will is published at the return")         \
    X(EXPORT_SAVES, export_saves_sent, "an export saves what Kafka has yet to acknowledge")        \
    X(EXPORT_GOES_BACK, export_skips_failed, "an export goes on after a failed record")            \
    /* With a later save, the holder could die between the message and its position. */            \
    X(IMPORT_SAVES_POSITION, import_unsaved, "a record is imported without its position")          \
    /* A broker that hung believes for a moment that it still leads, and lacks the newest          \
     * records. */                                                                                 \
    X(IMPORT_DOUBTS_NEW_LOSS, import_trusts_stale, "one short answer makes an import go back")     \
    /* The next holder would have a position but no anchor, and take any other log for the one     \
     * that was read. */                                                                           \
    X(IMPORT_SAVES_FIRST_ANCHOR, import_unanchored, "an import's first records pass their anchor") \
    /* A later record would move the position past the one that is missing. */                     \
    X(ROUTE_REFUSES_SKIP, import_overtakes, "a record is imported after a lost one")               \
    /* A frozen holder would import again what its successor has imported. */                      \
    X(ROUTE_HAS_FENCE, route_unfenced, "a route's earlier holder goes on importing")               \
    /* One topic's offsets say nothing about the records of another. */                            \
    X(POSITIONS_NEED_TOPIC, import_ignores_topic, "a new topic is read from the old position")     \
    /* Only the old filter's backlog has the messages that have left the history. */               \
    X(FILTER_KEEPS_BACKLOG, filter_drops_backlog, "an export's new filter has no backlog")         \
    /* The holder's first save may be lost, and its successor would see no change. */              \
    X(CLAIM_COUNTS_LOSS, claim_hides_loss, "a changed route loses messages uncounted")             \
    X(SNAPSHOT_HAS_USERS, stream_drops_users, "a snapshot forgets the users of values")            \
    X(SNAPSHOT_HAS_SESSIONS, stream_drops_sessions, "a snapshot forgets the sessions")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum session_mutation {
    SESSION_MUTATION_BASE = 3000,
    SESSION_MUTATION_MAP(X) SESSION_MUTATION_END
};
#undef X

/* The next holder begins at the saved position, so Kafka must have everything up to there. */
static inline uint64_t rules_export_saves(uint64_t acknowledged_to, uint64_t read_to)
{
    return RULE(EXPORT_SAVES) ? acknowledged_to : read_to;
}

#endif
