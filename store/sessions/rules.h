/* store/sessions/rules.h: the rules of sessions that the guarantees rest on; see store/rules.h. */
#ifndef DUN_STORE_SESSIONS_RULES_H
#define DUN_STORE_SESSIONS_RULES_H

#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define SESSION_MUTATION_MAP(X)                                                                  \
    X(NO_FENCE, no_fence, "a connection that has lost its session goes on publishing")           \
    X(NO_NUMBER, no_number, "a publish overtakes one that has failed")                           \
    X(LATE_WILL, late_will, "a takeover leaves the will to the old connection's peer")           \
    X(NO_IDENTIFIER, no_identifier, "a repeated publish with QoS 2 is committed again")          \
    X(SLOT_LENT_TWICE, slot_lent_twice, "two members of a share get the same message")           \
    X(BLIND_REPLACE, blind_replace, "a late CONNECT takes over a newer connection")              \
    X(FIRST_ATTACH_ENDS, first_attach_ends, "a late CONNECT erases a session")                   \
    X(STALE_WINDOW, stale_window, "a late save replaces a newer window")                         \
    X(VALUES_FORGOTTEN, values_forgotten, "a window without room loses its retained messages")   \
    X(NO_STAMP, no_stamp, "a late save removes a delivery that its member has adopted since")    \
    X(SLOT_SKIPS_REFUSED, slot_skips_refused, "a slot passes a delivery that has no room")       \
    X(UNCLAIMED_PENDING, unclaimed_pending, "a backlog releases a share's pending message")      \
    X(OLD_IDENTIFIERS, old_identifiers, "after a restore, a new publish counts as a repeat")     \
    X(GHOSTS_STAY, ghosts_stay, "a connection from before a restore keeps its slots")            \
    X(ONE_STATE_LIMIT, one_state_limit, "all users are refused at state_memory")                 \
    X(GREEDY_USER, greedy_user, "one user fills the state up to the ceiling")                    \
    X(SILENT_TAKEOVER, silent_takeover, "a client is connected twice in a row")                  \
    X(STREAM_DROPS_EVENTS, stream_drops_events, "a snapshot forgets who has events")             \
    X(BLIND_WILL, blind_will, "a dead peer's will replaces a newer value")                       \
    X(WILL_OUTLASTS_RETURN, will_outlasts_return, "a held will is published at the return")      \
    X(EXPORT_SAVES_SENT, export_saves_sent, "an export saves what Kafka has yet to acknowledge") \
    X(EXPORT_SKIPS_FAILED, export_skips_failed, "an export goes on after a failed record")       \
    X(IMPORT_UNSAVED, import_unsaved, "a record is imported without its position")               \
    X(IMPORT_TRUSTS_STALE, import_trusts_stale, "one short answer makes an import go back")      \
    X(IMPORT_UNANCHORED, import_unanchored, "an import's first records pass their anchor")       \
    X(IMPORT_OVERTAKES, import_overtakes, "a record is imported after a lost one")               \
    X(ROUTE_UNFENCED, route_unfenced, "a route's earlier holder goes on importing")              \
    X(IMPORT_IGNORES_TOPIC, import_ignores_topic, "a new topic is read from the old position")   \
    X(FILTER_DROPS_BACKLOG, filter_drops_backlog, "an export's new filter has no backlog")       \
    X(CLAIM_HIDES_LOSS, claim_hides_loss, "a changed route loses messages uncounted")            \
    X(STREAM_DROPS_USERS, stream_drops_users, "a snapshot forgets the users of values")          \
    X(STREAM_DROPS_SESSIONS, stream_drops_sessions, "a snapshot forgets the sessions")

#define X(constant, name, text) MUTATION_##constant,
enum session_mutation {
    SESSION_MUTATION_BASE = 3000,
    SESSION_MUTATION_MAP(X) SESSION_MUTATION_END
};
#undef X

/* Only the connection that has the session may publish, so a frozen peer overwrites nothing. */
static inline bool rules_fence_refuses(bool unknown)
{
    return unknown && !DUN_MUTATE(MUTATION_NO_FENCE);
}

/* A connection's publishes count only in an unbroken run, so a repeat after a failure keeps the order. */
static inline bool rules_number_refuses(bool skips)
{
    return skips && !DUN_MUTATE(MUTATION_NO_NUMBER);
}

/* A takeover itself ends the old connection, so its will cannot follow the new one's messages. */
static inline bool rules_takeover_ends_connection(void)
{
    return !DUN_MUTATE(MUTATION_LATE_WILL);
}

/* A CONNECT may have waited in a frozen peer, while its client has gone on elsewhere. */
static inline bool rules_attach_spares_session(bool would_end_it)
{
    return would_end_it && !DUN_MUTATE(MUTATION_FIRST_ATTACH_ENDS);
}

static inline bool rules_replace_yields(bool has_other_connection)
{
    return has_other_connection && !DUN_MUTATE(MUTATION_BLIND_REPLACE);
}

static inline bool rules_publish_records_identifier(void)
{
    return !DUN_MUTATE(MUTATION_NO_IDENTIFIER);
}

static inline bool rules_slot_waits_for_return(bool is_held)
{
    return is_held && !DUN_MUTATE(MUTATION_SLOT_LENT_TWICE);
}

