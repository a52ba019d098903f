/* cluster/pauses.h: the times in which this peer did not run.
 * Why: a peer that was suspended or got no processor has read nothing meanwhile. Its timeouts must
 * not count that time against the others, who would be blamed for a silence that was its own.
 * (1) Only the last PAUSES_MAX pauses are known. Time before them counts in full, so every timeout
 *     ends, however little the peer runs. */
#ifndef DUN_CLUSTER_PAUSES_H
#define DUN_CLUSTER_PAUSES_H

#include <stdint.h>

enum { PAUSES_MAX = 64 };

/* Zero-initialise to start. */
struct pauses {
    struct {
        uint64_t from_ms, to_ms;
    } at[PAUSES_MAX]; /* a ring */
    uint64_t count;
};

/* @from_ms is not before the end of the last one. */
void pauses_add(struct pauses *p, uint64_t from_ms, uint64_t to_ms);
/* The time from @since_ms to @now_ms in which we ran. No pause ends after @now_ms. */
uint64_t pauses_ran_ms(const struct pauses *p, uint64_t since_ms, uint64_t now_ms);
/* The length of the longest pause that ended between @from_ms and @to_ms; 0 if none did. */
uint64_t pauses_longest_ms(const struct pauses *p, uint64_t from_ms, uint64_t to_ms);

#endif
