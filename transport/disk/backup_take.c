/* transport/disk/backup_take.c: see the header. */
#include "transport/disk/backup_take.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "transport/disk/files.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    ATTEMPTS = 3, /* one fails if it reads the head while that is written, or just misses a file */
    SYNC_BYTES = 2 << 20, /* one large sync at the end would hold up those of a peer on that disk */
    COMMIT_WAIT_US = 2 * JOURNAL_COMMIT_MS * 1000,
};

struct held_file {
    char name[JOURNAL_NAME_SIZE];
    int fd;
    uint64_t end; /* what follows does not count */
};

/* The directory at one moment. */
struct image {
    struct held_file *files; /* without the head */
    uint32_t count;
    uint8_t head[2 * JOURNAL_SLOT_SIZE];
    size_t head_len;
    struct backup_summary summary;
    int error;                      /* errno of an open or a read */
    char failed[JOURNAL_NAME_SIZE]; /* its file; "": the directory */
};

/* Records errno, and returns -1. */
static int note_failure(struct image *m, const char *name)
{
    m->error = errno;
    (void)snprintf(m->failed, sizeof m->failed, "%s", name);
    return -1;
}

static struct held_file *find_file(const struct image *m, const char *name)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (strcmp(m->files[i].name, name) == 0) return &m->files[i];
    return NULL;
}

static int hold_file(int dir, const char *name, void *arg)
{
    struct image *m = arg;
    if (strcmp(name, "head") == 0 || find_file(m, name) != NULL) return 0;
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : note_failure(m, name);
    m->files = dun_realloc(m->files, (m->count + 1) * sizeof *m->files);
    m->files[m->count] = (struct held_file){.fd = fd, .end = UINT64_MAX};
    memcpy(m->files[m->count++].name, name, strlen(name));
    return 0;
}

static void release_files(struct image *m)
{
    for (uint32_t i = 0; i < m->count; i++)
        close(m->files[i].fd);
    dun_free(m->files);
    *m = (struct image){0};
}

static dun_err list_files(void *ctx, void (*each)(void *arg, const char *name), void *arg)
{
    const struct image *m = ctx;
    if (m->head_len != 0) each(arg, "head");
    for (uint32_t i = 0; i < m->count; i++)
        if (m->files[i].end != 0) each(arg, m->files[i].name);
    return DUN_OK;
}

static dun_err read_file(void *ctx, const char *name, uint64_t offset, void *to, size_t size,
                         size_t *got)
{
    struct image *m = ctx;
    const struct held_file *f = find_file(m, name);
    uint64_t end = f != NULL ? f->end : m->head_len;
    *got = 0;
    if (offset >= end) return DUN_OK;
    if (size > end - offset) size = (size_t)(end - offset);
    if (f == NULL) memcpy(to, m->head + offset, *got = size);
    while (*got < size) {
        ssize_t n = pread(f->fd, (char *)to + *got, size - *got, (off_t)(offset + *got));
        if (n == 0) break;
        if (n < 0) {
            (void)note_failure(m, name);
            return DUN_E_DENIED;
        }
        *got += (size_t)n;
    }
    return DUN_OK;
}

/* Files are held before the head is read, or they might go, and after, as it may name new ones. */
static int hold_files(struct image *m, int dir)
{
    if (files_visit_journal(dir, hold_file, m) != 0) return -1;
    int head = openat(dir, "head", O_RDONLY | O_CLOEXEC);
    if (head < 0) return errno == ENOENT ? 0 : note_failure(m, "head");
    ssize_t len = read(head, m->head, sizeof m->head);
    if (files_close(head, len < 0 ? -1 : 0) != 0) return note_failure(m, "head");
    m->head_len = len != 0 ? sizeof m->head : 0; /* the summary follows two whole slots */
    m->summary.wall_ms = dun_clock_wall_ms();
    return files_visit_journal(dir, hold_file, m);
}

static void cut_log(struct image *m, uint64_t segment, uint64_t length)
{
    for (uint32_t i = 0; i < m->count; i++) {
        struct journal_file file;
        if (journal_file_parse(m->files[i].name, &file) && file.kind == JOURNAL_SEGMENT &&
            file.number >= segment)
            m->files[i].end = file.number == segment ? length : 0;
    }
}

/* Cuts the log where the head says that it ends, and verifies every record that a start would read. */
static dun_err verify(struct image *m, struct journal_report *report)
{
    const struct journal_reader reader = {m, list_files, read_file};
    struct journal *j = NULL;
    struct journal_config c = {.id = {1, 1}, .counts_only = true};
    struct store_config sc = {.group_count = DUN_GROUPS_DEFAULT,
                              .namespaces = &(struct store_namespace){.history_size = 0},
                              .namespace_count = 1,
                              .max_memory = UINT64_MAX / 2};
    dun_err e = journal_peek(&c, DUN_GROUPS_DEFAULT, &reader, report);
    if (e != DUN_OK) return e;
    if (report->promised_segment != 0)
        cut_log(m, report->promised_segment, report->promised_length);
    m->error = getentropy(sc.hash_key, sizeof sc.hash_key) == 0 ? 0 : errno;
    if (m->error != 0) return DUN_E_DENIED;
    e = store_create(&c.store, &sc);
    DUN_ASSERT(e == DUN_OK);
    e = journal_open(&j, &c, &reader, report);
    journal_destroy(j);
    store_destroy(c.store);
    m->summary.cluster = report->end.cluster;
    m->summary.messages = report->messages;
    m->summary.groups = report->groups;
    bool intact = report->verdict == JOURNAL_COMPLETE || report->verdict == JOURNAL_SHORT;
    return e != DUN_OK || intact ? e : DUN_E_MALFORMED;
}

