/* cmd/dunlin/cluster_notes.h: what a peer's /status says about the voters as a whole, for
 * `status`, `doctor` and `voters list`. */
#ifndef DUN_CMD_DUNLIN_CLUSTER_NOTES_H
#define DUN_CMD_DUNLIN_CLUSTER_NOTES_H

#include "cmd/dunlin/doctor.h"

#define CLUSTER_VERSION_REMEDY                                                                  \
    "restart no further peer; put the old package back, and upgrade one release at a time, as " \
    "docs/upgrading.md says"

struct cluster_note {
    enum doctor_result level;
    const char *check, *text;
    const char *remedy; /* NULL: none is needed */
};

typedef void (*cluster_note_cb)(void *ctx, const struct cluster_note *note);

/* Does the cluster serve, and still wait for `dunlin cluster upgrade`? */
bool cluster_is_unupgraded(struct dun_slice status);
/* Makes none for the @status of an older peer. */
void cluster_notes(struct dun_slice status, cluster_note_cb cb, void *ctx);
/* Prints them, one a line. */
void cluster_notes_print(struct dun_slice status);
/* Appends a JSON array of names as "n1,n2,n3", with a NUL. */
void cluster_names_text(struct dun_slice array, struct dun_buf *out);

#endif
