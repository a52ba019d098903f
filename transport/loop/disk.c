/* transport/loop/disk.c: see the header. */
#include "transport/loop/disk.h"

#include "base/clock.h"
#include "base/text.h"
#include "base/thread.h"
#include "transport/disk/birth.h"
#include "transport/disk/directory.h"
#include "transport/disk/spare.h"
#include "transport/loop/disk_chores.h"
#include "transport/loop/disk_watchdog.h"
#include "transport/loop/loop_impl.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

enum {
    LOOK_EVERY_MS =
        2000,       /* also while nothing is written: others may fill the disk, or delete files */
    SLOW_MS = 1000, /* for one batch */
    SLOW_AVERAGE_MS = 500, /* as for the finding disk_slow */
    WARN_AGAIN_MS = 60000,
    HUNG_LOOKS = 150, /* of disk_status(): 30 s in which this process ran */
};

struct lane {
    struct disk *disk;
    enum journal_lane index;
    pthread_t thread;
    /* These belong to disk.lock. */
    pthread_cond_t changed;
    const struct journal_batch *batch; /* waiting, or being performed */
    bool done;
};

struct disk {
    const struct loop_config *config;
    struct directory *directory;
    struct journal *journal; /* NULL: none is loaded */
    struct inbox *inbox;
    bool damaged;   /* the files that were loaded, and the operator has not accepted that */
    uint32_t looks; /* at the log's batch in flight */
    struct dun_log_throttle slow_log;
    struct disk_watchdog *start_watchdog; /* NULL once the peer has started */
    const struct store *store;
    struct dun_buf settings; /* as the directory has them, or will after the chores */
    bool settings_due;       /* the store may have others */

    /* The core uses the directory too, at a start and a stop. Then the lanes have no batches, but the
     * log's thread still looks at it now and then. */
    pthread_mutex_t directory_lock;
    pthread_mutex_t lock; /* for all below */
    struct lane lanes[JOURNAL_LANES];
    bool ending;
    uint64_t batches, batch_us; /* of the log's lane */
    struct directory_news news; /* that the journal does not know yet */
    struct directory_aside aside;
    struct dun_buf new_settings; /* for the chores, which the thread of the compaction does */
    bool chores_due, does_chores;
    uint64_t recent_us; /* a moving average of the batches */
};

static const char *remedy_of_failure(const struct disk *d, int error)
{
    if (error != ENOSPC && error != EDQUOT)
        return "check the disk; if you replace it, start with an empty directory, and this peer "
               "copies from the others";
    if (d->config->store_sync_always)
        return "make room, and start this peer again; nothing acknowledged is lost";
    return "make room, and start this peer again; the last messages were not written, and are lost "
           "if the other voters have ended too";
}

/* The caller holds the lock. */
static void ask_for_chores(struct disk *d)
{
    d->chores_due = true;
    pthread_cond_broadcast(&d->lanes[JOURNAL_LANE_COMPACTION].changed);
}

/* The caller holds the lock, which is free meanwhile. */
static void do_chores(struct disk *d)
{
    struct dun_buf settings = d->new_settings;
    d->new_settings = (struct dun_buf){};
    d->chores_due = false;
    d->does_chores = true;
    pthread_mutex_unlock(&d->lock);
    disk_chores_do(dun_buf_view(&settings), d->directory, d->config);
    dun_buf_deinit(&settings);
    pthread_mutex_lock(&d->lock);
    d->does_chores = false;
    pthread_cond_broadcast(&d->lanes[JOURNAL_LANE_COMPACTION].changed);
}

static void record_settings(struct disk *d)
{
    if (!d->settings_due || journal_is_sparing(d->journal)) return;
    struct dun_buf before = d->settings;
    d->settings_due = false;
    d->settings = (struct dun_buf){0};
    shrink_settings_write(d->store, &d->settings);
    if (!dun_slice_eq(dun_buf_view(&before), dun_buf_view(&d->settings))) {
        pthread_mutex_lock(&d->lock);
        d->new_settings.len = 0;
        dun_buf_slice(&d->new_settings, dun_buf_view(&d->settings));
        ask_for_chores(d);
        pthread_mutex_unlock(&d->lock);
    }
    dun_buf_deinit(&before);
}

