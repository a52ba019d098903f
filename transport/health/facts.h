/* transport/health/facts.h: a /status document, taken apart once for all rules.
 * The slices borrow from the document, and are empty for what is absent or has the wrong type. */
#ifndef DUN_TRANSPORT_HEALTH_FACTS_H
#define DUN_TRANSPORT_HEALTH_FACTS_H

#include "transport/codec/field.h"
#include "transport/health/findings.h"

/* The arguments of "%.*s" for a slice or a buffer. */
#define TEXT(s) (int)(s).len, (s).len == 0 ? "" : (const char *)(s).data

struct peer_facts {
    bool is_voter, is_edge, is_ready, is_stopping;
    bool is_other; /* as finding.of_other */
    /* From the membership. `cause` says why the peer that wrote the document misses this voter. */
    struct dun_slice name, role, state, zone, namespaces, cause, report;
    struct dun_slice ready; /* the report's word replaces that of the gossip */
    /* The members of the report with these names. */
    struct dun_slice code, reason, clients, edge, figures, disk, kafka, mqtt, of_edges;
    struct dun_slice owed, state_refuses;
    struct dun_slice two_clusters, other_cluster, file_differs, file_lacks_voters;
    struct dun_slice skew_ms, skew_peer, history_kept_s, state_percent, certificate_left_s;
    struct dun_slice voters_wanted, edge_required, credentials_differ, reload_refused, drained;
    struct dun_slice renewal_failed, restart_needed, tree, tree_channels, certificate;
    struct dun_slice cpu_short, cpu_waiting_percent;
    struct dun_slice history_short, keeps_less;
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
int64_t facts_number(struct dun_slice value); /* 0 if it is no integer */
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
