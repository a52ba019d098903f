/* cmd/dunlin/cluster_notes.h: the verdict on a cluster as lines, for `status`, `doctor` and `top`. */
#ifndef DUN_CMD_DUNLIN_CLUSTER_NOTES_H
#define DUN_CMD_DUNLIN_CLUSTER_NOTES_H

#include "transport/health/findings.h"

/* A finding, or with LEVEL_OK a fact, whose code and remedy are "". */
struct cluster_note {
    enum finding_level level;
    const char *code, *check, *text, *remedy;
    struct dun_slice finding; /* its JSON object; empty for a fact */
};

typedef void (*cluster_note_cb)(void *ctx, const struct cluster_note *note);

/* @health is that member of a /status. */
void cluster_notes(struct dun_slice health, cluster_note_cb cb, void *ctx);
/* Returns "ready", "draining", "drained" or "stopping", or NULL if the peer is unready otherwise. */
const char *report_state(struct dun_slice report);
/* Returns LEVEL_COUNT if no level has this name. */
enum finding_level cluster_level_named(struct dun_slice name);

#endif
