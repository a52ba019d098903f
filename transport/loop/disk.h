/* transport/loop/disk.h: the data directory of a running peer, and a thread for each lane of its
 * journal, so that the core never waits for the disk.
 * (1) A failed write or sync ends the process at once: nothing that depends on it may be reported.
 * (2) On a full disk the peer first writes all that it holds, into the directory's reserve.
 * (3) Files that are deleted under the peer are written again.
 * (4) A stop ends the process if the disk hangs.
 * Threads: whoever is the core. */
#ifndef DUN_TRANSPORT_LOOP_DISK_H
#define DUN_TRANSPORT_LOOP_DISK_H

#include "store/journal/journal.h"
#include "transport/loop/loop.h"
#include "transport/status/status.h"

enum { EXIT_DISK = 74 /* EX_IOERR */ };

struct disk;

/* Locks the data directory and sets @l->disk. After each batch, and when it has other news, a
 * thread sends CORE_SYNCED with its lane. Until disk_start() returns, @l->loading_ms follows each read and write.
 * Errors: as directory_open(). */
dun_err disk_create(struct loop *l, char *why, size_t why_size) DUN_MUST_USE;
void disk_destroy(struct disk *d); /* before the store; NULL is fine */

/* Reads the files into @nc->store, and sets @nc->journal and @nc->id for a new node. @discard: it
 * starts without them. Errors: DUN_E_CONFIG. */
dun_err disk_load(struct disk *d, struct node_config *nc, bool discard, char *why,
                  size_t why_size) DUN_MUST_USE;
/* Waits for the batches in flight, and drops the journal. Call it before the store is reset. */
void disk_unload(struct disk *d);
/* Blocks; after node_create() and before its first step.
 * Errors: DUN_E_CONFIG the files are damaged, and the peer has nobody to copy from. */
dun_err disk_start(struct disk *d, const struct node *node, char *why,
                   size_t why_size) DUN_MUST_USE;
/* Blocks; after the node's last step. */
void disk_stop(struct disk *d, struct node *node);

/* Call it just before the store gets the namespaces @list. */
void disk_before_reload(struct disk *d, const struct store_namespace *list, uint32_t count);

void disk_write(struct disk *d, const struct journal_batch *batch); /* from node_out */
/* Call it for each CORE_SYNCED; it may end the process. true once for each batch of @lane. */
bool disk_attend(struct disk *d, enum journal_lane lane, struct node *node);
/* Also logs what has changed. A disk that hangs ends the process, if @n says that it lags. */
void disk_status(struct disk *d, const struct node_status *n, struct hub_disk *out);

#endif
