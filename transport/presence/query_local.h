/* transport/presence/query_local.h: the part of one worker in the answer to a presence query. */
#ifndef DUN_TRANSPORT_PRESENCE_QUERY_LOCAL_H
#define DUN_TRANSPORT_PRESENCE_QUERY_LOCAL_H

#include "transport/presence/query.h"

enum { QUERY_KEY_BYTES = 16 };

struct query_subject {
    enum query_kind kind;
    struct dun_slice text; /* see enum query_kind */
    struct dun_slice key;  /* all workers hash user names with it */
    bool gathers; /* this worker collects the result, so it adds what all voters know alike */
};

/* One part of a worker's answer. */
struct query_part {
    struct dun_slice rows;  /* see row.h */
    struct dun_slice users; /* for STATS and INFO: see distinct_hashes() */
    uint64_t client_count, sub_count, channel_count, uptime_s;
    struct dun_slice version;
    uint64_t omitted; /* in the last part of a sample; on the wire only if it is not 0 */
    uint32_t parts;   /* in the last part the number of all parts, else 0 */
};

typedef void (*query_local_emit)(void *ctx, const struct query_part *part);

/* Answers for the clients of this worker. Calls @emit for each part. */
void query_local_run(struct hub *h, const struct query_subject *q, query_local_emit emit,
                     void *ctx);
/* The work that query_local_run() would have, as a number of clients to list. */
uint32_t query_local_cost(const struct hub *h, const struct query_subject *q);
/* The bytes that a row takes in a reply beyond those between peers, at least. A worker ends its list
 * once that makes it longer than QUERY_LIST_MAX, so a gather must count no less. */
size_t query_row_overhead(enum query_kind kind);
void query_part_write(struct dun_buf *b, const struct query_part *part);
/* false: malformed. */
bool query_part_read(struct mp_reader *r, struct query_part *part);

#endif
