/* transport/codec/pem.c: see the header. */
#include "transport/codec/pem.h"

#include "transport/codec/json.h"
#include "transport/codec/utf8.h"

#include <openssl/pem.h>

static const char pem_begin[] = "-----BEGIN ";

static void end_line(struct dun_buf *b)
{
    if (b->len > 0 && b->data[b->len - 1] != '\n') dun_buf_byte(b, '\n');
}

/* To fit into a variable, a key is written on one line: with \n, a blank or nothing for each break.
 * OpenSSL wants its two markers on lines of their own, and no empty line. */
static void unfold_line(struct dun_slice line, struct dun_buf *out)
{
    bool in_marker = false;
    while (line.len > 0) {
        bool dashes = dun_slice_starts(line, "-----");
        bool breaks = dun_slice_starts(line, "\\n") || dun_slice_starts(line, "\\r") ||
                      (!in_marker && line.data[0] == ' ');
        size_t len = dashes ? 5 : breaks && line.data[0] == '\\' ? 2 : 1;
        if (dun_slice_starts(line, pem_begin) || dun_slice_starts(line, "-----END ")) {
            in_marker = true;
            end_line(out);
        } else if (dashes) {
            in_marker = false;
        }
        if (!breaks) dun_buf_add(out, line.data, len);
        if (dashes && !in_marker) end_line(out);
        line = dun_slice(line.data + len, line.len - len);
    }
    end_line(out);
}

void pem_tidy(struct dun_slice pem, struct dun_buf *out)
{
    while (pem.len > 0) {
        size_t len = 0;
        while (len < pem.len && pem.data[len] != '\n' && pem.data[len] != '\r')
            len++;
        struct dun_slice line = json_trim(utf8_skip_bom(dun_slice(pem.data, len)));
        len += len < pem.len;
        pem = dun_slice(pem.data + len, pem.len - len);
        if (!dun_slice_starts(line, "#")) unfold_line(line, out);
    }
}

bool pem_next(struct dun_slice *text, struct dun_slice *skipped, struct pem_block *out)
{
    size_t mark = sizeof pem_begin - 1;
    const uint8_t *at = text->len == 0 ? NULL : memmem(text->data, text->len, pem_begin, mark);
    *skipped = *text;
    if (at == NULL) return false;
    skipped->len = (size_t)(at - text->data);
    const uint8_t *end = text->data + text->len;
    const uint8_t *next = memmem(at + mark, (size_t)(end - at) - mark, pem_begin, mark);
    if (next == NULL) next = end;
    char *headers = NULL;
    BIO *bio = BIO_new_mem_buf(at, (int)(next - at));
    if (PEM_read_bio(bio, &out->label, &headers, &out->der, &out->len) == 1)
        next -= BIO_ctrl_pending(bio);
    else
        *out = (struct pem_block){0};
    *text = dun_slice(next, (size_t)(end - next));
    OPENSSL_free(headers);
    BIO_free(bio);
    return true;
}

void pem_block_deinit(struct pem_block *b)
{
    OPENSSL_free(b->label);
    OPENSSL_clear_free(b->der, (size_t)b->len);
}
