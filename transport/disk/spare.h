/* transport/disk/spare.h: spare sets, which keep the history that lower settings have discarded
 * (store/journal/shrink.h), and the file with the settings that the next start compares with.
 * Unlike other sets (aside.h), these are a precaution, since the operator may have meant the change.
 * A spare set goes after a day, and before the peer would run out of room.
 * Functions take the descriptor of the data directory, and fail with -1 and errno. */
#ifndef DUN_TRANSPORT_DISK_SPARE_H
#define DUN_TRANSPORT_DISK_SPARE_H

#include "base/buf.h"
#include "transport/disk/aside.h"

#include <stdbool.h>

enum { SPARE_KEEP_S = 24 * 3600 };

/* Sets the journal's files aside. Unless it @may_copy, it needs hard links.
 * ENOSPC: the disk is short of room. */
int spare_create(int dir, bool may_copy, char name[ASIDE_NAME_SIZE]);
bool spare_is_set(const char *name);

bool spare_lacks_room(int dir);
/* Removes the spare sets that are a day old at @now, and returns their number. */
uint32_t spare_expire(int dir, time_t now);
/* Removes the newest spare set, since an older one has more of the history.
 * Returns false if there is none. */
bool spare_make_room(int dir);

void spare_read_settings(int dir, struct dun_buf *out); /* adds nothing if it fails */
int spare_write_settings(int dir, struct dun_slice bytes);

#endif
