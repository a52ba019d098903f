/* store/old_formats.h: what reading the files and backups of disk formats 1 to 3 needs.
 * Their releases are 0.2.0, 0.3.0 and 0.4.0. No peer writes those formats, but a directory keeps an old
 * snapshot until its group changes, so a cluster of any level may have some. Each later format only adds
 * records and fields (journal/disk-format.md), so a reader needs to know no more than this.
 * cluster/migrate/ gives such a history its cluster id and its format level. */
#ifndef DUN_STORE_OLD_FORMATS_H
#define DUN_STORE_OLD_FORMATS_H

#include <stdint.h>

enum {
    /* Its records have a SipHash checksum, which the headers of files, and backups, still use. */
    OLD_FORMAT_WITH_SIPHASH = 1,
    OLD_FORMAT_WITH_ID = 2, /* the first with XXH3, and with a cluster id */
    OLD_BACKUP_VERSION = 1 /* in the first line of a backup; from format 4 on, that is the format */
};

/* Returns true if an operation has no limit of the state (state_memory.h). Its replay must have the
 * result that it had then: the flags state_full decide, the absent members of a share count, and an
 * ATTACH ends a session whoever sent it. The commands SESSION_DETACH and SESSION_SAVE_SLOT are as old. */
static inline bool old_op_lacks_limit(uint64_t bytes_max)
{
    return bytes_max == 0;
}

/* A snapshot without backlogs has neither LACK records nor those of ghosts. A backlog is then complete only
 * as far as the history is (backlog/copy.h), and a ghost is known by its epoch (sessions/table_stream.c).
 * A backup of format 1 or 2 may have no summary (journal/backup.h). */

#endif
