/* cluster/label.h: what a packet says of its sender's cluster.
 * Why: a key, a name and an address do not identify a cluster. Two installations may share the first
 * two, and addresses are reused. Sources: etcd's cluster id, memberlist's label.
 *
 * A peer with a cluster id puts a label before each packet, on both planes. A peer without one sends
 * bare packets. A notice is a label with a description in place of a packet.
 *   label:  LABEL_MAGIC, kind, standing, id (two numbers), hash of the name
 *   notice: token, gossip address, name, voters, messages, whether it lists the recipient */
#ifndef DUN_CLUSTER_LABEL_H
#define DUN_CLUSTER_LABEL_H

#include "base/err.h"
#include "base/id.h"
#include "base/limits.h"
#include "base/mp.h"

enum {
    LABEL_MAGIC = 'L', /* no bare packet begins with it */
    LABEL_BYTES_MAX = 3 + 3 * 9,
    LABEL_VOTERS_MAX = DUN_VOTERS_MAX * (DUN_NAME_MAX + 1)
};

enum label_kind {
    LABEL_PACKET,
    LABEL_QUESTION, /* a notice that asks for one */
    LABEL_ANSWER,   /* a notice that is never answered */
    LABEL_KIND_COUNT
};

/* How well the sender knows that its cluster still exists. */
enum label_standing {
    LABEL_ADRIFT,       /* it only remembers the id */
    LABEL_SEES_HISTORY, /* it sees a live peer that holds the groups */
    LABEL_HAS_HISTORY,  /* it holds them */
    LABEL_STANDING_COUNT
};

struct label {
    enum label_kind kind;
    enum label_standing standing;
    struct dun_id cluster; /* none: only in a notice */
    uint64_t name_hash;    /* of cluster.name; 0: it has none */
};

struct label_notice {
    uint32_t token; /* the asker's name for the address that it asked; 0: none */
    char addr[DUN_ADDR_MAX + 1];
    char name[DUN_NAME_MAX + 1];
    char voters[LABEL_VOTERS_MAX]; /* "n1,n2,n3"; "": not known */
    uint64_t messages;             /* that the sender retains */
    bool lists_recipient;          /* as a voter, whose name no other live peer has */
};

static inline bool label_is_there(struct dun_slice packet)
{
    return packet.len != 0 && packet.data[0] == LABEL_MAGIC;
}

void label_write(struct dun_buf *b, const struct label *l);
/* Takes the label off *@packet. A bare packet stays as it is, and *@out is zero.
 * Errors: DUN_E_MALFORMED. */
dun_err label_take(struct dun_slice *packet, struct label *out) DUN_MUST_USE;
struct dun_id label_cluster_of(struct dun_slice packet); /* none if it is bare, or malformed */

void label_write_notice(struct dun_buf *b, const struct label_notice *n);
/* Its texts are safe to log. Errors: DUN_E_MALFORMED. */
dun_err label_read_notice(struct dun_slice bytes, struct label_notice *out) DUN_MUST_USE;

uint64_t label_name_hash(const char *name); /* 0 for NULL and "" only */

/* A peer without a name is accepted by all, so that a name can be rolled out. */
static inline bool label_names_differ(uint64_t a, uint64_t b)
{
    return a != 0 && b != 0 && a != b;
}

#endif
