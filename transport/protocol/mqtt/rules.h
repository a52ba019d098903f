/* transport/protocol/mqtt/rules.h: the rules of a connection that the guarantees rest on; see store/rules.h.
 * The simulator has no connections, so the unit test of this folder breaks each rule, and must notice. */
#ifndef DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H
#define DUN_TRANSPORT_PROTOCOL_MQTT_RULES_H

#include "store/rules.h"

enum mqtt_mutation {
    /* A message that was sent may never arrive, so only its acknowledgement moves the saved
     * position. */
    BREAK_POSITION_WAITS = 4000,
    /* After the PUBCOMP, the client may use the identifier for a new message, at any peer. */
    BREAK_PUBCOMP_FOLLOWS_COMMIT,
    /* A new cursor would begin with the retained messages, and skip those that the client is still
     * owed. */
    BREAK_SUBSCRIBING_AGAIN_KEEPS_CURSOR,
    /* A resumed client does not subscribe again, so it would miss a topic for good after its right
     * has returned. */
    BREAK_FILTER_OUTLASTS_RIGHT,
    /* A cursor that is behind may have an older message than the one that another could send
     * now. */
    BREAK_ORDER_WAITS_FOR_TURN,
    /* A log may be ahead of its worker, whose live cursors are yet to be offered older messages. */
    BREAK_ORDER_WAITS_FOR_WATERMARK,
    /* A client that skips one acknowledgement must not get all later messages again. */
    BREAK_RESUME_SKIPS_ACKNOWLEDGED,
    /* A round leaves out a replaced value, and the history may lose the replacement before the
     * cursor reads it. */
    BREAK_REPLACED_VALUES_FOLLOW,
    /* The store takes a delivery that a save does not list for acknowledged, and saves may overtake
     * each other. */
    BREAK_GIVEN_UP_STAYS_LISTED,
    /* A SUBSCRIBE tells the store that retained messages are owed again, which an earlier save
     * would take back. */
    BREAK_SUBSCRIBE_FOLLOWS_SAVES,
    /* After a pause, the client's earlier speed says little about its next messages. */
    BREAK_WINDOW_STARTS_AGAIN,
    /* A PINGRESP waits behind the window, and libraries wait for it for half of their keep alive,
     * or longer. */
    BREAK_WINDOW_FITS_KEEP_ALIVE,
    /* A slow member borrows slots after each acknowledgement, and would keep their work from the
     * others. */
    BREAK_STALLED_MEMBER_GIVES_WAY,
    /* A quick client may turn slow at any time, so it gets no more than keeps it busy. */
    BREAK_WINDOW_FOLLOWS_DELAY,
    /* A trickle of messages has the least delay with any window, so it says nothing about a larger
     * one. */
    BREAK_WINDOW_GROWS_WHEN_FULL,
    /* A client that pauses to acknowledge all that it has read looks like a distant one. */
    BREAK_NEAR_WINDOW_FITS_KEEP_ALIVE,
    /* The client id "lamp/set" would reach into the topics of the client "lamp". */
    BREAK_GRANT_NEEDS_PLAIN_NAME,
    /* A client could otherwise escape a denial by the choice of its id. */
    BREAK_DENIAL_TAKES_ANY_NAME,
    /* An operator who denies a topic cannot know all that tokens and the namespace grant. */
    BREAK_DENIAL_WINS,
    /* A granted filter may match topics that its client may not read, or may read no longer. */
    BREAK_DELIVERY_CHECKS_TOPIC,
    /* A hidden message that waited for the window would hold back the saved position, and so the
     * backlog. */
    BREAK_HIDDEN_PASSES_WINDOW,
    /* The review of a worker's connections takes several turns, in which messages go on. */
    BREAK_DECISION_NEEDS_REVIEW,
    /* A subscription proves no right, so it must not lead to another. */
    BREAK_SUBSCRIBER_MUST_READ,
    /* Each message of a share is offered to one member, so all members must be able to read the
     * same. */
    BREAK_SHARE_NEEDS_EQUAL_RIGHTS,
    /* A reload may make the rights of a share's members differ after they have joined. */
    BREAK_UNEQUAL_MEMBER_LEAVES,
    /* A stolen device still has its password, its token or its certificate. */
    BREAK_LOGIN_REFUSES_DISABLED,
    /* The plain port and WebSocket have no handshake that could demand a certificate. */
    BREAK_LOGIN_NEEDS_CERTIFICATE,
    /* A balancer cuts the connections of a peer that takes no clients, often before the peer ends
     * them itself. */
    BREAK_CUT_GETS_GRACE,
    BREAK_STALL_DATES_END,
    BREAK_WAIT_DATES_END,
    MQTT_MUTATION_END
};

/* A connection may have ended at any time in a stall, and its device may be back under another client id. */
static inline uint64_t rules_stall_dates_end(uint64_t stall_ms)
{
    return RULE(STALL_DATES_END) ? stall_ms : 0;
}

/* A device may also come back while the end of its connection waits for a commit. */
static inline uint64_t rules_wait_dates_end(uint64_t waited_ms)
{
    return RULE(WAIT_DATES_END) ? waited_ms : 0;
}

#endif
