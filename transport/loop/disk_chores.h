/* transport/loop/disk_chores.h: looks after a running peer's spare sets (transport/disk/spare.h).
 * The core says what is due, and a thread that no publish waits for does it.
 * (1) New settings are recorded only after the files were set aside, so a crash in between leaves that
 *     to the next start. */
#ifndef DUN_TRANSPORT_LOOP_DISK_CHORES_H
#define DUN_TRANSPORT_LOOP_DISK_CHORES_H

#include "transport/disk/directory.h"
#include "transport/loop/loop.h"

struct disk_chores {
    struct dun_buf settings; /* to be recorded, unless it is empty */
    enum { UNSURE_WAITS, UNSURE_IS_NEEDED, UNSURE_MAY_EXPIRE } unsure;
};

/* Also removes the spare sets that are due. Blocks, and leaves @chores empty. */
void disk_chores_do(struct disk_chores *chores, struct directory *d, const struct loop_config *c);
void disk_chores_log_loss(const struct shrink_loss *loss, const struct loop_config *c);
/* Logs that the unsure set was made because of @loss. */
void disk_chores_log_unsure(const struct shrink_loss *loss, const struct loop_config *c);
/* Logs what a batch has done about a spare set, if anything. */
void disk_chores_log_set(const struct directory_outcome *outcome, const struct loop_config *c);

#endif
