/* transport/disk/directory.h: a data directory on a real file system, for a journal
 * (store/journal.h). Its calls block. One thread at a time may use it.
 * (1) It is locked while it is open, so no two processes use it.
 * (2) It is never created: where it is missing, its volume may not be mounted.
 * (3) Only the owner can read the files. */
#ifndef DUN_TRANSPORT_DISK_DIRECTORY_H
#define DUN_TRANSPORT_DISK_DIRECTORY_H

#include "store/journal.h"
#include "transport/disk/aside.h"

enum { DIRECTORY_FILES_MAX = 6 }; /* open at a time */

struct directory;

/* @path is borrowed. Errors: DUN_E_CONFIG missing, or no access; DUN_E_IN_USE. @why has the remedy. */
dun_err directory_open(struct directory **out, const char *path, bool writable, char *why,
                       size_t why_size) DUN_MUST_USE;
void directory_close(struct directory *d); /* NULL is fine */

/* journal_open() on its files. Errors: as there; @why has the remedy. */
dun_err directory_read(struct directory *d, const struct journal_config *c, struct journal **out,
                       struct journal_report *report, char *why, size_t why_size) DUN_MUST_USE;

struct directory_outcome {
    char aside[ASIDE_NAME_SIZE]; /* not "": the batch has set the files aside under this name */
    /* After a failure: */
    const char *call; /* static */
    char file[JOURNAL_NAME_SIZE];
    uint64_t offset;
    int error; /* errno */
};

/* Errors: DUN_E_IO; nothing more may be written then. */
dun_err directory_perform(struct directory *d, const struct journal_batch *batch,
                          struct directory_outcome *outcome) DUN_MUST_USE;

struct directory_space {
    uint64_t free_bytes; /* on its file system */
    uint64_t aside_count, aside_bytes;
};
/* Unlike the others, this call may run beside any other. */
struct directory_space directory_space(const struct directory *d);

#endif
