/* transport/kafka/consume/checkpoint_file.c: see the header. */
#include "transport/kafka/consume/checkpoint_file.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/clock.h"
#include "base/thread.h"
#include "store/record.h"
#include "transport/kafka/trouble.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#define TEMPORARY_FILE CHECKPOINT_FILE ".tmp"

enum { FILE_BYTES_MAX = 16 << 20, READ_BYTES = 64 << 10 };

struct checkpoint_file {
    const char *dir;
    const struct dun_log *log;
    struct dun_log_throttle failed_log;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct dun_buf pending; /* guarded by the lock, as is `ends`; empty: nothing waits */
    bool ends;
};

static void log_failure(struct checkpoint_file *f, const char *why)
{
    if (!dun_log_due(&f->failed_log, dun_clock_mono_ms(), TROUBLE_REPEAT_MS)) return;
    dun_log(
        f->log, DUN_LOG_WARN,
        "kafka_checkpoint_failed file=%s/" CHECKPOINT_FILE " why=\"%s, so a log that is truncated "
        "while all peers are stopped may go unnoticed\" remedy=\"check the disk, and who owns the "
        "file; it is written anew with the next record\"",
        f->dir, why);
}

/* Closes @fd, and returns @error, or else that of closing. */
static int close_after(int fd, int error)
{
    return close(fd) != 0 && error == 0 ? errno : error;
}

/* These return 0 or an errno. */
static int read_file(int dir, struct dun_buf *out)
{
    int fd = openat(dir, CHECKPOINT_FILE, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) return errno;
    while (out->len <= FILE_BYTES_MAX) {
        dun_buf_reserve(out, READ_BYTES);
        ssize_t n = read(fd, out->data + out->len, READ_BYTES);
        if (n == 0) return close_after(fd, 0);
        if (n < 0 && errno != EINTR) return close_after(fd, errno);
        if (n > 0) out->len += (size_t)n;
    }
    return close_after(fd, EFBIG);
}

static int write_temporary(int dir, struct dun_slice bytes)
{
    int fd =
        openat(dir, TEMPORARY_FILE, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (fd < 0) return errno;
    for (size_t done = 0; done < bytes.len;) {
        ssize_t n = write(fd, bytes.data + done, bytes.len - done);
        if (n < 0 && errno != EINTR) return close_after(fd, errno);
        if (n > 0) done += (size_t)n;
    }
    return close_after(fd, fdatasync(fd) == 0 ? 0 : errno);
}

static int replace_file(const char *path, struct dun_slice bytes)
{
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0) return errno;
    int error = write_temporary(dir, bytes);
    if (error == 0 && (renameat(dir, TEMPORARY_FILE, dir, CHECKPOINT_FILE) != 0 || fsync(dir) != 0))
        error = errno;
    return close_after(dir, error);
}

static bool decode_file(struct dun_slice bytes, struct checkpoints *out)
{
    return store_checksum_matches(bytes) &&
           checkpoints_decode(out, dun_slice(bytes.data, bytes.len - STORE_CHECKSUM_ENCODED_SIZE));
}

static void load_checkpoints(struct checkpoint_file *f, struct checkpoints *out)
{
    struct dun_buf bytes = {0};
    int dir = open(f->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error = dir < 0 ? errno : close_after(dir, read_file(dir, &bytes));
    if (error != 0 && error != ENOENT) log_failure(f, strerror(error));
    if (error == 0 && !decode_file(dun_buf_view(&bytes), out)) log_failure(f, "it is damaged");
    dun_buf_deinit(&bytes);
}

static void *write_pending(void *arg)
{
    struct checkpoint_file *f = arg;
    for (;;) {
        pthread_mutex_lock(&f->lock);
        while (f->pending.len == 0 && !f->ends)
            pthread_cond_wait(&f->wake, &f->lock);
        struct dun_buf bytes = f->pending;
        f->pending = (struct dun_buf){0};
        pthread_mutex_unlock(&f->lock);
        if (bytes.len == 0) return NULL;
        int error = replace_file(f->dir, dun_buf_view(&bytes));
        if (error != 0) log_failure(f, strerror(error));
        dun_buf_deinit(&bytes);
    }
}

struct checkpoint_file *checkpoint_file_open(const char *dir, const struct dun_log *log,
                                             struct checkpoints *out)
{
    struct checkpoint_file *f = dun_calloc(1, sizeof *f);
    f->dir = dir;
    f->log = log;
    load_checkpoints(f, out);
    int no = pthread_mutex_init(&f->lock, NULL);
    if (no == 0) no = pthread_cond_init(&f->wake, NULL);
    DUN_ASSERT(no == 0);
    dun_thread_require(pthread_create(&f->thread, NULL, write_pending, f), "Kafka checkpoints");
    return f;
}

void checkpoint_file_save(struct checkpoint_file *f, const struct checkpoints *c)
{
    struct dun_buf bytes = {0};
    checkpoints_encode(c, &bytes);
    store_checksum_append(&bytes, 0);
    pthread_mutex_lock(&f->lock);
    dun_buf_deinit(&f->pending);
    f->pending = bytes;
    pthread_cond_signal(&f->wake);
    pthread_mutex_unlock(&f->lock);
}

void checkpoint_file_close(struct checkpoint_file *f)
{
    pthread_mutex_lock(&f->lock);
    f->ends = true;
    pthread_cond_signal(&f->wake);
    pthread_mutex_unlock(&f->lock);
    pthread_join(f->thread, NULL);
    pthread_cond_destroy(&f->wake);
    pthread_mutex_destroy(&f->lock);
    dun_free(f);
}
