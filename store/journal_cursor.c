/* store/journal_cursor.c: see the header. */
#include "store/journal_cursor.h"

enum { READ_BYTES = 256 << 10 };

dun_err journal_cursor_fail(struct journal_cursor *c, const char *why)
{
    c->why = why;
    return DUN_E_MALFORMED;
}

/* The next @size bytes, or fewer at the end of the file. */
static dun_err peek(struct journal_cursor *c, size_t size, struct dun_slice *out)
{
    struct dun_buf *w = &c->window;
    size_t used = (size_t)(c->offset - c->window_offset);
    if (w->len - used < size) {
        size_t want = size > READ_BYTES ? size : READ_BYTES, got = 0;
        if (used != 0) dun_buf_drop_front(w, used);
        c->window_offset = c->offset;
        used = 0;
        dun_buf_reserve(w, want);
        dun_err e = c->reader->read(c->reader->ctx, c->name, c->offset + w->len, w->data + w->len,
                                    want, &got);
        if (e == DUN_E_IO) return journal_cursor_fail(c, "the disk cannot read it");
        if (e != DUN_OK) return e;
        w->len += got;
    }
    *out = dun_slice(w->data + used, w->len - used < size ? w->len - used : size);
    return DUN_OK;
}

dun_err journal_cursor_open(struct journal_cursor *c, struct journal_file file, uint64_t offset)
{
    struct dun_slice bytes;
    journal_file_name(file, c->name);
    c->offset = c->record_offset = c->window_offset = offset;
    c->window.len = 0;
    dun_err e = peek(c, JOURNAL_HEADER_SIZE, &bytes);
    if (e != DUN_OK) return e;
    if (bytes.len < JOURNAL_HEADER_SIZE) return journal_cursor_fail(c, "the file is cut short");
    e = journal_header_read(bytes, &c->header, &c->chain);
    if (e == DUN_E_MALFORMED) return journal_cursor_fail(c, "wrong checksum of the header");
    if (e != DUN_OK) return e;
    if (c->header.kind != file.kind || (file.number != 0 && c->header.number != file.number))
        return journal_cursor_fail(c, "the file has another one's name");
    c->offset += JOURNAL_HEADER_SIZE;
    return DUN_OK;
}

dun_err journal_cursor_next(struct journal_cursor *c, uint64_t *type, struct mp_reader *body)
{
    struct dun_slice bytes;
    c->record_offset = c->offset;
    dun_err e = peek(c, JOURNAL_LENGTH_SIZE, &bytes);
    if (e != DUN_OK) return e;
    if (bytes.len == 0) return DUN_E_MORE;
    if (bytes.len < JOURNAL_LENGTH_SIZE) return journal_cursor_fail(c, "the file is cut short");
    size_t size = journal_record_size(bytes.data);
    if (size == 0) return journal_cursor_fail(c, "wrong length of a record");
    e = peek(c, size, &bytes);
    if (e != DUN_OK) return e;
    if (bytes.len < size) return journal_cursor_fail(c, "the file ends within a record");
    if (!journal_record_open(bytes, &c->chain, body))
        return journal_cursor_fail(c, "wrong checksum");
    c->offset += size;
    *type = mp_read_uint(body);
    return DUN_OK;
}

void journal_cursor_deinit(struct journal_cursor *c)
{
    dun_buf_deinit(&c->window);
}
