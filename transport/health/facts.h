/* transport/health/facts.h: a /status document, taken apart once for all rules.
 * The slices borrow from the document, and are empty for what is absent or has the wrong type. */
#ifndef DUN_TRANSPORT_HEALTH_FACTS_H
#define DUN_TRANSPORT_HEALTH_FACTS_H

#include "transport/health/findings.h"
#include "transport/health/report.h"

/* The arguments of "%.*s" for a slice or a buffer. */
#define TEXT(s) (int)(s).len, (s).len == 0 ? "" : (const char *)(s).data

struct peer_facts {
    bool is_voter, is_edge, is_ready, is_stopping;
    bool is_other; /* as finding.of_other */
    /* From the membership. `missing` says why the peer that wrote the document misses this voter. */
    struct dun_slice json, name, role, state, zone, namespaces, missing;
    struct dun_slice old_release; /* its version, if too old for the cluster's format level */
    struct optional_bool ready;   /* for these two, the report's word replaces that of the gossip */
    bool drained;
    struct peer_report report;
};

struct facts {
    struct peer_facts *peers; /* the voters, then the live peers that do not vote */
    uint32_t count, voter_count;
    const struct peer_facts *self; /* wrote the document; NULL: it is not listed */
    struct dun_slice cluster;
    struct dun_slice loading; /* the peer's code, while it reads its data directory */
    struct dun_buf names;     /* the voters, as "n1,n2,n3" */
    /* At an edge, the member "of_edges" of its voter's report. */
    struct dun_slice from_voter;
};

void facts_init(struct facts *f, struct dun_slice status);
void facts_deinit(struct facts *f);
/* Returns NULL if no voter has this name. */
const struct peer_facts *facts_voter(const struct facts *f, struct dun_slice name);
/* Appends the strings of the array @name in @object, with commas between them. */
void facts_join(struct dun_slice object, const char *name, struct dun_buf *out);
/* Adds a finding with this reason about @peer, or about the cluster if that is NULL. Returns as
 * findings_add(). */
struct finding *facts_note(struct findings *all, enum finding_code code,
                           const struct peer_facts *peer, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
/* The number in `voters` of all voters that report; 0 if they have none, or differ. */
int64_t facts_voters_wanted(const struct facts *f);

#endif
