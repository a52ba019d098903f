/* transport/health/findings.h: what can be wrong with a cluster, and a bounded list of such findings.
 * All texts are kept as they stand between the quotes of a JSON string, so what a peer reports is
 * copied without decoding. */
#ifndef DUN_TRANSPORT_HEALTH_FINDINGS_H
#define DUN_TRANSPORT_HEALTH_FINDINGS_H

#include "base/limits.h"
#include "transport/codec/json_obj.h"

/* The numbers are the values of the metric dunlin_health. */
enum finding_level { LEVEL_OK, LEVEL_NOTICE, LEVEL_WARNING, LEVEL_DOWN, LEVEL_COUNT };

/* The most urgent comes first, and a cause before its effects. */
enum finding_code {
    FINDING_TWO_CLUSTERS,
    FINDING_NOT_JOINED,
    FINDING_NO_MAJORITY,
    FINDING_NO_EDGES,
    FINDING_ALL_DRAINED,
    FINDING_CERTIFICATE_EXPIRED,
    FINDING_VOTER_MISSING,
    FINDING_CHANGE_STUCK,
    FINDING_EDGES_DEAD,
    FINDING_RELOAD_REFUSED,
    FINDING_RENEWAL_FAILED,
    FINDING_SECRETS_DIFFER,
    FINDING_NOT_READY,
    FINDING_EDGE_NOT_READY,
    FINDING_OTHER_CLUSTER,
    FINDING_KAFKA_FAILING,
    FINDING_FILES_SET_ASIDE,
    FINDING_DISK_LOW,
    FINDING_DISK_SLOW,
    FINDING_CPU_SHORT,
    FINDING_OWED_LOST,
    FINDING_ROUTE_STALLED,
    FINDING_ROUTE_LOSS,
    FINDING_VALUES_FULL,
    FINDING_TREE_FULL,
    FINDING_KEEPS_LESS,
    FINDING_HISTORY_SET_ASIDE,
    FINDING_HISTORY_SHORT,
    FINDING_EDGE_BEHIND,
    FINDING_EDGE_CHANNELS_FULL,
    FINDING_CERTIFICATE_EXPIRING,
    FINDING_CHANGING,
    FINDING_STORAGE_DIFFERS,
    FINDING_NAMESPACES_DIFFER,
    FINDING_ROUTES_DIFFER,
    FINDING_KEY_ROTATION,
    FINDING_CLOCK_SKEW,
    FINDING_ZONE_MAJORITY,
    FINDING_FILE_DIFFERS,
    FINDING_FILE_LACKS_VOTERS,
    FINDING_FEW_VOTERS,
    FINDING_DRAINED,
    FINDING_RESTART_NEEDED,
    FINDING_PRIMARIES_DIFFER,
    FINDING_OWED_EXPIRED,
    FINDING_CODES
};

struct finding_kind {
    const char *code; /* scripts and alerts rely on it */
    enum finding_level level;
    const char *check; /* the check of `dunlin doctor` that shows it */
    /* The summary of the cluster's health if this is its worst finding. If it is NULL, the summary
     * says how many voters the cluster can lose. */
    const char *headline;
    const char *remedy; /* unless the finding has its own */
};

extern const struct finding_kind finding_kinds[FINDING_CODES];
extern const char *const finding_levels[LEVEL_COUNT];

enum {
    FINDINGS_OTHERS_MAX =
        3, /* peers that are named for one code, besides the voters and this one */
    FINDINGS_PER_CODE_MAX = DUN_VOTERS_MAX + 1 + FINDINGS_OTHERS_MAX
};

struct finding {
    char peer[DUN_NAME_MAX + 1]; /* "": it is about the whole cluster */
    bool of_other;               /* that peer is neither a voter nor the one that judges */
    struct dun_buf reason, remedy;
    struct dun_buf missed_by; /* for a missing voter: JSON members, such as "n1":"dead" */
};

struct finding_list {
    struct finding *at;
    uint32_t count, other_count;
    uint32_t more; /* further peers with this code, which are only counted */
};

/* Zero-initialise to start. */
struct findings {
    struct finding_list of[FINDING_CODES];
};

void findings_deinit(struct findings *all);
/* Returns a finding for the caller to describe, or NULL if it was only counted. */
struct finding *findings_add(struct findings *all, enum finding_code code, struct dun_slice peer,
                             bool of_other);
/* Returns FINDING_CODES if there is no finding. */
enum finding_code findings_worst(const struct findings *all);
/* Writes the members "reason" and "remedy", from the first finding of each code. */
void findings_write_summary(const struct findings *all, struct json_obj *out);
/* Writes the member "findings", the most urgent first. */
void findings_write(const struct findings *all, struct json_obj *out);

/* An edge gets no reports of other edges, so its voter passes on what it has found in them.
 * This writes the member "findings": a finding for each code, with its texts while they fit into
 * @text_bytes_max. */
void findings_export(const struct findings *all, size_t text_bytes_max, struct json_obj *out);
/* Adds what findings_export() wrote into @object to the findings that the edge @self has about
 * itself. */
void findings_import(struct findings *all, struct dun_slice object, struct dun_slice self);

#endif