/* true: the core has to act. */
static bool collect_news(struct disk *d, bool look)
{
    struct directory_news news = directory_news(d->directory, look);
    struct directory_aside aside =
        look ? directory_aside(d->directory) : (struct directory_aside){0};
    pthread_mutex_lock(&d->lock);
    news.lost |= d->news.lost;
    news.full |= d->news.full;
    news.moved |= d->news.moved;
    d->news = news;
    if (look) d->aside = aside;
    pthread_mutex_unlock(&d->lock);
    return news.lost || news.moved;
}

static bool look_at_directory(struct disk *d)
{
    pthread_mutex_lock(&d->directory_lock);
    bool urgent = collect_news(d, true);
    pthread_mutex_unlock(&d->directory_lock);
    return urgent;
}

static void perform(struct disk *d, const struct journal_batch *batch)
{
    struct directory_outcome f;
    bool is_log = batch->lane == JOURNAL_LANE_LOG;
    if (is_log) pthread_mutex_lock(&d->directory_lock);
    dun_err e = directory_perform(d->directory, batch, &f);
    if (e == DUN_OK) (void)collect_news(d, f.spare[0] != '\0');
    if (is_log) pthread_mutex_unlock(&d->directory_lock);
    disk_chores_log_set(&f, d->config);
    if (e == DUN_OK && f.aside[0] != '\0')
        dun_log(d->config->log, DUN_LOG_ERROR,
                "files_set_aside dir=%s/%s why=\"they may hold the only copy of some messages\" "
                "remedy=\"read them with dunlin store salvage, then free the space with dunlin "
                "store remove\"",
                d->config->store_dir, f.aside);
    if (e == DUN_OK) return;
    dun_log(d->config->log, DUN_LOG_ERROR,
            "disk_failed file=%s/%s offset=%" PRIu64 " why=\"%s: %s\" remedy=\"%s\"",
            d->config->store_dir, f.file, f.offset, f.call, strerror(f.error),
            remedy_of_failure(d, f.error));
    _exit(EXIT_DISK);
}

static void wake_core(const struct lane *lane)
{
    dun_err e = inbox_force(lane->disk->inbox,
                            (struct inbox_item){.type = CORE_SYNCED, .arg = lane->index});
    (void)e; /* the core has ended, and disk_stop() goes on */
}

static void perform_and_report(struct lane *lane, const struct journal_batch *batch)
{
    struct disk *d = lane->disk;
    uint64_t start_us = dun_clock_mono_us();
    perform(d, batch);
    uint64_t took_us = dun_clock_mono_us() - start_us;
    pthread_mutex_lock(&d->lock);
    lane->batch = NULL;
    lane->done = true;
    if (lane->index == JOURNAL_LANE_LOG) {
        d->recent_us = d->batches++ == 0 ? took_us : (7 * d->recent_us + took_us) / 8;
        d->batch_us += took_us;
    }
    pthread_cond_broadcast(&lane->changed);
    pthread_mutex_unlock(&d->lock);
    wake_core(lane);
}

static void *run(void *arg)
{
    struct lane *lane = arg;
    struct disk *d = lane->disk;
    bool looks = lane->index == JOURNAL_LANE_LOG;
    uint64_t look_ms = dun_clock_mono_ms() + LOOK_EVERY_MS;
    pthread_mutex_lock(&d->lock);
    while (!d->ending) {
        const struct journal_batch *batch = lane->batch;
        struct timespec until = {(time_t)(look_ms / 1000), (long)(look_ms % 1000) * 1000000};
        if (looks && dun_clock_mono_ms() >= look_ms) {
            pthread_mutex_unlock(&d->lock);
            if (look_at_directory(d)) wake_core(lane);
            look_ms = dun_clock_mono_ms() + LOOK_EVERY_MS;
            pthread_mutex_lock(&d->lock);
            if (d->aside.spare_count != 0) ask_for_chores(d);
        } else if (!looks && d->chores_due) {
            do_chores(d);
        } else if (batch != NULL) {
            pthread_mutex_unlock(&d->lock);
            perform_and_report(lane, batch);
            pthread_mutex_lock(&d->lock);
        } else if (looks) {
            (void)pthread_cond_clockwait(&lane->changed, &d->lock, CLOCK_MONOTONIC, &until);
        } else {
            pthread_cond_wait(&lane->changed, &d->lock);
        }
    }
    pthread_mutex_unlock(&d->lock);
    return NULL;
}

