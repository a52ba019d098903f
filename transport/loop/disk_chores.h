/* transport/loop/disk_chores.h: looks after a running peer's spare sets (transport/disk/spare.h).
 * The core says what is due, and a thread that no publish waits for does it.
 * (1) New settings are recorded only after the files were set aside, so a crash in between leaves that
 *     to the next start. */
#ifndef DUN_TRANSPORT_LOOP_DISK_CHORES_H
#define DUN_TRANSPORT_LOOP_DISK_CHORES_H

#include "transport/disk/directory.h"
#include "transport/loop/loop.h"

/* Removes the spare sets that are due, and records @settings unless they are empty. Blocks. */
void disk_chores_do(struct dun_slice settings, struct directory *d, const struct loop_config *c);
void disk_chores_log_loss(const struct shrink_loss *loss, const struct loop_config *c);
/* Logs what a batch has done about a spare set, if anything. */
void disk_chores_log_set(const struct directory_outcome *outcome, const struct loop_config *c);

#endif
