/* transport/routes/export.h: hands a route's backlog to Kafka, and saves how far Kafka has all of it.
 * (1) After a failure it waits for all answers, and then goes back to the last message before the failure.
 * (2) Kafka refuses a whole batch for one record. So refused records are sent again alone, and only one that
 *     is refused then is a loss.
 * (3) The first record after a loss tells of it. Until Kafka has that record, the saves say that it is owed. */
#ifndef DUN_TRANSPORT_ROUTES_EXPORT_H
#define DUN_TRANSPORT_ROUTES_EXPORT_H

#include "transport/routes/holder.h"
#include "transport/routes/record.h"

#include <stdatomic.h>

enum { EXPORT_WINDOW = 8192, EXPORT_BATCH = 256 };

/* Sends a copy of @record; export_answer() follows for @cookie.
 * Errors, without an answer then: DUN_E_TOO_BIG; DUN_E_OVERLOADED try again later. */
typedef dun_err export_send_fn(void *ctx, uint64_t cookie, struct route_record *record);

/* Zero-initialise it, and set the first three members. */
struct route_export {
    struct route_holder *holder;
    export_send_fn *send;
    void *ctx;
    struct export_slot {
        uint64_t seq;
        bool has_gap, is_alone;
        _Atomic dun_err answer; /* DUN_E_MORE: none has come */
    } slots[EXPORT_WINDOW];
    uint64_t first, next; /* the cookies of the slots in use, without `next` */
    uint64_t acknowledged_to, read_to, saved_to;
    uint64_t alone_from, alone_to;
    uint64_t lost_to, lost_ms;   /* what it has reported of the backlog's losses, and when */
    uint64_t retry_ms, pause_ms; /* nothing is sent before then; the pause after the last failure */
    uint32_t gaps_sent;
    bool has_failed, owes_gap;
    uint64_t records;
    uint64_t stuck_ms; /* since when a record has waited while Kafka took none; 0: none waits */
    struct route_record record;
};

/* Call it when the holder has taken the route. No answer may be outstanding. */
void export_begin(struct route_export *x);
/* Call it after holder_look() while the route is held. Returns how many messages it has read, which is at
 * most EXPORT_BATCH. */
uint32_t export_turn(struct route_export *x, const struct route_moment *now);
/* Any thread. @e is DUN_OK only if Kafka has named the record's offset. */
void export_answer(struct route_export *x, uint64_t cookie, dun_err e);
/* Saves the position, and frees the route for another voter. */
void export_let_go(struct route_export *x, const struct route_moment *now);

#endif
