/* store/journal/backup.h: the files of a data directory as one stream. store/journal/disk-format.md is the reference.
 * Why not an archive: unpacked by hand, its files would vote under the id of the peer that wrote them.
 * (1) A stream that is cut, damaged or reordered never reaches BACKUP_DONE.
 * (2) It can name only files of a journal. */
#ifndef DUN_STORE_JOURNAL_BACKUP_H
#define DUN_STORE_JOURNAL_BACKUP_H

#include "store/journal/journal_format.h"

enum { BACKUP_CHUNK_BYTES = 256 << 10 };

enum backup_item_type { BACKUP_START, BACKUP_FILE, BACKUP_BYTES, BACKUP_SUMMARY, BACKUP_DONE };

struct backup_summary {
    uint64_t wall_ms; /* when the backup was taken; 0: it has no summary */
    struct dun_id cluster;
    uint64_t messages, groups; /* as in struct journal_report */
};

/* A stream is START, then for each file FILE and its BYTES, then DONE. A SUMMARY follows
 * the head, except in some old backups. */
struct backup_item {
    enum backup_item_type type;
    struct dun_slice bytes; /* FILE: its name; BYTES: up to BACKUP_CHUNK_BYTES. Borrowed */
    struct backup_summary summary;
};

/* Zero-initialise, to write or to read one stream. */
struct backup_stream {
    uint64_t chain;
    /* Only a reader sets the rest. */
    bool started, in_file, in_head;
    uint64_t file_bytes;
};

void backup_write(struct backup_stream *s, struct backup_item item, struct dun_buf *out);
/* Reads the item at the start of @bytes, which takes *@used of them.
 * Errors: DUN_E_MORE; DUN_E_UNKNOWN it is no backup; DUN_E_VERSION one of a later release;
 * DUN_E_MALFORMED. */
dun_err backup_read(struct backup_stream *s, struct dun_slice bytes, struct backup_item *out,
                    size_t *used) DUN_MUST_USE;

#endif