dun_err disk_create(struct loop *l, char *why, size_t why_size)
{
    char wrong[512];
    struct directory *directory = NULL;
    dun_err e = directory_open(&directory, l->config.store_dir, true, wrong, sizeof wrong);
    if (e != DUN_OK) {
        (void)snprintf(why, why_size, "store.dir: %s", wrong);
        return e;
    }
    if (wrong[0] != '\0')
        dun_log(l->config.log, DUN_LOG_WARN, "config_warning why=\"store.dir: %s\"", wrong);
    struct disk *d = dun_calloc(1, sizeof *d);
    *d = (struct disk){.config = &l->config, .directory = directory, .inbox = l->mail.urgent};
    pthread_mutex_init(&d->directory_lock, NULL);
    pthread_mutex_init(&d->lock, NULL);
    directory_report_progress(directory, &l->loading_ms);
    d->start_watchdog = disk_watchdog_start(directory, &l->config, DISK_WATCHDOG_START);
    (void)look_at_directory(d);
    spare_read_settings(directory_descriptor(directory), &d->settings);
    for (enum journal_lane i = 0; i < JOURNAL_LANES; i++) {
        d->lanes[i] = (struct lane){.disk = d, .index = i};
        pthread_cond_init(&d->lanes[i].changed, NULL);
    }
    for (struct lane *lane = d->lanes; lane < d->lanes + JOURNAL_LANES; lane++)
        dun_thread_require(pthread_create(&lane->thread, NULL, run, lane), "writing to store.dir");
    l->disk = d;
    return DUN_OK;
}

/* Passes on to the journal what concerns it, and returns all. */
static struct directory_news tell_journal(struct disk *d)
{
    pthread_mutex_lock(&d->lock);
    struct directory_news news = d->news;
    d->news.lost = false;
    pthread_mutex_unlock(&d->lock);
    journal_set_free(d->journal, news.free_bytes);
    if (!news.lost || news.moved) return news;
    dun_log(d->config->log, DUN_LOG_ERROR,
            "disk_files_lost dir=%s why=\"files were deleted or cut, so this peer writes all again "
            "from its memory\" remedy=\"find what did that, and keep it away from store.dir\"",
            d->config->store_dir);
    journal_files_lost(d->journal);
    d->settings.len = 0;
    d->settings_due = true;
    return news;
}

static bool take_done(struct lane *lane)
{
    pthread_mutex_lock(&lane->disk->lock);
    bool done = lane->done;
    lane->done = false;
    pthread_mutex_unlock(&lane->disk->lock);
    return done;
}

static void wait_until_idle(struct disk *d)
{
    pthread_mutex_lock(&d->lock);
    for (struct lane *lane = d->lanes; lane < d->lanes + JOURNAL_LANES; lane++)
        while (lane->batch != NULL ||
               (lane->index == JOURNAL_LANE_COMPACTION && (d->chores_due || d->does_chores)))
            pthread_cond_wait(&lane->changed, &d->lock);
    pthread_mutex_unlock(&d->lock);
}

void disk_unload(struct disk *d)
{
    wait_until_idle(d);
    for (struct lane *lane = d->lanes; lane < d->lanes + JOURNAL_LANES; lane++)
        (void)take_done(lane);
    journal_destroy(d->journal);
    d->journal = NULL;
}

void disk_destroy(struct disk *d)
{
    if (d == NULL) return;
    disk_watchdog_stop(d->start_watchdog);
    disk_unload(d);
    pthread_mutex_lock(&d->lock);
    d->ending = true;
    pthread_mutex_unlock(&d->lock);
    for (struct lane *lane = d->lanes; lane < d->lanes + JOURNAL_LANES; lane++) {
        pthread_cond_broadcast(&lane->changed);
        pthread_join(lane->thread, NULL);
        pthread_cond_destroy(&lane->changed);
    }
    pthread_mutex_destroy(&d->lock);
    pthread_mutex_destroy(&d->directory_lock);
    directory_close(d->directory);
    dun_buf_deinit(&d->settings);
    dun_free(d);
}

