/* transport/kafka/consume/scan.h: the backfills that wait for one partition, served by shared reads.
 * Why: after a restart or a burst, thousands of clients need the same records. So the partition is
 * read in passes, and one pass serves every backfill whose position it comes by. No I/O happens
 * here: refill.c reads, and says what it has read.
 * (1) Each backfill is answered once, with all messages of its channel from its position up to the
 *     seq that the reply names, or with an error.
 * (2) A pass serves the backfill that has waited longest, or else the next one does.
 * (3) A pass collects at most SCAN_BYTES_MAX and one message.
 * A position is a seq, and so the offset of the next record. */
#ifndef DUN_TRANSPORT_KAFKA_SCAN_H
#define DUN_TRANSPORT_KAFKA_SCAN_H

#include "base/err.h"
#include "base/list.h"
#include "base/map.h"
#include "store/msg.h"
#include "store/pattern/part.h"

enum {
    SCAN_BYTES_MAX = 8 << 20,
    SCAN_DETOUR = 100000, /* records that a pass may read for nobody, to serve one backfill more */
    SCAN_PASS_MS = 1000,
    SCAN_PASS_MS_MIN = 100,
    SCAN_URGENT_MS = 2000, /* so long before a job's deadline, passes for others get short */
    SCAN_HASH_KEY_SIZE = 16
};

/* Wants the messages of a channel, or of a pattern's part, with after < seq <= last. */
struct scan_job {
    struct dun_list_node node; /* in the scan; before that, for the caller's use */
    struct dun_list_node in_channel;
    struct scan_channel *joined; /* NULL: the present pass does not serve it */
    bool passed_over;            /* a pass that was to serve it has ended before its position */
    uint64_t cookie, epoch, after, last, deadline_ms;
    size_t bytes, bytes_max;
    struct store_msg **msgs;
    uint32_t count, cap;
    struct {
        struct dun_map_node by_cookie;
        struct dun_list_node in_cancelled;
        bool taken;
        struct overdue_step *overdue;
    } caller; /* for its use */
    size_t channel_len;
    char channel[];
};

/* Zero-initialise, and set the first five members. */
struct scan {
    /* The arguments are those of log_page_of_feed(). The job is freed afterwards. */
    void (*reply)(void *ctx, struct scan_job *j, dun_err e, uint64_t reached);
    /* Called before a job expires without progress, and may add a job. NULL: nobody is told. */
    void (*overdue)(void *ctx, struct scan *s, const struct scan_job *j);
    void *ctx;
    uint8_t hash_key[SCAN_HASH_KEY_SIZE];
    const struct store *store; /* for part_set_add(); may be NULL if no job is for a part */

    struct part_set parts;   /* those among `channels` */
    struct dun_list jobs;    /* the oldest first */
    struct dun_map channels; /* of the jobs that the pass serves */
    bool reads;              /* a pass is under way */
    uint64_t position;       /* it has read all records below this offset */
    uint64_t review_at;      /* the position at which the first job is complete */
    size_t bytes;
};

/* The caller sets cookie, epoch, after, last, deadline_ms and bytes_max. */
struct scan_job *scan_job_create(struct dun_slice channel);
/* For a job that is in no scan. */
void scan_job_destroy(struct scan_job *j);
/* Appends @m, which is borrowed, to the messages of @j. */
void scan_job_hold(struct scan_job *j, struct store_msg *m);

static inline struct dun_slice scan_job_channel(const struct scan_job *j)
{
    return dun_slice(j->channel, j->channel_len);
}

/* Takes @j. It joins the pass under way, unless that is beyond its position. */
void scan_add(struct scan *s, struct scan_job *j);
/* Answers @j, which @s has taken, with DUN_E_CLOSED. */
void scan_cancel(struct scan *s, struct scan_job *j);

/* Begins a pass; there must be a job. Returns the first offset that it needs. */
uint64_t scan_begin(struct scan *s);
/* When to end the pass whose first record comes at @now_ms, so that jobs at other positions get
 * their turns before their deadlines. */
uint64_t scan_until_ms(const struct scan *s, uint64_t now_ms);
/* Does a job need the record of @channel at @offset? */
bool scan_wants(const struct scan *s, struct dun_slice channel, uint64_t offset);
/* The message of such a record; borrowed. */
void scan_take(struct scan *s, struct store_msg *m);
/* All records below @position have been read. false: end the pass. */
bool scan_advance(struct scan *s, uint64_t position);
/* Ends the pass, and answers the jobs that it has brought forward. The others go on waiting. */
void scan_end(struct scan *s);

/* Kafka has deleted the records below @low: answers the jobs that needed some. Between passes. */
void scan_deleted(struct scan *s, uint64_t low);
/* Answers the jobs whose deadline is not after @now_ms, with their progress or DUN_E_UNREADY. */
void scan_expire(struct scan *s, uint64_t now_ms);
/* Answers all jobs with DUN_E_UNREADY, and frees what @s holds. */
void scan_deinit(struct scan *s);

#endif
