/* transport/protocol/mqtt/rules.h: the rules of a connection that the guarantees rest on; see store/rules.h.
 * The simulator has no connections, so the unit test of this folder breaks each rule, and must notice. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H

#include "store/rules.h"

enum mqtt_mutation {
    MUTATION_SAVED_AT_SENDING = 4000,
    MUTATION_EARLY_PUBCOMP,
    MUTATION_ROUND_MOVES_CURSOR,
    MUTATION_LOST_RIGHT_ENDS_FILTER,
    MUTATION_NO_TURNS,
    MUTATION_NO_WATERMARK,
    MUTATION_REPEATS_ALL,
    MUTATION_VALUES_LEFT_OUT,
    MUTATION_GIVEN_UP_ONCE,
    MUTATION_SUBSCRIBE_PASSES_SAVES,
    MUTATION_WINDOW_OUTLASTS_PAUSE,
    MUTATION_WINDOW_IGNORES_KEEP_ALIVE,
    MUTATION_STALL_FORGOTTEN,
    MUTATION_WINDOW_IGNORES_DELAY,
    MUTATION_WINDOW_GROWS_UNUSED,
    MUTATION_NEAR_WINDOW_UNLIMITED,
    MUTATION_NAME_WIDENS_GRANT,
    MUTATION_NAME_ESCAPES_DENIAL,
    MUTATION_GRANT_BEATS_DENIAL,
    MUTATION_HIDDEN_IS_SENT,
    MUTATION_HIDDEN_NEEDS_WINDOW,
    MUTATION_DECISION_OUTLASTS_RELOAD,
    MUTATION_HIDDEN_SUBSCRIBER_PUBLISHES,
    MUTATION_UNEQUAL_MEMBER_JOINS,
    MUTATION_UNEQUAL_MEMBER_STAYS,
    MUTATION_DISABLED_LOGS_IN,
    MUTATION_CERTIFICATE_OPTIONAL,
    MUTATION_CUT_HAS_NO_GRACE,
    MUTATION_STALL_HIDES_END,
    MUTATION_WAIT_HIDES_END,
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

/* A resumed client does not subscribe again, so it would miss a topic for good after its right has returned. */
static inline bool rules_filter_outlasts_right(bool was_granted)
{
    return was_granted && !DUN_MUTATE(MUTATION_LOST_RIGHT_ENDS_FILTER);
}

/* A cursor that is behind may have an older message than the one that another could send now. */
static inline bool rules_order_waits_for_turn(bool is_behind_another)
{
    return is_behind_another && !DUN_MUTATE(MUTATION_NO_TURNS);
}

/* A log may be ahead of its worker, whose live cursors are yet to be offered older messages. */
static inline bool rules_order_waits_for_watermark(void)
{
    return !DUN_MUTATE(MUTATION_NO_WATERMARK);
}

/* A client that skips one acknowledgement must not get all later messages again. */
static inline bool rules_resume_skips_acknowledged(void)
{
    return !DUN_MUTATE(MUTATION_REPEATS_ALL);
}

/* A round leaves out a replaced value, and the history may lose the replacement before the cursor reads it. */
static inline bool rules_replaced_values_follow(void)
{
    return !DUN_MUTATE(MUTATION_VALUES_LEFT_OUT);
}

/* The store takes a delivery that a save does not list for acknowledged, and saves may overtake each other. */
static inline bool rules_given_up_stays_listed(void)
{
    return !DUN_MUTATE(MUTATION_GIVEN_UP_ONCE);
}

/* A SUBSCRIBE tells the store that retained messages are owed again, which an earlier save would take back. */
static inline bool rules_subscribe_follows_saves(bool has_uncommitted)
{
    return has_uncommitted && !DUN_MUTATE(MUTATION_SUBSCRIBE_PASSES_SAVES);
}

/* After a pause, the client's earlier speed says little about its next messages. */
static inline bool rules_window_starts_again(bool has_paused)
{
    return has_paused && !DUN_MUTATE(MUTATION_WINDOW_OUTLASTS_PAUSE);
}

/* A PINGRESP waits behind the window, and libraries wait for it for half of their keep alive, or longer. */
static inline bool rules_window_fits_keep_alive(bool is_short)
{
    return is_short && !DUN_MUTATE(MUTATION_WINDOW_IGNORES_KEEP_ALIVE);
}

