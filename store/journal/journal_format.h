/* store/journal/journal_format.h: the bytes of a data directory. store/journal/disk-format.md is the reference.
 * The format is a promise: a change needs a new JOURNAL_FORMAT, a reader for each earlier one, and
 * sample files in tests/samples. That includes operations (op.h) and streams (stream.h). */
#ifndef DUN_STORE_JOURNAL_JOURNAL_FORMAT_H
#define DUN_STORE_JOURNAL_JOURNAL_FORMAT_H

#include "base/err.h"
#include "base/id.h"
#include "base/limits.h"
#include "base/mp.h"
#include "store/old_formats.h"

enum {
    JOURNAL_FORMAT = 4, /* the newest */
    JOURNAL_HEADER_SIZE = 64,
    JOURNAL_LENGTH_SIZE = 4,   /* before a record's body */
    JOURNAL_CHECKSUM_SIZE = 8, /* after it */
    JOURNAL_RECORD_MAX = 4 << 20,
    JOURNAL_STATE_MAX = 16 << 10,
    JOURNAL_SLOT_SIZE = 4096, /* of the head file; a torn write spoils only one block */
    JOURNAL_NAME_SIZE = 48,
};

enum journal_kind { JOURNAL_HEAD = 1, JOURNAL_SEGMENT, JOURNAL_SNAPSHOT };

struct journal_file {
    enum journal_kind kind;
    uint32_t group;  /* of a snapshot */
    uint64_t number; /* of a segment or snapshot, from 1 */
    bool temporary;
};

void journal_file_name(struct journal_file file, char out[JOURNAL_NAME_SIZE]);
bool journal_file_parse(const char *name, struct journal_file *out); /* false: not one of ours */

/* The start of every file, and of each slot of the head. Its layout is the same in all formats. */
struct journal_header {
    uint32_t format;
    enum journal_kind kind;
    struct dun_id id;  /* of the peer when it began the file */
    uint64_t number;   /* of the file; in a slot, of the batch */
    uint64_t wall_ms;  /* when it was written */
    uint64_t previous; /* in a segment, the last checksum of the one before */
};

enum journal_record {
    JOURNAL_PROMISE = 1, /* first segment, last segment, its length, its last checksum */
    JOURNAL_BASE,        /* group, snapshot (0: none), its operation, its last checksum */
    JOURNAL_OPS,         /* group, first operation, then (time, operation) up to the end */
    JOURNAL_STATE,       /* group, bytes, the cluster id */
    JOURNAL_COMMIT,      /* group, operation, the group's clock, wall clock */
    JOURNAL_END,         /* struct journal_end */
    JOURNAL_CHUNK,       /* bytes: a chunk of a stream, or of a file in a backup */
    JOURNAL_FILE,        /* only in a backup: the name of the file that follows */
    JOURNAL_DONE         /* ends a backup */
};

/* Ends a batch. Only whole batches count. */
struct journal_end {
    uint64_t batch;
    struct dun_id id;
    bool complete; /* the files hold all that this id has promised, and will */
    uint64_t first_segment;
    uint32_t group_count;
    char name[DUN_NAME_MAX + 1];
    struct dun_id cluster; /* none: it has no id, and the record is of format 1 */
};

/* Both return the header's checksum, which begins the chain of the records after it. */
uint64_t journal_header_write(struct dun_buf *b, const struct journal_header *h);
/* Errors: DUN_E_MALFORMED; DUN_E_VERSION intact, but of a later format (out->format). */
dun_err journal_header_read(struct dun_slice bytes, struct journal_header *out,
                            uint64_t *chain) DUN_MUST_USE;

/* Begin a record, append its fields, and end it with the value that begin returned. */
size_t journal_record_begin(struct dun_buf *b, enum journal_record type);
void journal_record_end(struct dun_buf *b, size_t start, uint32_t format, uint64_t *chain);
/* The size of the record that begins with these JOURNAL_LENGTH_SIZE bytes; 0: there is none. */
size_t journal_record_size(const uint8_t *bytes);
/* @bytes: one whole record, of any format. false: its checksum does not continue *@chain. */
bool journal_record_open(struct dun_slice bytes, uint64_t *chain, struct mp_reader *body);

/* Is there a whole record at @at of @bytes, which continues the checksum that is stored before it? */
bool journal_record_open_at(struct dun_slice bytes, size_t at, struct mp_reader *body);
/* The checksum that is stored in the bytes just before @end. */
uint64_t journal_stored_checksum(const uint8_t *end);
/* The checksum that the record @bytes should have after @chain, whatever it says its length is. */
uint64_t journal_record_checksum(struct dun_slice bytes, uint32_t format, uint64_t chain);

/* Does the @state of a STATE record say that the group is a seed? */
bool journal_state_is_seed(struct dun_slice state);

/* Format 2 has the cluster id at the end of some records. None is not written. */
void journal_cluster_write(struct dun_buf *b, struct dun_id cluster);
struct dun_id journal_cluster_read(struct mp_reader *r);

void journal_end_write(struct dun_buf *b, const struct journal_end *end);
bool journal_end_read(struct mp_reader *r, struct journal_end *out);

#endif
