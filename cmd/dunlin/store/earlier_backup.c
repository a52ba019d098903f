/* cmd/dunlin/store/earlier_backup.c: see the header. */
#include "cmd/dunlin/store/earlier_backup.h"

#include "cmd/args.h"
#include "transport/disk/backup_scan.h"
#include "transport/disk/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { NEWEST_KEPT = 7, KEPT_NAME_SIZE = PATH_MAX + 64 };

static int stop_at_summary(void *summary, struct backup_item item)
{
    *(struct backup_summary *)summary = item.summary;
    return item.type == BACKUP_SUMMARY ? -1 : 0;
}

/* Returns zeros for a backup without a summary. */
static struct backup_summary read_summary(const char *file)
{
    struct backup_summary summary = {0};
    const char *refusal = NULL;
    int in = open(file, O_RDONLY | O_CLOEXEC);
    if (in < 0) return summary;
    dun_err e = backup_scan(in, stop_at_summary, &summary, &refusal);
    close(in);
    return e == DUN_E_CLOSED ? summary : (struct backup_summary){0};
}

static off_t size_of(const char *file)
{
    struct stat st;
    return lstat(file, &st) == 0 ? st.st_size : 0;
}

/* A history that shrinks every weekend must not fill the disk. This makes room for one more file. */
static void remove_oldest(const char *file)
{
    struct dun_buf pattern = {0};
    glob_t found = {0};
    for (const char *c = file; *c != '\0'; c++)
        dun_buf_printf(&pattern, "%s%c", strchr("\\*?[", *c) != NULL ? "\\" : "", *c);
    dun_buf_str(&pattern, ".before-????????T??????Z");
    dun_buf_byte(&pattern, 0);
    if (glob((char *)pattern.data, 0, NULL, &found) == 0) {
        size_t largest = 0;
        for (size_t i = 0; i < found.gl_pathc; i++)
            if (size_of(found.gl_pathv[i]) > size_of(found.gl_pathv[largest])) largest = i;
        for (size_t i = 0; i + NEWEST_KEPT <= found.gl_pathc; i++)
            if (i != largest && unlink(found.gl_pathv[i]) == 0)
                (void)args_fail(EXIT_FINE, "removed %s, since %d newer ones are kept",
                                found.gl_pathv[i], NEWEST_KEPT);
    }
    globfree(&found);
    dun_buf_deinit(&pattern);
}

static int keep_as(const char *file, const char *kept, const char *why)
{
    if (link(file, kept) != 0 && (errno == EEXIST || rename(file, kept) != 0))
        return args_fail(EXIT_SYSTEM, "%s: %s; %s", kept, strerror(errno), remedy_of(errno));
    return args_fail(EXIT_FINE, "warning: the earlier backup %s, so it is kept as %s", why, kept);
}

static int keep_by_time(const char *file, const char *why)
{
    char kept[KEPT_NAME_SIZE], stamp[20] = "";
    time_t at = time(NULL);
    do {
        struct tm utc;
        if (gmtime_r(&at, &utc) != NULL)
            (void)strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%SZ", &utc);
        (void)snprintf(kept, sizeof kept, "%.*s.before-%s", PATH_MAX, file, stamp);
        at++;
    } while (access(kept, F_OK) == 0);
    remove_oldest(file);
    return keep_as(file, kept, why);
}

/* Voters that lose their disks, and lack cluster.existing, found a new cluster that has all groups. */
static int spare_other_cluster(const char *file, const struct backup_summary *earlier,
                               const struct new_backup *next)
{
    static const char why[] = "has another cluster id";
    char id[DUN_ID_TEXT_SIZE], kept[KEPT_NAME_SIZE];
    if (next->summary.messages == 0)
        return args_fail(EXIT_REFUSED,
                         "%s holds no message, and %s holds %" PRIu64
                         " of another cluster; name another file, or add --force",
                         next->dir, file, earlier->messages);
    (void)snprintf(kept, sizeof kept, "%.*s.%s", PATH_MAX, file,
                   dun_id_is_none(earlier->cluster) ? "without-id"
                                                    : dun_id_text(earlier->cluster, id));
    return access(kept, F_OK) == 0 ? keep_by_time(file, why) : keep_as(file, kept, why);
}

int earlier_backup_spare(const char *file, const struct new_backup *next)
{
    char why[128];
    off_t bytes = size_of(file);
    if (bytes == 0) return EXIT_FINE;
    struct backup_summary earlier = read_summary(file);
    uint64_t messages = next->summary.messages;
    /* A restore changes only the first half of a cluster's id. */
    if (!next->force && earlier.messages != 0 && earlier.cluster.lo != next->summary.cluster.lo)
        return spare_other_cluster(file, &earlier, next);
    if (earlier.messages > 2 * messages)
        (void)snprintf(why, sizeof why, "has more messages (%" PRIu64 ", and now %" PRIu64 ")",
                       earlier.messages, messages);
    else if (bytes > 2 * next->bytes)
        (void)snprintf(why, sizeof why, "is much larger (%jd bytes, and now %jd)", (intmax_t)bytes,
                       (intmax_t)next->bytes);
    else if (earlier.wall_ms == 0 && messages == 0)
        (void)snprintf(why, sizeof why, "may have messages, while this one has none");
    else
        return EXIT_FINE;
    return keep_by_time(file, why);
}