/* A slow member borrows slots after each acknowledgement, and would keep their work from the others. */
static inline bool rules_stalled_member_gives_way(bool was_stalled)
{
    return was_stalled && !DUN_MUTATE(MUTATION_STALL_FORGOTTEN);
}

/* A quick client may turn slow at any time, so it gets no more than keeps it busy. */
static inline bool rules_window_follows_delay(void)
{
    return !DUN_MUTATE(MUTATION_WINDOW_IGNORES_DELAY);
}

/* A trickle of messages has the least delay with any window, so it says nothing about a larger one. */
static inline bool rules_window_grows_when_full(bool holds_back)
{
    return holds_back || DUN_MUTATE(MUTATION_WINDOW_GROWS_UNUSED);
}

/* A client that pauses to acknowledge all that it has read looks like a distant one. */
static inline bool rules_near_window_fits_keep_alive(bool is_near)
{
    return is_near && !DUN_MUTATE(MUTATION_NEAR_WINDOW_UNLIMITED);
}

/* The client id "lamp/set" would reach into the topics of the client "lamp". */
static inline bool rules_grant_needs_plain_name(void)
{
    return !DUN_MUTATE(MUTATION_NAME_WIDENS_GRANT);
}

/* A client could otherwise escape a denial by the choice of its id. */
static inline bool rules_denial_takes_any_name(void)
{
    return !DUN_MUTATE(MUTATION_NAME_ESCAPES_DENIAL);
}

/* An operator who denies a topic cannot know all that tokens and the namespace grant. */
static inline bool rules_denial_wins(bool is_denied)
{
    return is_denied && !DUN_MUTATE(MUTATION_GRANT_BEATS_DENIAL);
}

/* A granted filter may match topics that its client may not read, or may read no longer. */
static inline bool rules_delivery_checks_topic(void)
{
    return !DUN_MUTATE(MUTATION_HIDDEN_IS_SENT);
}

/* A hidden message that waited for the window would hold back the saved position, and so the backlog. */
static inline bool rules_hidden_passes_window(void)
{
    return !DUN_MUTATE(MUTATION_HIDDEN_NEEDS_WINDOW);
}

/* The review of a worker's connections takes several turns, in which messages go on. */
static inline bool rules_decision_holds(bool is_reviewed)
{
    return is_reviewed || DUN_MUTATE(MUTATION_DECISION_OUTLASTS_RELOAD);
}

/* A subscription proves no right, so it must not lead to another. */
static inline bool rules_subscriber_must_read(void)
{
    return !DUN_MUTATE(MUTATION_HIDDEN_SUBSCRIBER_PUBLISHES);
}

/* Each message of a share is offered to one member, so all members must be able to read the same. */
static inline bool rules_share_needs_equal_rights(void)
{
    return !DUN_MUTATE(MUTATION_UNEQUAL_MEMBER_JOINS);
}

/* A reload may make the rights of a share's members differ after they have joined. */
static inline bool rules_unequal_member_leaves(void)
{
    return !DUN_MUTATE(MUTATION_UNEQUAL_MEMBER_STAYS);
}

/* A stolen device still has its password, its token or its certificate. */
static inline bool rules_login_refuses_disabled(bool is_disabled)
{
    return is_disabled && !DUN_MUTATE(MUTATION_DISABLED_LOGS_IN);
}

/* The plain port and WebSocket have no handshake that could demand a certificate. */
static inline bool rules_login_needs_certificate(bool is_required)
{
    return is_required && !DUN_MUTATE(MUTATION_CERTIFICATE_OPTIONAL);
}

/* A balancer cuts the connections of a peer that takes no clients, often before the peer ends them itself. */
static inline bool rules_cut_gets_grace(bool takes_no_clients)
{
    return takes_no_clients && !DUN_MUTATE(MUTATION_CUT_HAS_NO_GRACE);
}

/* A connection may have ended at any time in a stall, and its device may be back under another client id. */
static inline uint64_t rules_stall_dates_end(uint64_t stall_ms)
{
    return DUN_MUTATE(MUTATION_STALL_HIDES_END) ? 0 : stall_ms;
}

/* A device may also come back while the end of its connection waits for a commit. */
static inline uint64_t rules_wait_dates_end(uint64_t waited_ms)
{
    return DUN_MUTATE(MUTATION_WAIT_HIDES_END) ? 0 : waited_ms;
}

#endif
