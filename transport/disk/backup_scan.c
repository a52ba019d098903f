/* transport/disk/backup_scan.c: see the header. */
#include "transport/disk/backup_scan.h"

#include <unistd.h>

/* Errors: DUN_E_MORE @in is at its end; DUN_E_IO. */
static dun_err read_more(int in, struct dun_buf *bytes)
{
    dun_buf_reserve(bytes, BACKUP_CHUNK_BYTES);
    ssize_t n = read(in, bytes->data + bytes->len, BACKUP_CHUNK_BYTES);
    if (n <= 0) return n < 0 ? DUN_E_IO : DUN_E_MORE;
    bytes->len += (size_t)n;
    return DUN_OK;
}

/* Of several backups that were appended to one file, the first would be the oldest.
 * Errors: DUN_E_TOO_BIG more follows; DUN_E_IO. */
static dun_err expect_end(int in, struct dun_buf *bytes)
{
    dun_err e = bytes->len != 0 ? DUN_OK : read_more(in, bytes);
    if (e == DUN_OK) return DUN_E_TOO_BIG;
    return e == DUN_E_MORE ? DUN_OK : e;
}

static const char *describe_error(dun_err e)
{
    if (e == DUN_E_UNKNOWN) return "that is not from dunlin store backup, or is compressed";
    if (e == DUN_E_VERSION) return "the backup is from a later release";
    if (e == DUN_E_TOO_BIG)
        return "more follows the backup's end; keep each backup in its own file";
    return e == DUN_E_MORE ? "the backup is cut short" : "the backup is damaged";
}

dun_err backup_scan(int in, backup_scan_fn visit, void *arg, const char **why)
{
    struct backup_stream stream = {0};
    struct backup_item item = {.type = BACKUP_START};
    struct dun_buf bytes = {0};
    dun_err e = DUN_OK;
    while (e == DUN_OK && item.type != BACKUP_DONE) {
        size_t used = 0;
        e = backup_read(&stream, dun_buf_view(&bytes), &item, &used);
        if (e == DUN_OK) {
            if (visit(arg, item) != 0) e = DUN_E_CLOSED;
            dun_buf_drop_front(&bytes, used);
        } else if (e == DUN_E_MORE) {
            e = read_more(in, &bytes);
        }
    }
    if (e == DUN_OK) e = expect_end(in, &bytes);
    dun_buf_deinit(&bytes);
    if (e == DUN_OK || e == DUN_E_IO || e == DUN_E_CLOSED) return e;
    *why = describe_error(e);
    return DUN_E_MALFORMED;
}
