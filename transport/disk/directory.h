/* transport/disk/directory.h: a data directory on a real file system, for a journal
 * (store/journal/journal.h). Its calls block. Each lane of the journal may have a thread, which performs its
 * batches and asks for news. For all else, one thread at a time may use it.
 * (1) It is locked while it is open, so no two processes use it, on NFS too (lock_file.h).
 * (2) It is not created at a start: where it is missing, its volume may not be mounted.
 * (3) Only the owner can read the files.
 * (4) The file "reserve" holds room back. On a full disk it is given up, so that the peer can write
 *     what it has and stop, and the next start can compact. */
#ifndef DUN_TRANSPORT_DISK_DIRECTORY_H
#define DUN_TRANSPORT_DISK_DIRECTORY_H

#include "store/journal/journal.h"
#include "transport/disk/aside.h"

enum { DIRECTORY_FILES_MAX = 6 }; /* open at a time, for each lane */

struct directory;

/* @path is borrowed. Errors: DUN_E_CONFIG missing, or no access; DUN_E_IN_USE. @why has the remedy.
 * On DUN_OK, @why is empty, or a warning that a writer's lock holds only on this host. */
dun_err directory_open(struct directory **out, const char *path, bool writable, char *why,
                       size_t why_size) DUN_MUST_USE;
void directory_close(struct directory *d); /* NULL is fine */

/* Finds what would keep a peer from starting with @path, short of damage. A peer may be using it.
 * Writes a line to @notes for each thing that deserves a warning.
 * Errors: as directory_open() and directory_read(). */
dun_err directory_check(const char *path, const struct journal_config *c, uint64_t max_memory,
                        struct dun_buf *notes, char *why, size_t why_size) DUN_MUST_USE;
/* false: the disk has less room than a store of @max_memory may need; @why says both. */
bool directory_is_large_enough(struct directory *d, uint64_t max_memory, char *why,
                               size_t why_size);

/* From now on, *@at_ms is the time of the last file operation. NULL ends that. */
void directory_report_progress(struct directory *d, _Atomic uint64_t *at_ms);

uint64_t directory_operations(const struct directory *d); /* that have begun so far; any thread */

int directory_descriptor(const struct directory *d); /* borrowed */
/* Removes the mark of a restore. Call it after the first batch of a start. Errors: DUN_E_IO. */
dun_err directory_end_restore(struct directory *d) DUN_MUST_USE;

/* journal_open() on its files, as restored ones if a restore has marked them.
 * Errors: as there; DUN_E_CONFIG a restore was interrupted. @why has the remedy. */
dun_err directory_read(struct directory *d, const struct journal_config *c, struct journal **out,
                       struct journal_report *report, char *why, size_t why_size) DUN_MUST_USE;

struct directory_outcome {
    char aside[ASIDE_NAME_SIZE]; /* not "": the batch has set the files aside under this name */
    char spare[ASIDE_NAME_SIZE]; /* the same for a spare set (spare.h) */
    int spare_error;             /* not 0: the errno for which one was not made, or was given up */
    /* After a failure: */
    const char *call; /* static */
    char file[JOURNAL_NAME_SIZE];
    uint64_t offset;
    int error; /* errno */
};

/* Errors: DUN_E_IO; nothing more may be written then. */
dun_err directory_perform(struct directory *d, const struct journal_batch *batch,
                          struct directory_outcome *outcome) DUN_MUST_USE;

/* As spare_make_room(), for any thread. Notes in @outcome if a listed set has gone. */
bool directory_give_up_spare(struct directory *d, struct directory_outcome *outcome);
/* Creates the reserve if it is missing. false: there is no room for it. */
bool directory_make_reserve(struct directory *d);

/* What has happened to the directory since the last call. */
struct directory_news {
    bool lost;  /* files have disappeared, and operations on them were skipped */
    bool full;  /* the reserve was given up */
    bool moved; /* its path leads elsewhere now, or another process has taken it over */
    uint64_t free_bytes;
};
/* @look: also looks for each file, and for the directory. If that was deleted, it is made again. */
struct directory_news directory_news(struct directory *d, bool look);

struct directory_aside {
    uint64_t count, spare_count; /* the first leaves out the spare sets */
    uint64_t bytes;              /* of both kinds */
    char oldest_spare[ASIDE_NAME_SIZE];
};
struct directory_aside directory_aside(const struct directory *d);

#endif
