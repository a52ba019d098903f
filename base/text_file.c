/* base/text_file.c: see the header. */
#include "base/text_file.h"

#include <errno.h>
#include <unistd.h>
#include <unistr.h>

/* A secret fits into the first piece, so no reallocation leaves a copy of it. */
enum { PIECE_BYTES = 96 << 10, BOM = 0xfeff };

/* iconv() would load a module of glibc, which the tarball and the image do not have. */
static bool convert_utf16(struct dun_buf *text)
{
    uint16_t *units = (uint16_t *)text->data;
    size_t count = text->len / 2;
    for (size_t i = units[0] == BOM ? count : 0; i < count; i++)
        units[i] = __builtin_bswap16(units[i]);
    struct dun_buf utf8 = {};
    dun_buf_reserve(&utf8, 3 * count + 1);
    utf8.len = utf8.cap;
    bool is_valid = u16_to_u8(units, count, utf8.data, &utf8.len) != NULL && text->len % 2 == 0;
    dun_text_file_wipe(text);
    *text = utf8;
    return is_valid;
}

/* Where files were joined, a byte order mark begins a later line too. */
static void drop_marks(struct dun_buf *text)
{
    size_t kept = 0;
    for (size_t i = 0; i < text->len; i++) {
        bool begins_line = kept == 0 || text->data[kept - 1] == '\n';
        if (begins_line && dun_slice_starts(dun_slice(text->data + i, text->len - i), "\ufeff"))
            i += strlen("\ufeff") - 1;
        else
            text->data[kept++] = text->data[i];
    }
    if (kept < text->len) explicit_bzero(text->data + kept, text->len - kept);
    text->len = kept;
}

int dun_text_file_decode(struct dun_buf *text)
{
    struct dun_slice bytes = dun_buf_view(text);
    bool is_utf16 = dun_slice_starts(bytes, "\xff\xfe") || dun_slice_starts(bytes, "\xfe\xff");
    if ((is_utf16 && !convert_utf16(text)) || dun_slice_has(dun_buf_view(text), '\0'))
        return EILSEQ;
    drop_marks(text);
    dun_buf_byte(text, '\0');
    text->len--;
    return 0;
}

int dun_text_file_read(int fd, size_t max, struct dun_buf *text)
{
    int error = fd < 0 ? errno : 0;
    for (ssize_t n = 1; error == 0 && n != 0;) {
        if (text->len == text->cap) dun_buf_reserve(text, PIECE_BYTES);
        n = read(fd, text->data + text->len, text->cap - text->len);
        if (n > 0) text->len += (size_t)n;
        if (n < 0 && errno != EINTR) error = errno;
        if (text->len > max) error = EFBIG;
    }
    if (fd > STDIN_FILENO) (void)close(fd);
    return error != 0 ? error : dun_text_file_decode(text);
}

const char *dun_text_file_error(int error)
{
    return error == EILSEQ ? "it is binary or badly encoded; save it as UTF-8" : strerror(error);
}

void dun_text_file_wipe(struct dun_buf *text)
{
    if (text->data != NULL) explicit_bzero(text->data, text->len);
    dun_buf_deinit(text);
}
