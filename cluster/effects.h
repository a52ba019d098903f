/* cluster/effects.h: collects what the steps of a node ask its caller to do. */
#ifndef DUN_CLUSTER_EFFECTS_H
#define DUN_CLUSTER_EFFECTS_H

#include "cluster/node.h"

/* Zero-initialise to start. */
struct effects {
    struct node_out out; /* its packets, casts and addresses are valid after effects_view() */
    /* The next three arrays own the bytes that `out` points to. */
    struct packet_slot *packet_slots;
    struct cast_slot *cast_slots;
    char (*forgotten)[DUN_ADDR_MAX + 1];
    uint32_t packet_cap, commit_cap, reply_cap, cast_cap, page_cap, forgotten_cap;
};

/* Adds an empty packet. The caller writes it into the returned buffer before it adds another. */
struct dun_buf *effects_packet(struct effects *effects, enum node_plane plane, const char *addr,
                               const char *to_name);
/* Reports a committed message. Takes over the caller's reference to @msg. */
void effects_commit(struct effects *effects, uint32_t group, uint64_t op, struct store_msg *msg);
void effects_resync(struct effects *effects, uint32_t group);
void effects_reply(struct effects *effects, const struct node_reply *reply);
void effects_cast(struct effects *effects, const char *from_name, struct dun_slice bytes,
                  enum edge_hop hop);
void effects_page(struct effects *effects, const struct log_page *page); /* copies @page */
/* Asks the node's caller to close our connection to @addr. */
void effects_hang_up(struct effects *effects, const char *addr);

const struct node_out *effects_view(struct effects *effects);
void effects_clear(struct effects *effects);
void effects_deinit(struct effects *effects);
void effects_check(const struct effects *effects);

#endif
