/* base/rate.h: rate limits. dun_rate allows a sustained rate and a burst, and is one timestamp.
 * Source: the generic cell rate algorithm (GCRA), ITU-T I.371.
 * The limit is an argument, not state: it is shared by many clients, and a reload may change it. */
#ifndef DUN_BASE_RATE_H
#define DUN_BASE_RATE_H

#include <stdbool.h>
#include <stdint.h>

struct dun_rate_limit {
    uint64_t interval_us; /* between two events at the sustained rate */
    uint64_t burst_us;    /* how far events may run ahead: n intervals allow n events at once */
};

/* Zero-initialise to start with the whole burst available. */
struct dun_rate {
    uint64_t due_us; /* when the events so far would have ended at exactly the sustained rate */
};

/* Counts an event if it is within @limit, and returns whether it was. A refusal costs nothing.
 * @now_us is monotonic. */
bool dun_rate_take(struct dun_rate *r, struct dun_rate_limit limit, uint64_t now_us);
/* Whether the whole burst is available again, so that @r may be forgotten. */
bool dun_rate_idle(const struct dun_rate *r, uint64_t now_us);

/* For a limit that is promised as "so much in each second" or minute: a sum that starts again with
 * each window. Zero-initialise to start. */
struct dun_rate_window {
    uint32_t window, used;
};

/* Adds @amount if the sum in @window then is at most @max, and returns whether it did. @window
 * numbers the windows; it is the time in seconds, for example. */
bool dun_rate_window_take(struct dun_rate_window *w, uint32_t window, uint64_t amount,
                          uint32_t max);

#endif
