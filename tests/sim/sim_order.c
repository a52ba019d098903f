/* tests/sim/sim_order.c: the publishes of one connection to one channel keep their order.
 * A connection has one peer, which submits its publishes as they come. So it is enough that, of two
 * attempts that one life of a peer took, the later one never has the lower position. That includes
 * attempts whose outcome was unknown. */
#include "sim.h"

void sim_order_check(struct sim *s, const struct sim_positions *pos, uint64_t seq)
{
    const struct sim_attempt *a = &s->attempts[pos->attempts[seq] - 1];
    /* The nearest on each side: those beyond were compared with them. */
    for (int step = -1; step <= 1; step += 2) {
        for (int64_t at = (int64_t)seq + step; at >= 1 && at <= (int64_t)pos->seq_max; at += step) {
            if (pos->attempts[at] == 0) continue;
            const struct sim_attempt *b = &s->attempts[pos->attempts[at] - 1];
            if (b->peer != a->peer || b->life != a->life) continue;
            if (step < 0 ? b->turn > a->turn : b->turn < a->turn)
                sim_fail(s, "attempts %u and %u through %s have changed places: seq %" PRIu64,
                         pos->attempts[at] - 1, pos->attempts[seq] - 1, s->peers[a->peer].name,
                         seq);
            break;
        }
    }
}
