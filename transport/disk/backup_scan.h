/* transport/disk/backup_scan.h: reads a backup (store/journal/backup.h) from a file or a pipe, and verifies it.
 * A restore and a check share this, so a check accepts exactly what a restore does. */
#ifndef DUN_TRANSPORT_DISK_BACKUP_SCAN_H
#define DUN_TRANSPORT_DISK_BACKUP_SCAN_H

#include "store/journal/backup.h"

/* Fails with -1 and errno. The item is intact, but what follows it may not be. */
typedef int (*backup_scan_fn)(void *arg, struct backup_item item);

/* Reads @in to its end, and calls @visit with each item.
 * Errors: DUN_E_MALFORMED, and *@why (static) says how; DUN_E_IO @in cannot be read, and
 * DUN_E_CLOSED a visit has failed, both with errno. */
dun_err backup_scan(int in, backup_scan_fn visit, void *arg, const char **why) DUN_MUST_USE;

#endif
