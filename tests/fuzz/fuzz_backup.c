/* tests/fuzz/fuzz_backup.c: a backup, as a restore reads it.
 * Claims: an item lies within the bytes that it takes; no name leads out of the directory; bytes come
 * only after a name. The input is read as it is, and also as bodies of records with valid checksums. */
#include "store/journal/backup.h"
#include "tests/fuzz/fuzz.h"

static void read_stream(struct dun_slice bytes)
{
    struct dun_slice copy = fuzz_copy(bytes), rest = copy;
    struct backup_stream stream = {0};
    struct backup_item item;
    size_t used = 0;
    bool has_name = false;
    while (backup_read(&stream, rest, &item, &used) == DUN_OK) {
        DUN_ASSERT(used != 0 && used <= rest.len);
        DUN_ASSERT(fuzz_within(item.bytes, dun_slice(rest.data, used)));
        has_name |= item.type == BACKUP_FILE;
        DUN_ASSERT(has_name || item.type == BACKUP_START);
        if (item.type == BACKUP_FILE)
            DUN_ASSERT(item.bytes.len < JOURNAL_NAME_SIZE &&
                       memchr(item.bytes.data, '/', item.bytes.len) == NULL &&
                       memchr(item.bytes.data, '.', item.bytes.len) == NULL);
        rest = dun_slice(rest.data + used, rest.len - used);
    }
    fuzz_copy_free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct backup_stream stream = {0};
    struct dun_buf b = {0};
    read_stream(dun_slice(data, size));
    backup_write(&stream, (struct backup_item){.type = BACKUP_START}, &b);
    while (in.len != 0) {
        size_t start = journal_record_begin(&b, (enum journal_record)(fuzz_u8(&in) % 10));
        dun_buf_slice(&b, fuzz_take(&in, fuzz_u8(&in)));
        journal_record_end(&b, start, 1, &stream.chain);
    }
    read_stream(dun_buf_view(&b));
    dun_buf_deinit(&b);
    return 0;
}
