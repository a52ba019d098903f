/* docs/model/v5/vsr.pml: one replication group for the model checker Spin.
 * Why: the rules of cluster/vsr/ and cluster/node_peer.c (boots) differ from the published
 * protocol (vsr.h lists how); here every schedule within a bound is tried.
 * The rules and properties are in rules.h, the state in world.h, both in C. README.md beside this
 * file has the argument, what is left out, and why each abstraction loses no behaviour.
 *
 * Bounds (-D): VOTERS, VIEWS, OPS operations, CRASHES restarts, FORGETS declarations that a voter is
 * gone. LOST begins after the loss of a majority.
 * Rules taken away (-D): see README.md. WITNESS claims that nothing gets through all of the faults;
 * it must fail, too. */

c_decl {
    /* Of the checker that Spin writes. */
    extern long depth;
    extern int readtrail;
    extern void (*uerror)(char *);
\#include "tell.h"
\#define possible steps(&now.group, depth)->count
}

c_state "struct parts group" "Global"

c_code {
    static void take_step(uint32_t k)
    {
        const struct step *s = &steps(&now.group, depth)->step[k];
        if (readtrail)
            tell(&now.group, s);
        else if (s->wrong != NULL)
            uerror((char *)s->wrong);
        now.group = s->to;
    }
}

#define STEP(k) :: d_step { c_expr { possible > k } -> c_code { take_step(k); } }
#define STEPS_4(k) STEP(k) STEP(k + 1) STEP(k + 2) STEP(k + 3)
#define STEPS_16(k) STEPS_4(k) STEPS_4(k + 4) STEPS_4(k + 8) STEPS_4(k + 12)

active proctype group()
{
    c_code { begin(&now.group); };
    do
    STEPS_16(0)
    STEPS_16(16)
#if VOTERS > 3
    STEPS_16(32)
    STEPS_16(48)
    STEPS_16(64)
    STEPS_16(80)
#endif
    od
}
