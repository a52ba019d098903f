/* cluster/edge/frame.h: the packets between an edge and its voter, in msgpack.
 * Why: they share the replication link, which loses packets when it reconnects. Nothing is sent
 * twice. Each header says how many bytes of frames went before it in the session, so a loss shows,
 * and the edge begins a new session from its positions.
 *   packet: EDGE_MAGIC, header, frames up to its end
 *   frame:  type, then the fields that frame.c lists for it */
#ifndef DUN_CLUSTER_EDGE_FRAME_H
#define DUN_CLUSTER_EDGE_FRAME_H

#include "base/mp.h"
#include "cluster/change.h"
#include "cluster/edge/edge.h"

enum {
    EDGE_MAGIC = 'E', /* the first byte; a replication packet has its version there */
    EDGE_BEAT_MS = 200,
    EDGE_READS_MAX = 4096, /* in flight in one session */
    EDGE_FRAME_MAX = 2 * DUN_OP_MAX,
    /* What an edge's open channels may cost its voter. Each counts this and its name. */
    EDGE_CURSOR_BYTES = 256,
    EDGE_CURSORS_BYTES_MAX = 256 << 20,
};

enum edge_kind {
    EDGE_UP,
    EDGE_UP_BYE,
    EDGE_DOWN,
    EDGE_DOWN_UNREADY,
    EDGE_DOWN_ENDED, /* the voter does not have this session */
    EDGE_KINDS
};

/* Every edge announces it, because a voter of release 0.5.0 ignores an edge without it. */
enum edge_feature { EDGE_EXTENDED = 2 };

/* A packet with this session is a probe, or the reply to one. */
enum { EDGE_PROBE = 0 };

/* From this bit on, edge_header.features has the highest format level that the edge knows. */
enum { EDGE_LEVEL_SHIFT = 2 };

struct edge_header {
    uint64_t kind;
    uint64_t origin;  /* the id under which the edge publishes */
    uint64_t session; /* rises in a boot of the edge */
    uint64_t serial;  /* down: tells this session from a copy that a late first packet began */
    uint64_t offset, taken; /* bytes of frames sent before this packet; received */
    uint64_t time_ms;       /* the edge's clock; down: the newest that was heard */
    uint64_t lag_ms;        /* down: for so long a message has waited to be sent */
    uint64_t features;      /* up, in its place: the edge_feature bits of what the edge reads */
    uint64_t groups;        /* up: the number of groups */
    uint64_t unheard_ms;    /* down, in its place: the time since the edge's last packet */
    struct dun_slice addr;  /* up: the edge's */
};

enum edge_frame_type {
    /* up */
    EDGE_F_OPEN, /* a cursor `id` at this position; epoch 0: at the end */
    EDGE_F_CLOSE,
    EDGE_F_RESUMED, /* all channels that were open have been named */
    EDGE_F_READ,
    EDGE_F_PUBLISH,
    EDGE_F_CHANGE, /* an operator's */
    /* both ways */
    EDGE_F_CAST,
    /* down */
    /* The cursor begins here, or jumps here. In a feed, last, era and after are stray_seq,
     * guess_epoch and guess_from of struct store_position; without an era, last is moved_seq. */
    EDGE_F_POSITION,
    EDGE_F_GONE, /* clients can no longer get its messages up to `floor` */
    EDGE_F_MESSAGE,
    EDGE_F_ITEM, /* a message of the page that follows */
    EDGE_F_PAGE,
    EDGE_F_RESULT,
    EDGE_F_REFUSE,
    EDGE_F_VIEW, /* the group has another primary: publishes must be sent again */
    EDGE_F_VERDICT,
    EDGE_F_STATE,
    EDGE_F_CLOCKS, /* follows a STATE if the groups' clocks differ */
    EDGE_F_PART,   /* both ways: the next bytes of a large frame in the lane `id` */
    EDGE_F_MISSED, /* down: messages without a seq are lost to the cursor, up to `op` */
    EDGE_F_LOAD,   /* down: `count` channels lag, all may cost `bytes`; `time_ms`: time of day */
    /* The next two go down. */
    EDGE_F_WATERMARK, /* the tree with the root `channel` has the watermark `seq` in `epoch` */
    EDGE_F_LAG, /* the next watermarks exclude the cursor; with EDGE_FLAG_DONE they cover it again */
    EDGE_F_TYPES
};

/* In a tree, three frames have one more text, and then another type on the wire. A MESSAGE and an ITEM of
 * a pattern have the real `channel`, and a READ of a round has log_range.after_name as its `data`. */