/* Saves may be reordered, and an older window lacks what was sent since. */
static inline bool rules_window_is_ignored(bool is_stale)
{
    return is_stale && !DUN_MUTATE(MUTATION_STALE_WINDOW);
}

/* See (2) of window.h. */
static inline bool rules_values_need_window(bool are_unsaved)
{
    return are_unsaved && !DUN_MUTATE(MUTATION_VALUES_FORGOTTEN);
}

/* See (3) of pending.h. */
static inline bool rules_entry_predates_delivery(bool has_earlier_lease)
{
    return has_earlier_lease && !DUN_MUTATE(MUTATION_NO_STAMP);
}

/* See (1) of pending.h. */
static inline bool rules_slot_stops_without_room(void)
{
    return !DUN_MUTATE(MUTATION_SLOT_SKIPS_REFUSED);
}

static inline bool rules_claim_covers_pending(bool has_pending)
{
    return has_pending && !DUN_MUTATE(MUTATION_UNCLAIMED_PENDING);
}

/* The lost part of the log may have released an identifier. The worker that resumes the session still gets
 * it, and takes a publish for a repeat only if that has DUP. */
static inline bool rules_epoch_voids_identifiers(bool is_new_epoch)
{
    return is_new_epoch && !DUN_MUTATE(MUTATION_OLD_IDENTIFIERS);
}

/* See clean.h. */
static inline bool rules_epoch_ends_connections(bool is_ghost)
{
    return is_ghost && !DUN_MUTATE(MUTATION_GHOSTS_STAY);
}

/* Unless the operator has set a hard limit, small users go on beyond state_memory. */
static inline bool rules_state_limit_is_for_all(bool is_hard)
{
    return is_hard || DUN_MUTATE(MUTATION_ONE_STATE_LIMIT);
}

/* The more a user holds, the earlier it stops, so it leaves room for the others. */
static inline bool rules_user_may_grow(bool is_small_enough)
{
    return is_small_enough || DUN_MUTATE(MUTATION_GREEDY_USER);
}

/* The old connection's own peer would report its end after the beginning of the new one, or never. */
static inline bool rules_end_has_event(bool is_takeover)
{
    return !is_takeover || !DUN_MUTATE(MUTATION_SILENT_TAKEOVER);
}

static inline bool rules_snapshot_has_events(bool has_events)
{
    return has_events && !DUN_MUTATE(MUTATION_STREAM_DROPS_EVENTS);
}

/* A device may have returned under another client id, which takes over nothing. */
static inline bool rules_will_spares_value(bool is_newer)
{
    return is_newer && !DUN_MUTATE(MUTATION_BLIND_WILL);
}

/* A clean start ends the earlier session, which would otherwise publish its will. */
static inline bool rules_return_cancels_will(bool is_in_grace)
{
    return is_in_grace && !DUN_MUTATE(MUTATION_WILL_OUTLASTS_RETURN);
}

/* The next holder begins at the saved position, so Kafka must have everything up to there. */
static inline uint64_t rules_export_saves(uint64_t acknowledged_to, uint64_t read_to)
{
    return DUN_MUTATE(MUTATION_EXPORT_SAVES_SENT) ? read_to : acknowledged_to;
}

static inline bool rules_export_goes_back(bool has_failed)
{
    return has_failed && !DUN_MUTATE(MUTATION_EXPORT_SKIPS_FAILED);
}

/* With a later save, the holder could die between the message and its position. */
static inline bool rules_import_saves_position(void)
{
    return !DUN_MUTATE(MUTATION_IMPORT_UNSAVED);
}

/* A later record would move the position past the one that is missing. */
static inline bool rules_route_refuses_skip(bool skips)
{
    return skips && !DUN_MUTATE(MUTATION_IMPORT_OVERTAKES);
}

/* A broker that hung believes for a moment that it still leads, and lacks the newest records. */
static inline bool rules_import_doubts_new_loss(bool is_new)
{
    return is_new && !DUN_MUTATE(MUTATION_IMPORT_TRUSTS_STALE);
}

/* The next holder would have a position but no anchor, and take any other log for the one that was read. */
static inline bool rules_import_saves_first_anchor(bool is_first)
{
    return is_first && !DUN_MUTATE(MUTATION_IMPORT_UNANCHORED);
}

/* A frozen holder would import again what its successor has imported. */
static inline bool rules_route_has_fence(void)
{
    return !DUN_MUTATE(MUTATION_ROUTE_UNFENCED);
}

/* One topic's offsets say nothing about the records of another. */
static inline bool rules_import_shares_positions(bool has_same_topic)
{
    return has_same_topic || DUN_MUTATE(MUTATION_IMPORT_IGNORES_TOPIC);
}

/* Only the old filter's backlog has the messages that have left the history. */
static inline bool rules_filter_keeps_backlog(void)
{
    return !DUN_MUTATE(MUTATION_FILTER_DROPS_BACKLOG);
}

/* The holder's first save may be lost, and its successor would see no change. */
static inline bool rules_claim_counts_loss(bool causes_one)
{
    return causes_one && !DUN_MUTATE(MUTATION_CLAIM_HIDES_LOSS);
}

static inline bool rules_snapshot_has_users(void)
{
    return !DUN_MUTATE(MUTATION_STREAM_DROPS_USERS);
}

static inline bool rules_snapshot_has_sessions(void)
{
    return !DUN_MUTATE(MUTATION_STREAM_DROPS_SESSIONS);
}

#endif
