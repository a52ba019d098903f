/* cmd/dunlin/dev/dev_data.c: the --data-dir of `dunlin dev`. It holds a data directory for each voter,
 * and a symbolic link "voters" whose target is their number.
 * Why record the number: the files remember their voters, so fewer peers would wait for the others,
 * and more would not vote. Counting the directories would fail once someone deletes one, to see how
 * the cluster repairs it. Why a link: it is written in one step, and so is never half there. */
#include "cmd/dunlin/dev/dev.h"

#include "cmd/args.h"
#include "transport/disk/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

static const char count_link[] = "voters";

_Static_assert(DUN_VOTERS_MAX <= 9, "the number of voters is one digit");

static int fail_on(const char *dir, const char *name)
{
    return args_fail(EXIT_SYSTEM, "dev: --data-dir: cannot use %s%s%s: %s", dir,
                     name[0] != '\0' ? "/" : "", name, strerror(errno));
}

static bool sync_directory(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool synced = fd >= 0 && durable_sync(fd) == 0;
    if (fd >= 0) close(fd);
    return synced;
}

bool dev_make_directories(const char *dir)
{
    char path[PATH_MAX];
    for (size_t end = 1; end <= strlen(dir); end++) {
        if (dir[end] != '/' && dir[end] != '\0') continue;
        (void)snprintf(path, sizeof path, "%.*s", (int)end, dir);
        if (mkdir(path, 0777) == 0 ? !sync_directory(path) : errno != EEXIST) return false;
    }
    return true;
}

static int adopt_voter_count(struct dev_plan *plan, int fd)
{
    const char *dir = plan->data_dir;
    char text[2];
    if (faccessat(fd, "head", F_OK, 0) == 0 && faccessat(fd, "reserve", F_OK, 0) == 0)
        return args_fail(EXIT_USAGE,
                         "dev: %s is the data directory of one peer; --data-dir needs a "
                         "directory of its own",
                         dir);
    ssize_t len = readlinkat(fd, count_link, text, sizeof text);
    if (len < 0 && errno == ENOENT) return EXIT_FINE;
    if (len != 1 || text[0] < '1' || text[0] > '0' + DUN_VOTERS_MAX)
        return args_fail(EXIT_USAGE,
                         "dev: %s/%s is not the link that dunlin dev made; remove it, or use "
                         "another --data-dir",
                         dir, count_link);
    unsigned count = (unsigned)(text[0] - '0');
    if (plan->voter_count != 0 && plan->voter_count != count)
        return args_fail(EXIT_USAGE,
                         "dev: %s holds a cluster of --peers %u, not %u; leave out --peers, or use "
                         "another --data-dir",
                         dir, count, (unsigned)plan->voter_count);
    plan->voter_count = count;
    return EXIT_FINE;
}

int dev_data_open(struct dev_plan *plan, int *lock_fd)
{
    const char *dir = plan->data_dir;
    if (dir[0] == '\0' || strlen(dir) >= PATH_MAX - DEV_NAME_SIZE)
        return args_fail(EXIT_USAGE, "dev: the path in --data-dir is %s",
                         dir[0] == '\0' ? "empty" : "too long");
    *lock_fd = dev_make_directories(dir) ? open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
    if (*lock_fd < 0) return fail_on(dir, "");
    if (flock(*lock_fd, LOCK_EX | LOCK_NB) == 0) return adopt_voter_count(plan, *lock_fd);
    if (errno != EWOULDBLOCK) return fail_on(dir, "");
    return args_fail(EXIT_SYSTEM,
                     "dev: another dunlin dev or peer is using %s; stop it, or use another "
                     "--data-dir",
                     dir);
}

int dev_data_fill(const struct dev_plan *plan, int lock_fd)
{
    const char count[] = {(char)('0' + plan->voter_count), '\0'};
    if (symlinkat(count, lock_fd, count_link) != 0 && errno != EEXIST)
        return fail_on(plan->data_dir, count_link);
    for (uint32_t i = 0; i < plan->voter_count; i++)
        if (mkdirat(lock_fd, plan->peers[i].name, 0700) != 0 && errno != EEXIST)
            return fail_on(plan->data_dir, plan->peers[i].name);
    return durable_sync(lock_fd) == 0 ? EXIT_FINE : fail_on(plan->data_dir, "");
}
