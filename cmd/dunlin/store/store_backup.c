/* cmd/dunlin/store/store_backup.c: see the header. */
#include "cmd/dunlin/store/store_backup.h"

#include "cmd/args.h"
#include "cmd/dunlin/saved_output.h"
#include "cmd/dunlin/store/earlier_backup.h"
#include "cmd/dunlin/table.h"
#include "transport/codec/json_obj.h"
#include "transport/disk/backup_restore.h"
#include "transport/disk/backup_scan.h"
#include "transport/disk/backup_take.h"
#include "transport/disk/durable.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* ---- signals ---- */

static const int stop_signals[] = {SIGTERM, SIGINT, SIGHUP};

/* These are set before a handler can run. */
static char temporary[PATH_MAX + sizeof ".XXXXXX"];
static int restore_input, unreadable_input;

static volatile sig_atomic_t caught_signal;

/* A signal that is ignored, as under nohup, stays so. */
static void handle_stop_signals(void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART}, before;
    for (size_t i = 0; i < DUN_COUNT(stop_signals); i++)
        if (sigaction(stop_signals[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            (void)sigaction(stop_signals[i], &action, NULL);
}

static void mask_stop_signals(int how)
{
    sigset_t set;
    sigemptyset(&set);
    for (size_t i = 0; i < DUN_COUNT(stop_signals); i++)
        sigaddset(&set, stop_signals[i]);
    (void)pthread_sigmask(how, &set, NULL);
}

static _Noreturn void end_by_signal(int number)
{
    (void)signal(number, SIG_DFL);
    mask_stop_signals(SIG_UNBLOCK);
    (void)raise(number);
    _exit(128 + number); /* the first process of a container survives that */
}

static void abandon_backup(int number)
{
    (void)unlink(temporary);
    end_by_signal(number);
}

/* The restore's next read fails, so it cleans up as after any error. If it has read all, it finishes. */
static void abandon_restore(int number)
{
    caught_signal = number;
    (void)dup2(unreadable_input, restore_input);
}

/* ---- what a backup says about itself ---- */

enum { TIME_TEXT_SIZE = 32 };

static const char *time_text(uint64_t wall_ms, char out[TIME_TEXT_SIZE])
{
    struct tm utc;
    bool known = gmtime_r(&(time_t){(time_t)(wall_ms / 1000)}, &utc) != NULL &&
                 strftime(out, TIME_TEXT_SIZE, "%Y-%m-%dT%H:%M:%SZ", &utc) != 0;
    return known ? out : "unknown";
}

static void print_summary(FILE *to, const struct backup_summary *s)
{
    char id[DUN_ID_TEXT_SIZE], taken[TIME_TEXT_SIZE];
    if (s->wall_ms == 0) {
        (void)fputs(
            "taken      by a release that recorded no cluster, time or number of messages\n", to);
        return;
    }
    (void)fprintf(to, "cluster    %s\ntaken      %s\nmessages   %" PRIu64 "\n",
                  dun_id_is_none(s->cluster) ? "without an id" : dun_id_text(s->cluster, id),
                  time_text(s->wall_ms, taken), s->messages);
    if (s->groups != DUN_GROUPS_DEFAULT)
        (void)fprintf(to, "warning    it was forced, and holds only %" PRIu64 " of %d groups\n",
                      s->groups, DUN_GROUPS_DEFAULT);
}

/* ---- backup ---- */

struct backup_job {
    const char *dir;
    bool force;
    struct journal_report report;
    struct backup_summary summary;
};

static int take_backup(struct backup_job *job, int out)
{
    char why[512];
    dun_err e =
        backup_take(job->dir, out, job->force, &job->report, &job->summary, why, sizeof why);
    if (e == DUN_OK) return EXIT_FINE;
    return args_fail(e == DUN_E_MALFORMED ? EXIT_REFUSED : EXIT_SYSTEM, "%s", why);
}

static int fail_on(const char *file)
{
    return args_fail(EXIT_SYSTEM, "%s: %s; %s", file, strerror(errno), remedy_of(errno));
}

/* Returns EXIT_FINE if @file is absent, or is an earlier backup. */
static int check_replaceable(const char *file)
{
    uint8_t start[64];
    struct backup_item item;
    struct stat st;
    size_t used = 0;
    if (lstat(file, &st) != 0) return EXIT_FINE;
    if (S_ISREG(st.st_mode)) {
        int fd = open(file, O_RDONLY | O_CLOEXEC);
        ssize_t len = fd < 0 ? -1 : read(fd, start, sizeof start);
        int status = len < 0 ? fail_on(file) : EXIT_FINE;
        if (fd >= 0) close(fd);
        if (len < 0 || backup_read(&(struct backup_stream){0}, dun_slice(start, (size_t)len), &item,
                                   &used) != DUN_E_UNKNOWN)
            return status;
    }
    return args_fail(EXIT_USAGE,
                     "%s exists, and is no backup to replace; use: store backup DIR FILE", file);
}

static bool lies_in(const char *dir, const char *file)
{
    struct stat ours, its;
    struct dun_buf copy = {0};
    dun_buf_add(&copy, file, strlen(file) + 1);
    bool same = stat(dir, &ours) == 0 && stat(dirname((char *)copy.data), &its) == 0 &&
                ours.st_dev == its.st_dev && ours.st_ino == its.st_ino;
    dun_buf_deinit(&copy);
    return same;
}

/* An earlier backup of that name stays until the new one is complete and synced. */
static int back_up_to_file(struct backup_job *job, const char *file)
{
    if (lies_in(job->dir, file))
        return args_fail(EXIT_USAGE, "%s lies in the data directory; name a place outside it",
                         file);
    int status = check_replaceable(file);
    if (status != EXIT_FINE) return status;
    (void)snprintf(temporary, sizeof temporary, "%.*s.XXXXXX", PATH_MAX, file);
    mask_stop_signals(SIG_BLOCK);
    int out = mkostemp(temporary, O_CLOEXEC); /* for its owner only */
    if (out >= 0) handle_stop_signals(abandon_backup);
    mask_stop_signals(SIG_UNBLOCK);
    if (out < 0) return fail_on(file);
    status = take_backup(job, out);
    if (status == EXIT_FINE && fsync(out) != 0) status = fail_on(file);
    if (status == EXIT_FINE)
        status =
            earlier_backup_spare(file, &(struct new_backup){job->dir, job->summary,
                                                            lseek(out, 0, SEEK_CUR), job->force});
    if (status == EXIT_FINE && rename(temporary, file) != 0) status = fail_on(file);
    if (status != EXIT_FINE) (void)unlink(temporary);
    if (status == EXIT_FINE && durable_sync(out) != 0) status = fail_on(file);
    close(out);
    return status;
}

int store_backup(const char *dir, const char *file, bool force)
{
    struct backup_job job = {.dir = dir, .force = force};
    struct stat st;
    bool piped = strcmp(file, "-") == 0;
    if (piped && isatty(STDOUT_FILENO))
        return args_fail(
            EXIT_USAGE, "a backup is no text; redirect it, and in a container ask for no terminal");
    /* A shell has made that file under its own umask. */
    if (piped && fstat(STDOUT_FILENO, &st) == 0 && S_ISREG(st.st_mode))
        (void)fchmod(STDOUT_FILENO, st.st_mode & S_IRWXU);
    int status = piped ? take_backup(&job, STDOUT_FILENO) : back_up_to_file(&job, file);
    if (status == EXIT_FINE && piped) status = saved_output_sync();
    if (status != EXIT_FINE) return status;
    (void)fprintf(stderr, "backed up %" PRIu64 " bytes of %s, after %" PRIu64 " operations\n",
                  job.report.log_bytes + job.report.snapshot_bytes, job.report.end.name,
                  job.report.operations);
    print_summary(stderr, &job.summary);
    return status;
}

/* ---- check, restore, accept and reset ---- */

static int open_backup(const char *file)
{
    return strcmp(file, "-") == 0 ? dup(STDIN_FILENO) : open(file, O_RDONLY | O_CLOEXEC);
}

struct contents {
    uint64_t files, bytes;
    struct backup_summary summary;
    const char *refusal; /* NULL: the backup is intact */
};

static int count_item(void *arg, struct backup_item item)
{
    struct contents *c = arg;
    if (item.type == BACKUP_FILE) c->files++;
    if (item.type == BACKUP_SUMMARY) c->summary = item.summary;
    if (item.type == BACKUP_BYTES) c->bytes += item.bytes.len;
    return 0;
}

static void print_contents_text(const struct contents *c)
{
    if (c->refusal != NULL)
        printf("state      unusable: %s\n", c->refusal);
    else
        printf("state      intact: a whole backup, which dunlin store restore accepts\n"
               "holds      %" PRIu64 " files, %" PRIu64 " bytes\n",
               c->files, c->bytes);
    if (c->refusal == NULL) print_summary(stdout, &c->summary);
}

static void print_contents_json(const struct contents *c)
{
    struct dun_buf b = {0};
    struct json_obj o = json_obj_begin(&b);
    json_obj_str(&o, "state", c->refusal != NULL ? "unusable" : "intact");
    if (c->refusal != NULL) {
        json_obj_str(&o, "why", c->refusal);
    } else {
        json_obj_u64_always(&o, "files", c->files);
        json_obj_u64_always(&o, "bytes", c->bytes);
    }
    if (c->refusal == NULL && c->summary.wall_ms != 0) {
        char id[DUN_ID_TEXT_SIZE], taken[TIME_TEXT_SIZE];
        json_obj_text(&o, "cluster", dun_slice_str(dun_id_text(c->summary.cluster, id)));
        json_obj_str(&o, "taken", time_text(c->summary.wall_ms, taken));
        json_obj_u64_always(&o, "messages", c->summary.messages);
        json_obj_u64_always(&o, "groups", c->summary.groups);
    }
    print_json_line(&o);
}

int store_check_backup(const char *file, bool json)
{
    struct contents contents = {0};
    if (strcmp(file, "-") == 0 && isatty(STDIN_FILENO))
        return args_fail(EXIT_USAGE, "- reads a backup from standard input; redirect that");
    int in = open_backup(file);
    if (in < 0) return fail_on(file);
    dun_err e = backup_scan(in, count_item, &contents, &contents.refusal);
    int status = e == DUN_OK ? EXIT_FINE : EXIT_REFUSED;
    if (e == DUN_E_IO)
        status = fail_on(file);
    else
        (json ? print_contents_json : print_contents_text)(&contents);
    close(in);
    return status;
}

/* Returns NULL after it has reported an error. */
static struct directory *open_for_writing(const char *dir)
{
    char why[512];
    struct directory *d = NULL;
    if (directory_open(&d, dir, true, why, sizeof why) != DUN_OK)
        (void)args_fail(EXIT_SYSTEM, "%s", why);
    else if (why[0] != '\0')
        (void)args_fail(EXIT_FINE, "warning: %s", why);
    return d;
}

int store_restore(const char *dir, const char *file, bool replace)
{
    char why[512], aside[ASIDE_NAME_SIZE];
    struct stat st;
    if (stat(dir, &st) == 0 && !S_ISDIR(st.st_mode))
        return args_fail(EXIT_USAGE, "%s is no directory; use: store restore DIR FILE", dir);
    struct directory *d = open_for_writing(dir);
    if (d == NULL) return EXIT_SYSTEM;
    int in = open_backup(file);
    int status = in < 0 ? fail_on(file) : EXIT_FINE;
    if (in >= 0) {
        struct backup_summary summary = {0};
        restore_input = in;
        unreadable_input = directory_descriptor(d);
        handle_stop_signals(abandon_restore);
        dun_err e = backup_restore(d, dir, in, file, replace, &summary, aside, why, sizeof why);
        handle_stop_signals(SIG_DFL);
        if (e != DUN_OK && caught_signal != 0) end_by_signal(caught_signal);
        if (e == DUN_OK) print_summary(stdout, &summary);
        if (e != DUN_OK) status = args_fail(e == DUN_E_IO ? EXIT_SYSTEM : EXIT_REFUSED, "%s", why);
        if (aside[0] != '\0') printf("the former files are in %s/%s\n", dir, aside);
        close(in);
    }
    if (status == EXIT_FINE)
        printf(
            "restored %s\nRestore at every voter before you start any. The cluster waits for one "
            "that was left out, and a majority that was left out keeps its history.\n",
            dir);
    directory_close(d);
    return status;
}

int store_accept(const char *dir)
{
    int status = EXIT_FINE;
    struct directory *d = open_for_writing(dir);
    if (d == NULL) return EXIT_SYSTEM;
    if (backup_mark_restored(d) == 0)
        puts("The next start takes a new id, and goes on from what is intact. It sets damaged "
             "files aside.");
    else if (errno == ENOENT)
        status = args_fail(EXIT_REFUSED, "%s has no files of a peer", dir);
    else
        status = fail_on(dir);
    directory_close(d);
    return status;
}

int store_reset_directory(const char *dir)
{
    char aside[ASIDE_NAME_SIZE];
    int status = EXIT_FINE;
    struct directory *d = open_for_writing(dir);
    if (d == NULL) return EXIT_SYSTEM;
    if (backup_reset(d, aside) == 0)
        printf("The files are now in %s/%s. The peer starts empty.\n", dir, aside);
    else if (errno == ENOENT)
        printf("%s has no files of a peer, so the peer starts empty.\n", dir);
    else
        status = fail_on(dir);
    directory_close(d);
    return status;
}
