/* transport/disk/aside.h: the files that a peer has set aside (store/journal/journal.h).
 * Each set is a folder "aside-TIME-REASON" in the data directory, and is a data directory itself.
 * Its files are second links, so setting aside takes no space, and a crash finds the peer's own files
 * still in place. On a file system without hard links they are copies.
 * Functions take the descriptor of the data directory, and fail with -1 and errno. */
#ifndef DUN_TRANSPORT_DISK_ASIDE_H
#define DUN_TRANSPORT_DISK_ASIDE_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

/* This folder holds only links to files that are still in place, or copies of them. */
#define ASIDE_UNFINISHED "aside.tmp"

enum { ASIDE_NAME_SIZE = 64 };

struct aside {
    char name[ASIDE_NAME_SIZE];
    uint64_t bytes;
    int error; /* errno if it cannot be read; then its size is not known */
};

/* Sets the journal's files aside, and syncs that. @reason: one short word. */
int aside_create(int dir, const char *reason, char name[ASIDE_NAME_SIZE]);
/* These are its two steps. The first fills ASIDE_UNFINISHED, and the second makes a set of @folder. */
int aside_collect(int dir, bool may_copy);
int aside_finish(int dir, const char *folder, const char *reason, char name[ASIDE_NAME_SIZE]);
void aside_name(time_t at, const char *reason, char name[ASIDE_NAME_SIZE]);
/* Calls @each for every set, oldest first. */
int aside_list(int dir, void (*each)(void *arg, const struct aside *set), void *arg);
/* ENOENT: @name is no set. ENOTEMPTY: it also holds files that are not ours, and these stay. */
int aside_remove(int dir, const char *name);

#endif
