/* cluster/v5/node_v5.h: the node's part of wire version 5: packets with boots, and marks.
 * Boots of real lives are even. An odd one, a mark, says that the memory of all lives below it was
 * declared lost, by the operator or after loss_timeout; it spreads with the boots like any other. */
#ifndef DUN_CLUSTER_V5_NODE_V5_H
#define DUN_CLUSTER_V5_NODE_V5_H

#include "cluster/wire.h"

struct node;

/* Is @slot a voter of the file, while some group may be under the rules of version 5? */
bool node_v5_votes(const struct node *n, uint32_t slot);
bool node_v5_speaks_to(const struct node *n, uint32_t slot); /* with a header of version 5 */
void node_v5_write_header(const struct node *n, struct wire_header *h);
/* Takes the boots of a header from @from. Errors: DUN_E_CONFLICT, DUN_E_MALFORMED. */
dun_err node_v5_read_header(struct node *n, uint32_t from, uint64_t from_boot,
                            const struct wire_header *h) DUN_MUST_USE;
/* What to record when we learn of @boot, which is above the one that we know of that voter. */
uint64_t node_v5_boot(struct node *n, uint32_t slot, uint64_t boot);
void node_v5_forget(struct node *n, uint32_t slot); /* gives it a mark */
bool node_v5_marked(const struct node *n, uint32_t slot);

#endif
