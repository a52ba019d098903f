/* transport/disk/spare.h: spare sets, which keep the history that lower settings have discarded
 * (store/journal/shrink.h), and the file with the settings that the next start compares with.
 * Unlike other sets (aside.h), these are a precaution, since the operator may have meant the change.
 * (1) A spare set goes after a day, and before the peer would run out of room.
 * (2) The unsure set is made when the earlier settings are not known. Usually nothing was discarded, so
 *     it is not listed or reported, also not by an older release.
 * Functions take the descriptor of the data directory, and fail with -1 and errno. */
#ifndef DUN_TRANSPORT_DISK_SPARE_H
#define DUN_TRANSPORT_DISK_SPARE_H

#include "base/buf.h"
#include "transport/disk/aside.h"

#include <stdbool.h>

#define SPARE_UNSURE "aside.unsure"

enum { SPARE_KEEP_S = 24 * 3600 };

/* Sets the journal's files aside. Without @name, the set is unsure. Unless it @may_copy, it needs
 * hard links. ENOSPC: the disk is short of room. */
int spare_create(int dir, bool may_copy, char *name);
bool spare_is_set(const char *name);
bool spare_has_unsure(int dir);
int spare_confirm_unsure(int dir, char name[ASIDE_NAME_SIZE]);
/* Removes it if it is a day old at @now, or if fewer than @room_bytes are free. Returns whether it did. */
bool spare_expire_unsure(int dir, time_t now, uint64_t room_bytes);

bool spare_lacks_room(int dir);
/* Removes the spare sets that are a day old at @now, and returns their number. */
uint32_t spare_expire(int dir, time_t now);
/* Removes the unsure set, or else the newest spare one, since an older one has more of the history.
 * Returns false if there is neither. */
bool spare_make_room(int dir);

void spare_read_settings(int dir, struct dun_buf *out); /* adds nothing if it fails */
int spare_write_settings(int dir, struct dun_slice bytes);

#endif
