/* transport/disk/directory_internal.h: the state of a data directory, shared by these files only.
 *   directory.c        the lock, the open files and the names that should exist
 *   directory_read.c   reading the files at a start, and checking them before one
 *   directory_write.c  performing batches, the reserve, and noticing files that disappear */
#ifndef DUN_TRANSPORT_DISK_DIRECTORY_INTERNAL_H
#define DUN_TRANSPORT_DISK_DIRECTORY_INTERNAL_H

#include "transport/disk/block_write.h"
#include "transport/disk/directory.h"
#include "transport/disk/lock_file.h"

#include <pthread.h>

struct open_file {
    char name[JOURNAL_NAME_SIZE]; /* "": the slot is free */
    int fd;
    uint64_t used; /* open_files.uses at the time */
    struct block_writer writer;
};

struct open_files {
    struct open_file at[DIRECTORY_FILES_MAX];
    uint64_t uses;
};

struct directory {
    const char *path;
    int fd, mode;
    struct open_files files[JOURNAL_LANES]; /* reading uses the log's */
    int read_error;                         /* errno */
    _Atomic uint64_t *progress_ms;
    _Atomic uint64_t operations;
    _Atomic uint64_t free_bytes, free_until_ms; /* the last reading, and how long it may be used */
    _Atomic bool may_be_new; /* it has got a new head, and its own name may not be synced yet */
    _Atomic bool gave_up_spare;
    pthread_mutex_t spare_lock;       /* a lane that needs room waits until the other has made it */
    pthread_mutex_t lock;             /* for the rest, while the lanes work */
    char (*names)[JOURNAL_NAME_SIZE]; /* of the journal's files that should be there */
    uint32_t name_count;
    struct directory_news news;
    struct lock_file lock_file;
    bool reserve_is_gone; /* it was given up, and not made again */
};

/* Without the lock. NULL: @why says why. */
struct directory *directory_open_unlocked(const char *path, bool writable, char *why,
                                          size_t why_size);
void directory_note_progress(struct directory *d);
uint64_t directory_free_bytes(const struct directory *d);

/* Other files than the journal's, and temporary ones, are left out. */
void directory_expect_name(struct directory *d, const char *name);
void directory_forget_name(struct directory *d, const char *name);

/* A descriptor of the file, or -1. A journal writes to four files at a time at most, so none is
 * closed between a write and the sync that would report its failure. */
int directory_open_file(struct directory *d, enum journal_lane lane, const char *name, int flags);
/* The same, but it returns the file's slot, or NULL. */
struct open_file *directory_open_slot(struct directory *d, enum journal_lane lane, const char *name,
                                      int flags);
/* Closes those of @lane whose names begin with @prefix. */
void directory_close_files(struct directory *d, enum journal_lane lane, const char *prefix);

#endif