static void log_report(const struct disk *d, const struct journal_report *r, bool copied,
                       uint64_t took_ms)
{
    static const char *const states[] = {[JOURNAL_EMPTY] = "empty",
                                         [JOURNAL_COMPLETE] = "complete",
                                         [JOURNAL_SHORT] = "incomplete",
                                         [JOURNAL_DAMAGED] = "damaged"};
    const struct loop_config *c = d->config;
    dun_log(c->log, DUN_LOG_INFO,
            "disk_read dir=%s state=%s sync=%s bytes=%" PRIu64 " torn=%d ms=%" PRIu64, c->store_dir,
            states[r->verdict], c->store_sync_always ? "always" : "background",
            r->log_bytes + r->snapshot_bytes, r->torn, took_ms);
    if (r->verdict == JOURNAL_DAMAGED)
        dun_log(c->log, DUN_LOG_ERROR,
                "disk_damaged file=%s/%s offset=%" PRIu64
                " why=\"%s\" remedy=\"check the disk; if there are "
                "other voters, this peer sets the files aside, keeps their intact part under a new "
                "id, and fetches the rest\"",
                c->store_dir, r->file, r->offset, r->why);
    else if (r->verdict == JOURNAL_SHORT)
        dun_log(
            c->log, DUN_LOG_WARN,
            "disk_incomplete dir=%s why=\"%s, so this peer votes under a new id\" remedy=\"%s\"",
            c->store_dir,
            r->restored ? "the files were restored"
            : copied    ? "the files are a copy"
                        : "the last writes may be missing",
            c->store_restored ? "leave --restored out of the next start"
            : r->restored ? "none needed; to take the cluster back in time, restore at every voter"
                          : "none needed: it fetches them from the others, or clients are told");
}

dun_err disk_load(struct disk *d, struct node_config *nc, bool discard, char *why, size_t why_size)
{
    DUN_ASSERT(d->journal == NULL);
    char wrong[512];
    struct journal_report report;
    uint64_t start_ms = dun_clock_mono_ms();
    struct journal_config c = {.store = nc->store,
                               .name = nc->name,
                               .id = {loop_random() | 1, loop_random()},
                               .always = d->config->store_sync_always,
                               .restored = d->config->store_restored && !discard,
                               .discard = discard,
                               .earlier_settings = &d->settings,
                               .wall_ms = dun_clock_wall_ms()};
    pthread_mutex_lock(&d->directory_lock);
    c.copied = !discard && birth_shows_copy(directory_descriptor(d->directory));
    dun_err e = directory_read(d->directory, &c, &d->journal, &report, wrong, sizeof wrong);
    bool large = e != DUN_OK || directory_is_large_enough(d->directory, d->config->store_memory,
                                                          wrong, sizeof wrong);
    pthread_mutex_unlock(&d->directory_lock);
    if (e != DUN_OK) {
        (void)snprintf(why, why_size, "store.dir: %s", wrong);
        return DUN_E_CONFIG;
    }
    log_report(d, &report, c.copied, dun_clock_mono_ms() - start_ms);
    disk_chores_log_loss(&report.loss, d->config);
    d->store = nc->store;
    d->settings_due = true;
    if (!large)
        dun_log(d->config->log, DUN_LOG_WARN,
                "disk_small dir=%s why=\"%s\" remedy=\"provide more, or lower store.max_memory\"",
                d->config->store_dir, wrong);
    d->damaged = report.verdict == JOURNAL_DAMAGED && !report.restored;
    nc->journal = d->journal;
    nc->id = journal_id(d->journal);
    return DUN_OK;
}

static void perform_next(struct disk *d)
{
    uint64_t woken[DUN_GROUPS_MAX / 64];
    const struct journal_batch *batch =
        journal_take(d->journal, dun_clock_mono_ms(), dun_clock_wall_ms());
    perform(d, batch);
    (void)tell_journal(d);
    journal_done(d->journal, batch->lane, dun_clock_mono_ms(), woken);
}

