/* cmd/dunlin/store/earlier_backup.h: decides what becomes of a backup that a new one is about to replace.
 * Why: a scheduled backup also runs in the night after the history was lost, and must not destroy the
 * file that the restore needs. */
#ifndef DUN_CMD_DUNLIN_STORE_EARLIER_BACKUP_H
#define DUN_CMD_DUNLIN_STORE_EARLIER_BACKUP_H

#include "store/journal/backup.h"

#include <sys/types.h>

struct new_backup {
    const char *dir; /* of which it was taken */
    struct backup_summary summary;
    off_t bytes;
    bool force;
};

/* Gives @file a second name if it may still be needed, and says so. Returns an exit status, which is
 * EXIT_FINE if @next may replace @file now. */
int earlier_backup_spare(const char *file, const struct new_backup *next);

#endif
