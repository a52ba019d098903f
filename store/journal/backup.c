/* store/journal/backup.c: see the header. */
#include "store/journal/backup.h"

#include "base/assert.h"

static const char first_line[] = "Dunlin backup 1\n";
enum { LINE_BYTES = sizeof first_line - 1, VERSION_AT = LINE_BYTES - 2 };

/* From this disk format on, it is also the backup's version. So a release that could not open the
 * files refuses the backup, before it has replaced anything. */
enum { FORMAT_AS_VERSION = 4 };
_Static_assert(JOURNAL_FORMAT <= 9, "the version is one digit");

static const enum journal_record records[] = {[BACKUP_FILE] = JOURNAL_FILE,
                                              [BACKUP_BYTES] = JOURNAL_CHUNK,
                                              [BACKUP_SUMMARY] = JOURNAL_CHUNK,
                                              [BACKUP_DONE] = JOURNAL_DONE};

static void write_summary(const struct backup_summary *s, struct dun_buf *out)
{
    const uint64_t numbers[] = {s->wall_ms, s->cluster.hi, s->cluster.lo, s->messages, s->groups};
    struct dun_buf b = {0};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        mp_write_uint(&b, numbers[i]);
    mp_write_bytes(out, dun_buf_view(&b));
    dun_buf_deinit(&b);
}

/* A later release may add fields. */
static bool read_summary(struct dun_slice bytes, struct backup_summary *s)
{
    uint64_t *const numbers[] = {&s->wall_ms, &s->cluster.hi, &s->cluster.lo, &s->messages,
                                 &s->groups};
    struct mp_reader r = mp_reader(bytes);
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        *numbers[i] = mp_read_uint(&r);
    return mp_ok(&r);
}

void backup_write(struct backup_stream *s, struct backup_item item, struct dun_buf *out)
{
    DUN_ASSERT(item.bytes.len <= BACKUP_CHUNK_BYTES);
    if (item.type == BACKUP_START) {
        dun_buf_printf(out, "%.*s%d\n", VERSION_AT, first_line, JOURNAL_FORMAT);
        return;
    }
    size_t start = journal_record_begin(out, records[item.type]);
    if (item.type == BACKUP_SUMMARY)
        write_summary(&item.summary, out);
    else if (item.type != BACKUP_DONE)
        mp_write_bytes(out, item.bytes);
    journal_record_end(out, start, OLD_FORMAT_WITH_SIPHASH, &s->chain);
}

static dun_err read_start(struct dun_slice bytes)
{
    size_t known = bytes.len < VERSION_AT ? bytes.len : VERSION_AT;
    if (known != 0 && memcmp(bytes.data, first_line, known) != 0) return DUN_E_UNKNOWN;
    if (bytes.len < LINE_BYTES) return DUN_E_MORE;
    int version = bytes.data[VERSION_AT] - '0';
    bool is_known = version == OLD_BACKUP_VERSION ||
                    (version >= FORMAT_AS_VERSION && version <= JOURNAL_FORMAT);
    return is_known && bytes.data[VERSION_AT + 1] == '\n' ? DUN_OK : DUN_E_VERSION;
}

static bool is_journal_name(struct dun_slice text)
{
    char name[JOURNAL_NAME_SIZE] = "";
    struct journal_file file;
    if (text.len == 0 || text.len >= sizeof name) return false;
    memcpy(name, text.data, text.len);
    return strlen(name) == text.len && journal_file_parse(name, &file) && !file.temporary;
}

static bool read_fields(struct backup_stream *s, struct mp_reader *r, struct backup_item *out)
{
    uint64_t type = mp_read_uint(r);
    *out = (struct backup_item){.type = BACKUP_DONE};
    if (type == JOURNAL_DONE) return s->in_file && mp_at_end(r);
    out->type = type == JOURNAL_FILE ? BACKUP_FILE : BACKUP_BYTES;
    out->bytes = mp_read_bytes(r, BACKUP_CHUNK_BYTES);
    if (!mp_at_end(r)) return false;
    if (type == JOURNAL_FILE) {
        s->in_file = true;
        s->in_head = dun_slice_is(out->bytes, "head");
        s->file_bytes = 0;
        return is_journal_name(out->bytes);
    }
    if (type != JOURNAL_CHUNK || !s->in_file) return false;
    if (s->in_head && s->file_bytes == 2 * (uint64_t)JOURNAL_SLOT_SIZE) out->type = BACKUP_SUMMARY;
    s->file_bytes += out->bytes.len;
    return out->type != BACKUP_SUMMARY || read_summary(out->bytes, &out->summary);
}

dun_err backup_read(struct backup_stream *s, struct dun_slice bytes, struct backup_item *out,
                    size_t *used)
{
    struct mp_reader r;
    if (!s->started) {
        dun_err e = read_start(bytes);
        if (e != DUN_OK) return e;
        s->started = true;
        *out = (struct backup_item){.type = BACKUP_START};
        *used = LINE_BYTES;
        return DUN_OK;
    }
    if (bytes.len < JOURNAL_LENGTH_SIZE) return DUN_E_MORE;
    size_t size = journal_record_size(bytes.data);
    if (size > bytes.len) return DUN_E_MORE;
    if (size == 0 || !journal_record_open(dun_slice(bytes.data, size), &s->chain, &r) ||
        !read_fields(s, &r, out))
        return DUN_E_MALFORMED;
    *used = size;
    return DUN_OK;
}