static void perform_all_due(struct disk *d)
{
    while (journal_due(d->journal, dun_clock_mono_ms(), dun_clock_wall_ms()))
        perform_next(d);
}

static bool make_reserve(struct disk *d)
{
    pthread_mutex_lock(&d->directory_lock);
    struct directory_outcome outcome = {0};
    bool made = directory_make_reserve(d->directory);
    while (!made && directory_give_up_spare(d->directory, &outcome))
        made = directory_make_reserve(d->directory);
    disk_chores_log_set(&outcome, d->config);
    (void)collect_news(d, false);
    pthread_mutex_unlock(&d->directory_lock);
    pthread_mutex_lock(&d->lock);
    d->news.full = !made;
    pthread_mutex_unlock(&d->lock);
    (void)tell_journal(d);
    return made;
}

/* The files have all that this peer holds. */
static _Noreturn void end_when_full(const struct disk *d)
{
    dun_log(d->config->log, DUN_LOG_ERROR,
            "disk_failed file=%s/%s offset=0 why=\"No space left on device\" remedy=\"make room or "
            "lower store.max_memory, and start this peer again; it has written all that it holds\"",
            d->config->store_dir, "reserve");
    _exit(EXIT_DISK);
}

dun_err disk_start(struct disk *d, const struct node *node, char *why, size_t why_size)
{
    struct node_status status;
    node_status(node, &status);
    if (d->damaged && status.voter && status.voters == 1) {
        char word[DUN_SHELL_WORD_SIZE];
        (void)snprintf(
            why, why_size,
            "store.dir: %s is damaged, and no other voter has a copy. No file was changed. "
            "Restore a backup, or go on with what is intact: dunlin store accept %s",
            d->config->store_dir, dun_text_shell_word(d->config->store_dir, "DIR", word));
        return DUN_E_CONFIG;
    }
    if (!make_reserve(d) && !journal_will_shrink(d->journal)) end_when_full(d);
    while (journal_starting(d->journal))
        perform_next(d);
    if (tell_journal(d).full) {
        perform_all_due(d);
        if (!make_reserve(d)) {
            journal_stop(d->journal);
            perform_all_due(d);
            end_when_full(d);
        }
    }
    record_settings(d);
    wait_until_idle(d);
    pthread_mutex_lock(&d->directory_lock);
    directory_report_progress(d->directory, NULL);
    birth_record(directory_descriptor(d->directory));
    dun_err e = directory_end_restore(d->directory);
    if (e != DUN_OK)
        (void)snprintf(why, why_size,
                       "store.dir: %s/restored cannot be removed: %s; check the disk",
                       d->config->store_dir, strerror(errno));
    pthread_mutex_unlock(&d->directory_lock);
    disk_watchdog_stop(d->start_watchdog);
    d->start_watchdog = NULL;
    return e;
}

void disk_stop(struct disk *d, struct node *node)
{
    uint64_t woken[DUN_GROUPS_MAX / 64];
    struct disk_watchdog *watchdog =
        disk_watchdog_start(d->directory, d->config, DISK_WATCHDOG_STOP);
    wait_until_idle(d);
    (void)look_at_directory(d);
    (void)tell_journal(d);
    for (enum journal_lane i = 0; i < JOURNAL_LANES; i++)
        if (take_done(&d->lanes[i])) journal_done(d->journal, i, dun_clock_mono_ms(), woken);
    node_journal_update(node);
    journal_stop(d->journal);
    perform_all_due(d);
    record_settings(d);
    wait_until_idle(d);
    birth_record(directory_descriptor(d->directory));
    disk_watchdog_stop(watchdog);
}

void disk_before_reload(struct disk *d, const struct store_namespace *list, uint32_t count)
{
    struct shrink_loss loss = journal_before_reload(d->journal, list, count);
    disk_chores_log_loss(&loss, d->config);
    d->settings_due = true;
}

