/* cluster/effects.h: collects what the steps of a node ask its caller to do. */
#ifndef DUN_CLUSTER_EFFECTS_H
#define DUN_CLUSTER_EFFECTS_H

#include "cluster/node.h"

/* Zero-initialise to start. */
struct effects {
    struct node_out out;
    /* The first copy_count entries own the addresses, names and bytes that `out` points to. */
    struct effect_copy **copies;
    uint32_t copy_count, copy_cap;
    uint32_t packet_cap, commit_cap, reply_cap, cast_cap, page_cap, forgotten_cap, unanswered_cap;
};

/* Adds one packet that consists of @label, @head and @body. @label may be NULL. */
void effects_packet(struct effects *effects, enum node_plane plane, const char *addr,
                    const char *to_name, const struct label *label, struct dun_slice head,
                    struct dun_slice body);
/* Takes over the caller's reference to @msg. */
void effects_commit(struct effects *effects, uint32_t group, uint64_t op, struct store_msg *msg);
void effects_resync(struct effects *effects, uint32_t group);
void effects_reply(struct effects *effects, const struct node_reply *reply);
void effects_cast(struct effects *effects, const char *from_name, struct dun_slice bytes,
                  enum edge_hop hop);
void effects_page(struct effects *effects, const struct log_page *page); /* copies @page */
void effects_hang_up(struct effects *effects, const char *addr);
void effects_redial(struct effects *effects, const char *addr); /* see node_out.unanswered */

void effects_clear(struct effects *effects);
void effects_deinit(struct effects *effects);
void effects_check(const struct effects *effects);

#endif