struct copy {
    struct image *image;
    struct backup_stream stream;
    struct dun_buf encoded;
    uint64_t unsynced_bytes;
    int out, error; /* errno of the first failure */
    uint8_t chunk[BACKUP_CHUNK_BYTES];
};

static void send_item(struct copy *c, enum backup_item_type type, struct dun_slice bytes)
{
    c->encoded.len = 0;
    backup_write(&c->stream, (struct backup_item){type, bytes, c->image->summary}, &c->encoded);
    if (c->error == 0 && files_write(c->out, dun_buf_view(&c->encoded)) != 0) c->error = errno;
    c->unsynced_bytes += c->encoded.len;
    if (c->error != 0 || c->unsynced_bytes < SYNC_BYTES) return;
    c->unsynced_bytes = 0;
    if (fdatasync(c->out) != 0 && errno != EINVAL) c->error = errno; /* a pipe cannot be synced */
}

static void send_file(void *arg, const char *name)
{
    struct copy *c = arg;
    size_t got = sizeof c->chunk;
    send_item(c, BACKUP_FILE, dun_slice_str(name));
    for (uint64_t offset = 0; c->error == 0 && got == sizeof c->chunk; offset += got) {
        if (read_file(c->image, name, offset, c->chunk, sizeof c->chunk, &got) != DUN_OK)
            c->error = c->image->error;
        send_item(c, BACKUP_BYTES, dun_slice(c->chunk, got));
    }
    if (strcmp(name, "head") == 0) send_item(c, BACKUP_SUMMARY, dun_slice_str(""));
}

/* Returns 0 or an errno. */
static int send_image(struct image *m, int out)
{
    struct copy *c = dun_calloc(1, sizeof *c);
    c->image = m;
    c->out = out;
    send_item(c, BACKUP_START, dun_slice_str(""));
    (void)list_files(m, send_file, c);
    send_item(c, BACKUP_DONE, dun_slice_str(""));
    int error = c->error;
    dun_buf_deinit(&c->encoded);
    dun_free(c);
    return error;
}

static dun_err take_image(struct image *m, const char *path, struct journal_report *report)
{
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    dun_err e = DUN_E_MALFORMED;
    /* A peer writes down that a message is committed a moment after it has acknowledged it. */
    if (dir >= 0) usleep(COMMIT_WAIT_US);
    for (int i = 0; i < ATTEMPTS && e == DUN_E_MALFORMED; i++) {
        release_files(m);
        bool held = dir >= 0 && hold_files(m, dir) == 0;
        if (!held && m->error == 0) m->error = errno;
        e = held ? verify(m, report) : DUN_E_DENIED;
    }
    if (dir >= 0) close(dir);
    return e;
}

/* @e: from take_image(). @error: from send_image(). */
static void explain_failure(const struct image *m, const char *path, dun_err e, int error,
                            const struct journal_report *report, char *why, size_t why_size)
{
    if (m->error != 0)
        (void)snprintf(why, why_size, "%s%s%s: %s; %s%s", path, m->failed[0] != '\0' ? "/" : "",
                       m->failed, strerror(m->error), remedy_of(m->error),
                       remedy_is_bad_medium(m->error) ? "; back up another voter" : "");
    else if (e == DUN_OK)
        (void)snprintf(why, why_size, "the backup is not complete: %s; %s", strerror(error),
                       remedy_of(error));
    else if (e != DUN_E_MALFORMED)
        (void)snprintf(why, why_size, "%s was written by another release; use the tool of that one",
                       path);
    else if (report->verdict == JOURNAL_EMPTY)
        (void)snprintf(why, why_size, "%s has no files of a peer; name a voter's store.dir", path);
    else if (report->verdict != JOURNAL_DAMAGED)
        (void)snprintf(why, why_size,
                       "%s holds only %u of %d groups, so its peer lacks history; back up a voter "
                       "that is ready, or add --force",
                       path, report->groups, DUN_GROUPS_DEFAULT);
    else
        (void)snprintf(why, why_size,
                       "%s/%s is damaged at offset %" PRIu64
                       " (%s); back up another voter, or see dunlin store accept",
                       path, report->file, report->offset, report->why);
}

dun_err backup_take(const char *path, int out, bool force, struct journal_report *report,
                    struct backup_summary *summary, char *why, size_t why_size)
{
    struct image m = {0};
    *report = (struct journal_report){0};
    dun_err e = take_image(&m, path, report);
    if (e == DUN_OK && report->groups != DUN_GROUPS_DEFAULT && !force) e = DUN_E_MALFORMED;
    *summary = m.summary;
    int error = e == DUN_OK ? send_image(&m, out) : 0;
    bool complete = e == DUN_OK && error == 0;
    if (!complete) explain_failure(&m, path, e, error, report, why, why_size);
    release_files(&m);
    if (complete) return DUN_OK;
    return e == DUN_E_MALFORMED ? e : DUN_E_IO;
}
