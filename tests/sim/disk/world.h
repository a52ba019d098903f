/* tests/sim/disk/world.h: a cluster with data directories, in virtual time.
 * The nodes and journals that ship run on disks in memory (tests/lib/memory_disk.h). A disk performs
 * a batch one operation at a time, so a power cut can come between any two, and loses, tears and
 * reorders what is not synced. One seed decides everything.
 * (1) No (channel, epoch, offset) ever names two messages.
 * (2) A loss is never silent: what was acknowledged in a channel's last epoch is there at the end.
 * (3) While a majority keeps its memory or its complete files, no epoch changes, nothing is lost, and
 *     a key publishes once.
 * (4) Only files that were damaged are reported as damaged.
 * (5) The log of a view has all that earlier views have committed.
 * (6) After a quiet moment, a power cut of all peers loses nothing in either mode.
 * (7) A message that a peer has read from its files is there at the end, or in files that were set
 *     aside, unless a fault has harmed that peer's files since.
 * (8) Files that are deleted under a running peer cost nothing, once it has written them again.
 * (9) In some seeds, most channels are in a tree. Its last values are there at the end too. A second
 *     tree loses its messages and channels quickly, so the files also have marks. */
#ifndef DUN_TESTS_SIM_DISK_WORLD_H
#define DUN_TESTS_SIM_DISK_WORLD_H

#include "cluster/node.h"
#include "tests/lib/memory_disk.h"

#include <inttypes.h>

enum { PEERS_MAX = 5, GROUPS_MAX = 3, CHANNELS = 4, MESSAGES_MAX = 3000, VIEWS_MAX = 2048 };

struct packet {
    uint64_t at_ms, from_boot;
    uint32_t from;
    enum node_plane plane;
    struct dun_blob *bytes;
};

struct lane {
    const struct journal_batch *batch; /* in flight */
    uint32_t at;
    uint64_t next_ms; /* when it performs the next operation */
};

struct peer {
    struct world *world;
    uint32_t index;
    char name[8], addrs[2][24]; /* by enum node_plane */
    struct dun_log log;
    struct node *node; /* NULL: it is down */
    struct store *store;
    struct journal *journal;
    uint64_t boot, start_ms; /* when a peer that is down starts */
    enum { PEER_STARTING, PEER_RUNNING, PEER_STOPPING } phase;
    struct packet *inbox;
    uint32_t inbox_count;
    uint64_t link_ms[PEERS_MAX]; /* of the last packet from each, so that they keep their order */
    uint64_t cut_until_ms;
    bool flush_due;

    struct memory_disk disk, backup;
    struct lane lanes[JOURNAL_LANES];
    uint64_t slow_until_ms;
    bool damaged, restored; /* until a start has replaced the files */
    bool expect_complete;
    bool rewrites; /* files were deleted under it, and it has not written them again yet */
    bool has_read[MESSAGES_MAX + 1]; /* by message, from files that no fault has harmed since */
    /* It has started from a head that is not synced yet, so a power cut may still take that back. */
    bool reads_cache;
    bool had_read[MESSAGES_MAX + 1]; /* before that start */
    bool amnesic; /* from the loss of its id until it is a member of all groups again */
};

struct position {
    uint64_t epoch, seq;
    uint32_t channel, message;
    bool acked;
};

struct view_record {
    struct vsr_view view;
    uint64_t commit; /* the highest that a peer had with this log_view */
};

enum cover {
    COVER_POWER_CUTS,
    COVER_CLEAN_STOPS,
    COVER_TORN,
    COVER_DAMAGED,
    COVER_ASIDE,
    COVER_SEEDS,
    COVER_SNAPSHOTS,
    COVER_ACKED,
    COVER_COUNT
};

struct world {
    uint64_t seed, now_ms;
    struct dun_prng prng;
    bool trace;
    /* Drawn from the seed: */
    uint32_t peer_count, group_count, delay_ms_max, loss_ppm, sync_ms_max, data_bytes_max;
    uint32_t publish_ppm;
    uint64_t log_bytes_max;
    bool lossless; /* the faults keep to (3) */
    bool changing; /* the operator changes the voters */
    struct journal_config journal;

    struct peer peers[PEERS_MAX];
    bool healing;         /* the faults have ended */
    uint64_t restored_ms; /* when a backup was last restored */
    uint32_t message_count;
    bool set_aside[MESSAGES_MAX + 1]; /* by message */
    struct position *positions;
    uint32_t position_count;
    struct view_record views[GROUPS_MAX][VIEWS_MAX];
    uint32_t view_counts[GROUPS_MAX];
    uint64_t cover[COVER_COUNT];
    char violation[256]; /* the first */
};

static inline uint64_t world_draw(struct world *w, uint64_t min, uint64_t max)
{
    return dun_prng_range(&w->prng, min, max);
}

static inline bool world_failed(const struct world *w)
{
    return w->violation[0] != '\0';
}

/* peer.c */
void peer_init(struct world *w, uint32_t index);
void peer_deinit(struct peer *p);
void peer_run(struct peer *p); /* for this millisecond */
void peer_crash(struct peer *p, bool power_cut);
void peer_stop(struct peer *p);       /* in good order; it takes its time */
void peer_lose_files(struct peer *p); /* some are deleted while it runs */
void peer_publish(struct peer *p, uint32_t message, uint32_t data_bytes);
void peer_change(struct peer *p, const struct change *asked);
bool peer_ready(const struct peer *p);

/* check.c */
/* Seeds that mutations.txt records are no multiples of five. */
static inline bool world_has_trees(const struct world *w)
{
    return w->seed % 5 == 0;
}

bool world_in_tree(const struct world *w, uint32_t channel);
bool world_keeps(const struct world *w, uint32_t message); /* as a last value */
struct dun_slice world_channel(const struct world *w, uint32_t channel);
void world_fail(struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void world_trace(const struct world *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void check_message(struct world *w, const struct store_msg *m);
void check_position(struct world *w, struct position at);
void check_views(struct world *w, const struct peer *p);
void check_report(struct world *w, const struct peer *p, const struct journal_report *r);
struct store *world_create_store(const struct world *w);
void check_note_messages(const struct world *w, const struct store *s, bool *by_message);
void check_note_aside(struct world *w, const struct peer *p); /* it has just set files aside */
bool check_converged(const struct world *w);
void check_stores(struct world *w); /* once they have converged */

/* story.c */
void story_run(struct world *w); /* of w->seed; all else of @w is zero, or w->trace */

#endif
