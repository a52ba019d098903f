/* cluster/wire.h: the packets of the replication plane, in msgpack.
 * Why: one place knows the byte format. It checks types, counts and sizes. The receiver checks
 * whether groups, views and operation numbers are in range.
 *
 * A packet is a header, then frames up to its end. A frame is [type, fields...]. The header:
 *   version, number of groups, flags, the sender's id, its wall clock, time of sending, newest such
 *   time received from the recipient, recipient's boot, order, bytes sent and received,
 *   [peer that it hears, ...] */
#ifndef DUN_CLUSTER_WIRE_H
#define DUN_CLUSTER_WIRE_H

#include "base/err.h"
#include "base/limits.h"
#include "base/mp.h"
#include "cluster/replicas.h"
#include "cluster/roster.h"
#include "cluster/view.h"

enum { WIRE_ENTRIES_MAX = DUN_INFLIGHT_MAX };
enum { WIRE_CAST_MAX = DUN_PACKET_SOFT_MAX + 512 /* for the envelope of the bus */ };

/* Release 0.5.0 writes the same packets with the other number until it knows its cluster's level. */
enum { WIRE_VERSION = 7, WIRE_VERSION_STARTING = 6 };

/* A boot id is a time in milliseconds since 1970, followed by random bits (node_boot_next). The
 * time may be some years ahead. Ids from WIRE_BOOT_MAX (the year 2527) are invalid, and so are odd
 * ones. */
enum { WIRE_BOOT_CHANCE_BITS = 12 };
#define WIRE_BOOT_MAX ((uint64_t)1 << (44 + WIRE_BOOT_CHANCE_BITS))

enum wire_header_flag {
    WIRE_CONTACT = 1 << 1,   /* it is in contact with a majority of the voters */
    WIRE_WANTED = 1 << 2,    /* it knows the recipient as a voter, or as one that is to be */
    WIRE_SLOW_DISK = 1 << 3, /* a majority has much faster disks, so it should lead no group */
    WIRE_HUNG_DISK = 1 << 4, /* its disk hangs, so it can store nothing */
    WIRE_TOGETHER = 1 << 5,  /* it wants one voter to lead all groups */
    WIRE_DRAINING = 1 << 6,  /* it is stopping, and would hand any group on at once */
    WIRE_DISK_SHIFT = 8,     /* the bits from here on: how long its disk takes for a batch, */
    WIRE_DISK_UNIT_MS = 50   /* in this unit */
};

/* An element of wire_header.heard is a tag (replicas.h), shifted left by one. */
enum { WIRE_HEARD_REACHED = 1 /* in contact with the sender, and with a majority */ };

struct wire_header {
    uint64_t group_count;
    uint64_t flags;
    struct dun_id id;
    uint32_t heard_count;
    uint32_t heard[DUN_REPLICAS_MAX];
    uint64_t wall_ms; /* its wall clock; see vsr/walls.h */
    /* The sender's monotonic clock, and the newest such time that it received from the recipient.
     * So a packet that returns our own time was sent after it, however long the packet took. */
    uint64_t sent_ms, echo_ms;
    uint64_t to_boot; /* 0: the sender does not know it */
    uint64_t order;   /* rises with each packet of the sender's life */
    /* Bytes that the sender has written to the recipient, this packet included; and the newest such
     * number that it got from the recipient. See flow.h. */
    uint64_t sent_bytes, taken_bytes;
};

/* 10 and 14 are retired. */
enum wire_type {
    WIRE_HELLO = 1, /* the header is the message */
    WIRE_STATE,     /* a summary of the sender's group; by its status it is the paper's
                       DOVIEWCHANGE or STARTVIEW */
    WIRE_PREPARE,
    WIRE_PREPARE_OK,
    WIRE_COMMIT,
    WIRE_FORWARD,     /* a publish, to the primary */
    WIRE_REFUSE,      /* the primary did not take a forwarded publish */
    WIRE_GET_STATE,   /* asks for the log from first_op on */
    WIRE_NEW_STATE,   /* its answer with log entries */
    WIRE_CAST = 11,   /* opaque to the cluster */
    WIRE_CHUNK,       /* a part of a streamed snapshot; without bytes: the stream is queued */
    WIRE_CHUNK_OK,    /* the next chunk that the receiver needs, or WIRE_CHUNK_STOP */
    WIRE_ROSTER = 15, /* a STATE with the members of its log_view, for a peer that has others */
    WIRE_PROPOSAL, /* a STATE whose view is in a new era that the sender proposes, with its members */
    WIRE_WISH,     /* what the operator has asked the sender for; repeated while it holds */
    /* Asks the primary of group 0 to record the change with the id `request`: these names in place
     * of those with the hash in `from`. The same names cancel it. */
    WIRE_INTENT,
    /* Asks the primary of group 0 to raise the format level to `request`. It is sent only when all
     * peers know that level. */
    WIRE_LEVEL,
    WIRE_RETENTION /* its bytes are described in retention/retention.h */
};

