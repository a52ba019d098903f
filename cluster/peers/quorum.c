/* cluster/peers/quorum.c: see the header. */
#include "cluster/peers/quorum.h"

#include "cluster/rules.h"

struct quorum quorum_survey(const struct peers *peers)
{
    struct swim_seed_reach reach = swim_seed_reach(peers->swim);
    struct quorum q = {.silent = reach.silent, .first = reach.first};
    /* An edge that remembers a cluster is no candidate. It still counts as long as a silent address
     * may have that cluster. */
    uint32_t abstaining = 0;
    for (uint32_t i = 0; i < swim_count(peers->swim); i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        struct meta meta;
        if (m.state != SWIM_ALIVE || !meta_read(m.meta, &meta)) continue;
        q.seen += meta.state.candidate;
        abstaining += !meta.state.candidate && meta.state.voters_wanted != 0;
        q.any_ready |= meta.state.ready;
        q.any_initiates |= meta.state.initiates;
    }
    q.possible = q.seen + (reach.silent != 0 ? reach.silent + abstaining : 0);
    if (q.possible > reach.all) q.possible = reach.all;
    return q;
}

uint32_t quorum_size(const struct peers *peers, const struct quorum *q, bool wins_tie)
{
    const struct node_config *c = &peers->local->config;
    uint32_t size = c->bootstrap_expect;
    if (RULE_IF(FOUNDING_NEEDS_MOST, size == 0)) size = quorum_majority(q, wins_tie);
    return size > c->voters_wanted ? size : c->voters_wanted;
}