enum {
    EDGE_WIRE_ALIAS = EDGE_F_LOAD + 1,
    EDGE_WIRE_ALIAS_ITEM,
    EDGE_WIRE_ROUND,
    EDGE_WIRE_WATERMARK, /* frames that were added later are numbered after those three */
    EDGE_WIRE_LAG,
    EDGE_WIRE_TYPES
};

enum edge_flag {
    EDGE_FLAG_NEWEST = 1,
    /* In a STATE: the session has watermarks, or may get them once it has resumed. */
    EDGE_FLAG_WATERMARKS = 1,
    EDGE_FLAG_CURRENT = 2,
    EDGE_FLAG_EVICTED = 4,
    EDGE_FLAG_DUPLICATE = 8,
    EDGE_FLAG_KEYS_FULL = 16,
    EDGE_FLAG_CHANGING = 32,
    EDGE_FLAG_DONE = 64,
    /* 128, 256 and 512 are retired. */
    EDGE_FLAG_SOURCE = 1024,
    EDGE_FLAG_UNREAD = 2048, /* in a POSITION: op is end_seq, since a feed has no operations */
    EDGE_FLAG_MOVED = 4096,  /* in a PAGE: the channel came to this log after the range began */
    EDGE_FLAG_FAILED = 8192, /* in a PAGE: the voter has given the read up */
    /* Every CHANGE and VERDICT has this flag, because release 0.5.0 tests it. */
    EDGE_FLAG_WHOLE = 16384,
    EDGE_FLAG_STATE_FULL = 32768,
    EDGE_FLAG_CREATED = 1 << 16, /* in a RESULT */
    /* In a READ, these two bits are an enum log_round. */
    EDGE_FLAG_ROUND_VALUES = 1 << 17,
    EDGE_FLAG_ROUND_NEWEST = 1 << 18,
    /* In a PAGE of a tree, as in struct store_position. In a PAGE of a feed, FORGOTTEN says that the READ's
     * epoch is over, and not just another partition's. */
    EDGE_FLAG_PARTIAL = 1 << 19,
    EDGE_FLAG_ABSENT = 1 << 20,
    EDGE_FLAG_FORGOTTEN = 1 << 21,
    EDGE_FLAG_SURVIVORS = 1 << 22, /* in a READ; only MQTT asks for it */
    EDGE_FLAG_OWED = 1 << 23,      /* in a READ */
    EDGE_FLAG_CONTINUES = 1 << 24, /* in a PAGE: offset 0 of the READ's epoch has missed nothing */
    EDGE_FLAG_COMPLETE = 1 << 25   /* in a PAGE of a tree: the cursor has sent all up to `seq` */
};

/* A POSITION with this id is for all cursors in the trees of the group `last`: the edge has their
 * messages up to `seq`. After a change of voters, a quiet cursor then need not look back to its last
 * message, past channels that the tree has dropped since. */
enum { EDGE_ALL_CURSORS = 0 };

struct edge_progress {
    uint64_t epoch, seq; /* epoch 0: none */
};

struct edge_frame {
    enum edge_frame_type type;
    uint64_t id;      /* of a cursor, chosen by the edge */
    uint64_t request; /* of a read or a publish */
    uint64_t group, era;
    uint64_t epoch, seq, floor;
    uint64_t after, last; /* a range; the seq before a message; the request before a publish */
    uint64_t op;          /* in the group's log: the position of messages that have no seq */
    uint64_t time_ms, count, bytes, flags;
    uint64_t heard, spare; /* voters; the latter + DUN_VOTERS_MAX */
    uint64_t err;          /* negated */
    struct dun_slice channel, data, tags, info;
};

static inline bool edge_is_packet(struct dun_slice bytes)
{
    return bytes.len != 0 && bytes.data[0] == EDGE_MAGIC;
}

/* Errors: DUN_E_MALFORMED. */
dun_err edge_read_header(struct mp_reader *r, struct edge_header *out) DUN_MUST_USE;
/* Errors: DUN_E_MALFORMED; DUN_E_MORE at the end of the packet. Slices borrow from it. */
dun_err edge_read_frame(struct mp_reader *r, struct edge_frame *out) DUN_MUST_USE;
void edge_write_header(struct dun_buf *b, const struct edge_header *h);
void edge_write_frame(struct dun_buf *b, const struct edge_frame *f);
/* What the flags of a PAGE say of its position, and the reverse. */
uint64_t edge_position_flags(const struct store_position *pos);
struct store_position edge_page_position(const struct edge_frame *page);

/* Names as the text of a frame. */
bool edge_read_names(struct dun_slice text, struct voter_names *out); /* valid and distinct? */
/* Returns the channel that the publish @op changes, or an empty name for a read barrier. */
struct dun_slice edge_subject_of(const struct store_op *op);

#endif
