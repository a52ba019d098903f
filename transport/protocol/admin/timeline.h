/* transport/protocol/admin/timeline.h: the last minutes of the whole cluster: a sample of its figures
 * each second, and its events.
 * Why: an operator opens the dashboard after something has happened. */
#ifndef DUN_TRANSPORT_PROTOCOL_ADMIN_TIMELINE_H
#define DUN_TRANSPORT_PROTOCOL_ADMIN_TIMELINE_H

#include "transport/protocol/admin/overview.h"

enum {
    TIMELINE_SAMPLES = 300,
    TIMELINE_EVENTS = 128,
    TIMELINE_NAMES_MAX = DUN_VOTERS_MAX * (DUN_NAME_MAX + 2)
};

struct timeline_sample {
    uint64_t at_ms, clients, kafka_lag;
    double published_per_s, delivered_per_s;
    double commit_p50_ms, commit_p99_ms; /* 0: nothing was committed */
    double sync_ms;                      /* of the slowest disk */
    uint64_t gaps[COUNTER_SLOTS_BY_GAP]; /* since the sample before; as in struct figures */
    bool has_kafka, has_disk;
};

struct timeline_event {
    uint64_t sample, at_ms;
    const char *type;
    char names[TIMELINE_NAMES_MAX]; /* of the peers that it is about, as far as they fit */
    uint32_t count;                 /* of all of them */
    bool voter;
};

/* Zero-initialise to start. Samples and events are numbered from 1, and kept in rings. */
struct timeline {
    struct overview now;
    uint64_t sample_count, event_count;
    struct timeline_sample samples[TIMELINE_SAMPLES];
    struct timeline_event events[TIMELINE_EVENTS];
    char voters[TIMELINE_NAMES_MAX];
    uint64_t era_ms;
    bool settled; /* it has seen the cluster work, so a peer that appears now is new */
    bool majority;
};

void timeline_deinit(struct timeline *t);
/* Takes @now, and adds a sample and the events since the last call. */
void timeline_add(struct timeline *t, struct overview *now, const struct node_status *n,
                  uint64_t now_ms);
/* Writes the members "sample", the newest number, and the "samples" and "events" after the sample
 * @after, oldest first. Times are ages, since the reader's clock may differ. */
void timeline_write(const struct timeline *t, uint64_t after, uint64_t now_ms,
                    struct json_obj *out);

#endif
