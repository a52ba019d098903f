/* transport/loop/disk_watchdog.c: see the header. */
#include "transport/loop/disk_watchdog.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "base/thread.h"
#include "transport/loop/disk.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

/* It counts looks rather than time, which also passes while the process is frozen. */
enum {
    LOOK_MS = 10,
    HUNG_S = 10,
    HUNG_LOOKS = HUNG_S * 1000 / LOOK_MS,
    AGAIN_LOOKS = 30000 / LOOK_MS
};

struct disk_watchdog {
    const struct directory *directory;
    const struct loop_config *config;
    enum disk_watchdog_phase phase;
    pthread_t thread;
    atomic_bool ends;
};

static void log_hung_start(const struct disk_watchdog *w, uint32_t looks)
{
    if (looks % AGAIN_LOOKS != JOURNAL_HUNG_MS / LOOK_MS) return;
    dun_log(w->config->log, DUN_LOG_WARN,
            "unready code=disk_hung dir=%s why=\"a read or write has not ended for %u s\" "
            "remedy=\"check the disk; the start goes on when it works\"",
            w->config->store_dir, looks * LOOK_MS / 1000);
}

static _Noreturn void end_hung_stop(const struct disk_watchdog *w)
{
    dun_log(w->config->log, DUN_LOG_ERROR,
            "disk_failed file=%s offset=0 why=\"a write has not ended for %d s, and this peer is "
            "stopping\" "
            "remedy=\"check the disk before you start this peer again\"",
            w->config->store_dir, HUNG_S);
    _exit(EXIT_DISK);
}

static void *watch(void *arg)
{
    struct disk_watchdog *w = arg;
    uint64_t seen = 0;
    for (uint32_t looks = 0; !atomic_load(&w->ends); looks++) {
        uint64_t operations = directory_operations(w->directory);
        if (operations != seen) looks = 0;
        seen = operations;
        if (w->phase == DISK_WATCHDOG_START)
            log_hung_start(w, looks);
        else if (looks == HUNG_LOOKS)
            end_hung_stop(w);
        (void)poll(NULL, 0, LOOK_MS);
    }
    return NULL;
}

struct disk_watchdog *disk_watchdog_start(const struct directory *directory,
                                          const struct loop_config *config,
                                          enum disk_watchdog_phase phase)
{
    struct disk_watchdog *w = dun_calloc(1, sizeof *w);
    w->directory = directory;
    w->config = config;
    w->phase = phase;
    int result = pthread_create(&w->thread, NULL, watch, w);
    if (phase == DISK_WATCHDOG_START) dun_thread_require(result, "watching store.dir");
    if (dun_thread_started(result, "watching store.dir")) return w;
    dun_free(w); /* A stop must still write its data. */
    return NULL;
}

void disk_watchdog_stop(struct disk_watchdog *w)
{
    if (w == NULL) return;
    atomic_store(&w->ends, true);
    pthread_join(w->thread, NULL);
    dun_free(w);
}
