/* transport/loop/report/core_absence.h: tells missing voters that still run from those that are gone.
 * Why: to the node, a voter that cannot read its packets looks dead. An operator who believes that,
 * and forces a change of voters, splits the cluster. Only the links see that its packets still come.
 * Anybody can send a packet with another key, so this changes messages, and no decision.
 * Threads: that of the core at the time. */
#ifndef DUN_TRANSPORT_LOOP_REPORT_CORE_ABSENCE_H
#define DUN_TRANSPORT_LOOP_REPORT_CORE_ABSENCE_H

#include "transport/link/link_ops.h"
#include "transport/loop/report/core_traffic.h"

struct absent_voter {
    struct node_missing missing; /* as the node reports it */
    uint64_t since_ms;           /* when it got that cause */
    uint64_t overdue_ms;         /* when its packets should have led to contact; 0: none come */
    bool runs, has_other_key;
};

/* Set @link and @traffic, and zero the rest. */
struct core_absence {
    const struct link_ops *link;
    const struct core_traffic *traffic;
    bool had_contact;
    uint32_t count;
    struct absent_voter at[DUN_VOTERS_MAX];
};

/* Corrects the causes, the code and the reason in @n. */
void core_absence_explain(struct core_absence *a, struct node_status *n, const struct swim *swim);
/* Corrects the advice in the verdict on @asked. */
void core_absence_advise(const struct core_absence *a, const struct change *asked,
                         struct change_verdict *verdict);

#endif