bool disk_attend(struct disk *d, enum journal_lane lane, struct node *node)
{
    /* The journal must learn of lost files before their batch counts. So `done` is read first. */
    pthread_mutex_lock(&d->lock);
    bool done = d->lanes[lane].done;
    pthread_mutex_unlock(&d->lock);
    struct directory_news news = tell_journal(d);
    if (!news.full && !news.moved) return done && take_done(&d->lanes[lane]);
    if (news.moved)
        dun_log(
            d->config->log, DUN_LOG_ERROR,
            "disk_failed file=%s offset=0 why=\"the path no longer leads to this peer's files\" "
            "remedy=\"put the directory or its volume back, and start this peer again\"",
            d->config->store_dir);
    disk_stop(d, node);
    if (news.moved) _exit(EXIT_DISK);
    end_when_full(d);
}

void disk_write(struct disk *d, const struct journal_batch *batch)
{
    struct lane *lane = &d->lanes[batch->lane];
    pthread_mutex_lock(&d->lock);
    DUN_ASSERT(lane->batch == NULL && !lane->done);
    lane->batch = batch;
    if (batch->lane == JOURNAL_LANE_LOG) d->looks = 0;
    pthread_mutex_unlock(&d->lock);
    pthread_cond_broadcast(&lane->changed);
}

static void warn_of_slowness(struct disk *d, const struct journal_stats *s, uint64_t now_ms)
{
    const struct loop_config *c = d->config;
    if (dun_log_due(&d->slow_log, now_ms, WARN_AGAIN_MS))
        dun_log(c->log, DUN_LOG_WARN,
                "disk_slow dir=%s ms=%" PRIu64 " why=\"a write and its syncs take this long, so "
                "%s\" remedy=\"check the disk, and what else uses it\"",
                c->store_dir, s->batch_ms,
                s->always ? "publishes wait whenever the majority needs this peer"
                          : "a crash would lose that much of this peer's copy");
}

/* A voter that can sync nothing is of no use, but its heartbeats would keep it from being replaced.
 * Unless it @lags behind a majority, it stays: the cluster needs it, and with `background` the last
 * messages may be in memory only. */
static void end_if_hung(struct disk *d, bool lags)
{
    d->looks = lags ? d->looks + 1 : 0;
    if (d->looks < HUNG_LOOKS) return;
    dun_log(
        d->config->log, DUN_LOG_ERROR,
        "disk_failed file=%s offset=0 why=\"a write has not ended for 30 s\" remedy=\"check the "
        "disk, and start this peer again; the others take over its groups\"",
        d->config->store_dir);
    _exit(EXIT_DISK);
}

void disk_status(struct disk *d, const struct node_status *n, struct hub_disk *out)
{
    struct journal_stats s;
    uint64_t now_ms = dun_clock_mono_ms();
    if (d->journal == NULL) return;
    record_settings(d);
    journal_stats(d->journal, now_ms, &s);
    pthread_mutex_lock(&d->lock);
    *out = (struct hub_disk){.sync = s.always ? "always" : "background",
                             .unused = s.in_use ? NULL : "the first write has not ended yet",
                             .in_use = s.in_use,
                             .bytes = s.bytes,
                             .free_bytes = d->news.free_bytes,
                             .aside_count = d->aside.count,
                             .spare_count = d->aside.spare_count,
                             .aside_bytes = d->aside.bytes,
                             .backlog_bytes = s.backlog_bytes,
                             .written_bytes = s.written_bytes,
                             .snapshots = s.snapshots,
                             .syncs = d->batches,
                             .sync_us = d->batch_us,
                             .recent_us = d->recent_us};
    (void)snprintf(out->spare, sizeof out->spare, "%s", d->aside.oldest_spare);
    bool writes = d->lanes[JOURNAL_LANE_LOG].batch != NULL;
    if (writes && s.batch_ms >= SLOW_MS) out->recent_us = s.batch_ms * 1000;
    if (writes && s.age_ms >= JOURNAL_HUNG_MS) out->hung_s = s.age_ms / 1000;
    if (writes) end_if_hung(d, n->disk_lags);
    pthread_mutex_unlock(&d->lock);
    if (s.batch_ms >= SLOW_MS || (writes && out->recent_us / 1000 > SLOW_AVERAGE_MS))
        warn_of_slowness(d, &s, now_ms);
}
