/* transport/loop/disk_watchdog.h: watches the disk while the peer starts or stops.
 * Why: the core then waits for the disk, and cannot notice that it hangs. A disk that is only slow may
 * take its time: each file operation that begins counts as progress. */
#ifndef DUN_TRANSPORT_LOOP_DISK_WATCHDOG_H
#define DUN_TRANSPORT_LOOP_DISK_WATCHDOG_H

#include "transport/disk/directory.h"
#include "transport/loop/loop.h"

struct disk_watchdog;

enum disk_watchdog_phase {
    DISK_WATCHDOG_START, /* logs a hang; another start would only hang again */
    DISK_WATCHDOG_STOP   /* ends the process, which would otherwise ignore SIGTERM */
};

/* Both pointers are borrowed until disk_watchdog_stop(). At a stop, the result is NULL if no
 * thread can start. */
struct disk_watchdog *disk_watchdog_start(const struct directory *directory,
                                          const struct loop_config *config,
                                          enum disk_watchdog_phase phase);
void disk_watchdog_stop(struct disk_watchdog *w); /* NULL is fine */

#endif
