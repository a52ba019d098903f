/* transport/loop/report/sampler.h: finds the busiest channels, but only while an operator looks at them.
 * At other times a batch of messages costs one atomic load. Any thread. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_SAMPLER_H
#define DUN_TRANSPORT_LOOP_REPORT_SAMPLER_H

#include "cluster/node.h"
#include "transport/status/busiest.h"

#include <pthread.h>
#include <stdatomic.h>

struct sampler {
    atomic_bool wanted;
    pthread_mutex_t lock;    /* guards all below */
    struct busiest *busiest; /* NULL: nobody looks */
    uint64_t asked_ms;
};

void sampler_init(struct sampler *s); /* zeroed before */
void sampler_deinit(struct sampler *s);
void sampler_add_commits(struct sampler *s, const struct node_commit *commits, uint32_t count);
void sampler_add_messages(struct sampler *s, struct store_msg *const *msgs, uint32_t count);
/* The first call begins the counting, and lists nothing. */
void sampler_list(struct sampler *s, uint64_t now_ms, uint64_t seed, struct busiest_list *out);
/* Ends the counting if nobody has asked for some seconds. */
void sampler_tick(struct sampler *s, uint64_t now_ms);

#endif