enum wire_wish {
    WIRE_WISH_VOTERS, /* these names, in place of those with the hash in `from`; never sent */
    WIRE_WISH_FORCE,  /* the same, and the voters that nobody hears are given up */
    WIRE_WISH_FORGET, /* these voters are given up */
    WIRE_WISH_COUNT   /* 3 is retired */
};

/* How an era began: with the operations of era @era up to @op. All 0: with none. */
struct wire_lineage {
    uint64_t era, op;
};

enum { WIRE_MARK_MAX = (1 << 24) - 1 };

#define WIRE_CHUNK_STOP UINT64_MAX

/* When the names of a roster were chosen; see vsr/vsr_replaced.c. */
struct wire_choice {
    struct vsr_view view;      /* zero: when the log's era began, or not known */
    struct vsr_view inherited; /* the choice with which view.era began; zero: it made its own */
};

struct wire_entry {
    uint64_t time_ms;
    struct dun_slice op;
};

/* One frame, flat: a type uses the fields its writer below names. */
struct wire_frame {
    enum wire_type type;
    uint64_t order; /* its packet's; not written with the frame */
    uint32_t group;
    uint32_t status;
    struct vsr_view view, log_view, start_view;
    uint64_t head, commit, start_op;
    /* The next three are false while the sender has no view. */
    bool would_vote;   /* for a new era */
    bool seed;         /* its log is one (vsr/vsr_seed.c); a bit beside the last */
    bool works;        /* its log is current, so the group has a quorum */
    uint64_t clock_ms; /* the group's clock as the sender has it */
    /* The next seven are further bits beside would_vote. */
    bool restored;                   /* its seed is a restored one (vsr/vsr_restore.c) */
    bool clock_unsure;               /* clock_ms is by the sender's wall clock (vsr/vsr_clock.c) */
    uint32_t commit_mark, head_mark; /* up to WIRE_MARK_MAX (vsr/vsr_loss.c); 0: none */
    bool differs;                    /* the recipient's committed log is no part of the sender's */
    bool found_loss;                 /* the sender's is no part of its cluster's */
    bool loss_told;                  /* the epoch has changed for the recipient's found_loss */
    uint64_t first_op;               /* of entries; wanted, in GET_STATE */
    /* These three are written only if they are not 0. */
    uint64_t clock_floor_ms; /* in a STATE or ROSTER with clock_unsure: the group's clock */
    uint64_t unsynced; /* the primary has not synced so many operations, up to the last entry */
    uint64_t synced;   /* it has synced its log up to here */
    uint64_t stream, chunk; /* their numbers */
    uint64_t request;       /* refused; in a FORWARD the one before it that still waits, 0: none */
    uint64_t origin;        /* the id of a refused request's origin */
    /* Of a REFUSE. DUN_E_OVERLOADED is for the client. After the others the origin sends again:
     * DUN_E_NOTPRIMARY; DUN_E_FULL not now; DUN_E_MORE an earlier request is missing. */
    int64_t err;
    struct dun_slice bytes; /* op, chunk or cast */
    uint64_t wish, from;
    struct wire_lineage lineage;
    struct wire_choice chosen; /* only a ROSTER has it, and only if it is not zero */
    uint32_t entry_count;
    struct wire_entry entries[WIRE_ENTRIES_MAX];
    struct roster roster;
};

void wire_write_header(struct dun_buf *b, const struct wire_header *h);
/* Leaves *r at the first frame.
 * Errors: DUN_E_MALFORMED, DUN_E_VERSION. */
dun_err wire_read_header(struct mp_reader *r, struct wire_header *out) DUN_MUST_USE;
/* Errors: DUN_E_MALFORMED; DUN_E_MORE at the end of the packet. Slices borrow from the packet. */
dun_err wire_read_frame(struct mp_reader *r, struct wire_frame *out) DUN_MUST_USE;

/* Writes a frame about f->group. Beside the group, it takes these fields from @f:
 *   STATE       the summary: status view log_view start_view start_op head commit would_vote seed
 *               works clock_ms, and the further bits
 *   NEW_STATE   the summary, first_op entries     GET_STATE   view first_op
 *   PREPARE     view commit first_op entries unsynced
 *   PREPARE_OK  view head
 *   COMMIT      view commit synced                FORWARD     bytes request
 *   CHUNK       view first_op stream chunk bytes  CHUNK_OK    stream chunk
 *   REFUSE      request err origin                RETENTION   bytes
 * The other types have the writers below. */
void wire_write_frame(struct dun_buf *b, enum wire_type type, const struct wire_frame *f);
void wire_write_hello(struct dun_buf *b);
void wire_write_cast(struct dun_buf *b, struct dun_slice bytes);
/* its summary, lineage, chosen; @type is WIRE_ROSTER or WIRE_PROPOSAL */
void wire_write_roster(struct dun_buf *b, enum wire_type type, const struct wire_frame *f,
                       const struct roster *roster);
void wire_write_intent(struct dun_buf *b, uint64_t id, uint64_t from, const struct roster *names);
void wire_write_level(struct dun_buf *b, uint64_t level);
void wire_write_wish(struct dun_buf *b, enum wire_wish wish, uint64_t from,
                     const struct roster *names);

#endif
