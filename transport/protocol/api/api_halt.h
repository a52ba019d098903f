/* transport/protocol/api/api_halt.h: the option `halt` of a batch, which stops a channel at its first failure.
 * (1) A channel's publishes overlap only as a chain, in which the store refuses each one whose predecessor has
 *     failed. So even a batch whose reply is lost leaves no hole that a retry would fill out of order.
 * (2) Kafka knows no chain. Its publishes overlap all the same, and one that has succeeded is reported so. */
#ifndef DUN_TRANSPORT_PROTOCOL_API_HALT_H
#define DUN_TRANSPORT_PROTOCOL_API_HALT_H

#include "transport/hub/session.h"

struct api_lane { /* what a batch knows of one channel */
    struct dun_map_node node;
    struct store_key_id last; /* the key of its newest publish, if `is_chained` */
    bool is_under_way, is_chained, has_failed;
};

struct api_halt {
    struct dun_map lanes;
    struct api_lane *current; /* of the publish that is answered next; may be NULL */
};

void api_halt_destroy(struct api_halt *halt); /* takes NULL */
struct api_lane *api_halt_lane(struct api_halt *halt, const struct hub *h,
                               struct dun_slice channel);
/* Puts @p into the chain of @lane. Returns false if it must wait for the lane's results instead. */
bool api_halt_chain(const struct hub *h, const struct api_lane *lane, struct hub_publish *p);
void api_halt_submitted(struct api_lane *lane, const struct hub_publish *p);
/* Records the result of the current publish. */
void api_halt_answered(struct api_halt *halt, bool has_failed);

#endif
