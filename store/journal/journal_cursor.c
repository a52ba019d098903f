/* store/journal/journal_cursor.c: see the header. */
#include "store/journal/journal_cursor.h"

enum {
    READ_BYTES = 256 << 10,
    BLOCK_BYTES = 4096,
    BAD_BLOCKS_MAX = 16, /* each may take the disk seconds; the file counts as ended then */
};

dun_err journal_cursor_fail(struct journal_cursor *c, const char *why)
{
    c->why = c->bad_blocks != 0 ? "the disk cannot read it" : why;
    return DUN_E_MALFORMED;
}

/* A bad block fails the whole read, so the intact ones around it are read one by one. */
static dun_err read_blocks(struct journal_cursor *c, uint64_t offset, uint8_t *to, size_t size,
                           size_t *got)
{
    for (*got = 0; *got < size && c->bad_blocks < BAD_BLOCKS_MAX;) {
        size_t want = BLOCK_BYTES - (size_t)((offset + *got) % BLOCK_BYTES), part = 0;
        if (want > size - *got) want = size - *got;
        dun_err e = c->reader->read(c->reader->ctx, c->name, offset + *got, to + *got, want, &part);
        if (e == DUN_E_IO) {
            memset(to + *got, 0, part = want);
            c->bad_blocks++;
        } else if (e != DUN_OK) {
            return e;
        }
        *got += part;
        if (part < want) break;
    }
    return DUN_OK;
}

dun_err journal_cursor_peek(struct journal_cursor *c, size_t size, struct dun_slice *out)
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
        if (e == DUN_E_IO) e = read_blocks(c, c->offset + w->len, w->data + w->len, want, &got);
        if (e != DUN_OK) return e;
        w->len += got;
    }
    *out = dun_slice(w->data + used, w->len - used < size ? w->len - used : size);
    return DUN_OK;
}

void journal_cursor_seek(struct journal_cursor *c, struct journal_file file, uint64_t offset,
                         uint64_t chain)
{
    journal_file_name(file, c->name);
    c->offset = c->record_offset = c->window_offset = offset;
    c->chain = chain;
    c->window.len = c->bad_blocks = 0;
}

dun_err journal_cursor_open(struct journal_cursor *c, struct journal_file file, uint64_t offset)
{
    struct dun_slice bytes;
    journal_cursor_seek(c, file, offset, c->chain);
    dun_err e = journal_cursor_peek(c, JOURNAL_HEADER_SIZE, &bytes);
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

/* Returns DUN_E_MORE if the file has only zeros from the cursor on. Does not move the cursor. */
static dun_err pass_zeros(struct journal_cursor *c)
{
    uint64_t offset = c->offset;
    struct dun_slice bytes;
    bool zeros = true;
    dun_err e = DUN_OK;
    for (; zeros && (e = journal_cursor_peek(c, READ_BYTES, &bytes)) == DUN_OK && bytes.len != 0;
         c->offset += bytes.len)
        zeros = c->bad_blocks == 0 && bytes.data[0] == 0 &&
                memcmp(bytes.data, bytes.data + 1, bytes.len - 1) == 0;
    c->offset = c->window_offset = offset;
    c->window.len = 0;
    return e == DUN_OK && zeros ? DUN_E_MORE : e;
}

/* The cursor is at bytes that begin no record, for the reason @why. */
static dun_err end_or_fail(struct journal_cursor *c, const char *why)
{
    dun_err e = pass_zeros(c);
    return e == DUN_OK ? journal_cursor_fail(c, why) : e;
}

dun_err journal_cursor_next(struct journal_cursor *c, uint64_t *type, struct mp_reader *body)
{
    struct dun_slice bytes;
    c->record_offset = c->offset;
    dun_err e = journal_cursor_peek(c, JOURNAL_LENGTH_SIZE, &bytes);
    if (e != DUN_OK) return e;
    if (bytes.len == 0) return DUN_E_MORE;
    if (bytes.len < JOURNAL_LENGTH_SIZE) return end_or_fail(c, "the file is cut short");
    size_t size = journal_record_size(bytes.data);
    if (size == 0) return end_or_fail(c, "wrong length of a record");
    e = journal_cursor_peek(c, size, &bytes);
    if (e != DUN_OK) return e;
    if (bytes.len < size) return journal_cursor_fail(c, "the file ends within a record");
    if (c->skims && bytes.data[JOURNAL_LENGTH_SIZE] == JOURNAL_OPS) {
        c->chain = journal_stored_checksum(bytes.data + size);
        *body = mp_reader(dun_slice(bytes.data + JOURNAL_LENGTH_SIZE, 1));
    } else if (!journal_record_open(bytes, &c->chain, body)) {
        return journal_cursor_fail(c, "wrong checksum");
    }
    c->offset += size;
    *type = mp_read_uint(body);
    return DUN_OK;
}

void journal_cursor_deinit(struct journal_cursor *c)
{
    dun_buf_deinit(&c->window);
}
