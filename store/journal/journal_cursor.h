/* store/journal/journal_cursor.h: reads the records of one file of a data directory, and verifies them. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_CURSOR_H
#define DUN_STORE_JOURNAL_JOURNAL_CURSOR_H

#include "store/journal/journal.h"

/* Zero-initialise, and set the reader. One cursor can read many files, one after the other. */
struct journal_cursor {
    const struct journal_reader *reader;
    bool skims; /* records of type OPS are not verified; their bodies must not be used then */
    char name[JOURNAL_NAME_SIZE];
    struct journal_header header;
    uint64_t offset, chain; /* after the last valid record */
    uint64_t record_offset; /* of the last one that was tried */
    const char *why;        /* after DUN_E_MALFORMED */
    struct dun_buf window;  /* of the file, from window_offset on */
    uint64_t window_offset;
    uint32_t
        bad_blocks; /* of this file, that the disk could not read; the window has zeros there */
};

/* Reads the header at @offset. Errors: DUN_E_MALFORMED; DUN_E_VERSION; those of the reader. */
dun_err journal_cursor_open(struct journal_cursor *c, struct journal_file file,
                            uint64_t offset) DUN_MUST_USE;
/* Goes on in @file with the record at @offset, which follows the checksum @chain. Reads no header. */
void journal_cursor_seek(struct journal_cursor *c, struct journal_file file, uint64_t offset,
                         uint64_t chain);
/* The next @size bytes, or fewer at the end of the file; valid until the next call.
 * Errors: those of the reader. */
dun_err journal_cursor_peek(struct journal_cursor *c, size_t size,
                            struct dun_slice *out) DUN_MUST_USE;
/* @body is valid until the next call. Errors: DUN_E_MORE the file has ended, or has only zeros
 * left; else as above. */
dun_err journal_cursor_next(struct journal_cursor *c, uint64_t *type,
                            struct mp_reader *body) DUN_MUST_USE;
/* Sets the reason, and returns DUN_E_MALFORMED. */
dun_err journal_cursor_fail(struct journal_cursor *c, const char *why) DUN_MUST_USE;
void journal_cursor_deinit(struct journal_cursor *c);

#endif
