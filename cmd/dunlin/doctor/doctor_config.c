/* cmd/dunlin/doctor/doctor_config.c: the peer's configuration, as the peer itself reads it.
 * Why ask dunlind: the file is only one of its sources, and defaults depend on other values.
 * `dunlind --print-config` has all of them, each key on a line of its own. */
#include "cmd/dunlin/doctor/doctor.h"

#include "base/text.h"
#include "cmd/dunlin/sibling.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CONFIG_TEXT_MAX = 1 << 20, LINE_MAX_BYTES = 400 };

/* ---- the variables of the running peer ---- */

/* Reads the file, and appends a NUL. */
static bool read_file(const char *path, struct dun_buf *out)
{
    char part[4096];
    FILE *f = fopen(path, "re");
    if (f == NULL) return false;
    for (size_t n; out->len < CONFIG_TEXT_MAX && (n = fread(part, 1, sizeof part, f)) > 0;)
        dun_buf_add(out, part, n);
    (void)fclose(f);
    dun_buf_byte(out, '\0');
    return true;
}

/* Reads /proc/PID/NAME, a list of strings that each end with a NUL. */
static bool read_strings(pid_t pid, const char *name, struct dun_buf *out)
{
    char path[64];
    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    return read_file(path, out);
}

uint32_t doctor_find_peers(pid_t out[DOCTOR_PEERS_MAX])
{
    uint32_t count = 0;
    DIR *dir = opendir("/proc");
    if (dir == NULL) return 0;
    for (struct dirent *e; count < DOCTOR_PEERS_MAX && (e = readdir(dir)) != NULL;) {
        struct dun_buf name = {0};
        if (!isdigit((unsigned char)e->d_name[0])) continue;
        pid_t pid = (pid_t)atoi(e->d_name);
        if (read_strings(pid, "comm", &name) && strcmp((const char *)name.data, "dunlind\n") == 0)
            out[count++] = pid;
        dun_buf_deinit(&name);
    }
    closedir(dir);
    return count;
}

static bool was_started_with(pid_t pid, const struct stat *config)
{
    struct dun_buf words = {0};
    const char *file = NULL, *before = "";
    char path[4200];
    struct stat st;
    if (!read_strings(pid, "cmdline", &words)) return false;
    for (struct dun_slice rest = dun_buf_view(&words); rest.len > 0;) {
        const char *word = (const char *)dun_slice_take(&rest, '\0').data;
        if (strcmp(before, "--config") == 0) file = word;
        if (strncmp(word, "--config=", 9) == 0) file = word + 9;
        before = word;
    }
    if (file != NULL)
        (void)snprintf(path, sizeof path, "/proc/%d/%s/%s", (int)pid,
                       file[0] == '/' ? "root" : "cwd", file);
    dun_buf_deinit(&words);
    return file != NULL && stat(path, &st) == 0 && st.st_dev == config->st_dev &&
           st.st_ino == config->st_ino;
}

/* Any user can name a process dunlind. Its variables must not decide what root reads. */
static bool has_trusted_owner(pid_t pid)
{
    char path[64];
    struct stat st;
    const struct passwd *service = getpwnam("dunlin");
    (void)snprintf(path, sizeof path, "/proc/%d", (int)pid);
    return stat(path, &st) == 0 &&
           (st.st_uid == geteuid() || (service != NULL && st.st_uid == service->pw_uid));
}

/* A service often gets its secrets from variables that the operator's shell lacks. Reads those of
 * the peer that was started with @path; @out stays empty if there is none. */
static void read_peer_variables(const char *path, struct dun_buf *out)
{
    pid_t peers[DOCTOR_PEERS_MAX];
    struct stat config;
    uint32_t count = stat(path, &config) == 0 ? doctor_find_peers(peers) : 0;
    for (uint32_t i = 0; i < count; i++)
        if (has_trusted_owner(peers[i]) && was_started_with(peers[i], &config) &&
            read_strings(peers[i], "environ", out))
            return;
}

/* Does @config have the ${NAME} of @entry, which is NAME=VALUE? */
static bool refers_to(const struct dun_buf *config, const char *entry)
{
    char reference[LINE_MAX_BYTES];
    (void)snprintf(reference, sizeof reference, "${%.*s}", (int)strcspn(entry, "="), entry);
    return config->len > 0 && strstr((const char *)config->data, reference) != NULL;
}

/* Makes some of @variables the whole environment of this process: those of DUNLIN_, and those
 * that the file at @path refers to. */
static void adopt_variables(struct dun_slice variables, const char *path)
{
    struct dun_buf config = {0};
    (void)read_file(path, &config); /* dunlind reports a failure */
    (void)clearenv();
    while (variables.len > 0) {
        char *entry = (char *)(uintptr_t)dun_slice_take(&variables, '\0').data;
        if (strncmp(entry, "DUNLIN_", 7) == 0 || refers_to(&config, entry)) (void)putenv(entry);
    }
    dun_buf_deinit(&config);
}

/* ---- asking dunlind ---- */

/* Returns the exit status; -1: it could not be run. @out gets all that it writes. */
static int run_dunlind(const char *program, const char *path, struct dun_buf *out)
{
    int ends[2], status;
    char part[4096];
    if (pipe(ends) != 0) return -1;
    pid_t pid = fork();
    if (pid == 0) {
        (void)dup2(ends[1], STDOUT_FILENO);
        (void)dup2(ends[1], STDERR_FILENO);
        close(ends[0]);
        close(ends[1]);
        struct dun_buf variables = {0};
        read_peer_variables(path, &variables);
        if (variables.len > 0) adopt_variables(dun_buf_view(&variables), path);
        execl(program, "dunlind", "--config", path, "--print-config", (char *)NULL);
        _exit(127);
    }
    close(ends[1]);
    for (ssize_t n; pid > 0 && (n = read(ends[0], part, sizeof part)) > 0;)
        if (out->len < CONFIG_TEXT_MAX) dun_buf_slice(out, dun_slice(part, (size_t)n));
    close(ends[0]);
    if (pid < 0 || waitpid(pid, &status, 0) != pid || !WIFEXITED(status)) return -1;
    return WEXITSTATUS(status);
}

/* The first line of what dunlind says, which names the first fault. */
static void say_fault(struct doctor *d, const char *path)
{
    char word[DUN_SHELL_WORD_SIZE], remedy[sizeof word + 80];
    (void)snprintf(remedy, sizeof remedy,
                   "correct the file; `dunlind --check --config %s` shows all faults",
                   dun_text_shell_word(path, "FILE", word));
    dun_buf_byte(&d->config, '\0');
    char *said = (char *)d->config.data;
    size_t len = strcspn(said, "\n");
    bool denied = strstr(said, strerror(EACCES)) != NULL;
    said[len] = '\0';
    bool keyless = strstr(said, "there is no cluster key") != NULL;
    doctor_say(d, DOCTOR_FAIL, "configuration",
               denied    ? "run this as root, or as the user of the service"
               : keyless ? "set the key; if the service has it in a variable, start the peer and "
                           "run this as root"
                         : remedy,
               "%.*s", (int)(len < LINE_MAX_BYTES ? len : LINE_MAX_BYTES), said);
}

/* dunlind writes its warnings before the configuration. */
static void say_warnings(struct doctor *d)
{
    static const char prefix[] = "dunlind: warning: ";
    const size_t n = sizeof prefix - 1;
    while (d->config.len > n && memcmp(d->config.data, prefix, n) == 0) {
        struct dun_slice rest = dun_buf_view(&d->config), line = dun_slice_take(&rest, '\n');
        doctor_say(d, DOCTOR_WARN, "configuration", "the peer starts all the same", "%.*s",
                   (int)(line.len - n), (const char *)line.data + n);
        dun_buf_drop_front(&d->config, d->config.len - rest.len);
    }
}

bool doctor_read_config(struct doctor *d, const char *path)
{
    char program[4096];
    if (!sibling_find("dunlind", program, sizeof program)) {
        doctor_say(d, DOCTOR_WARN, "configuration", "install dunlind beside dunlin",
                   "%s is not read, because there is no dunlind beside this program", path);
        return false;
    }
    if (run_dunlind(program, path, &d->config) == 0) {
        doctor_say(d, DOCTOR_OK, "configuration", NULL, "%s is valid", path);
        say_warnings(d);
        return true;
    }
    say_fault(d, path);
    d->config.len = 0;
    return false;
}

static bool starts_with(struct dun_slice s, const char *prefix, size_t len)
{
    return s.len >= len && memcmp(s.data, prefix, len) == 0;
}

/* What stands before the comment with its source. IPv6 addresses in a list have brackets of their
 * own, within quotes. */
static struct dun_slice value_in(struct dun_slice line)
{
    if (line.len == 0) return line;
    char last = line.data[0] == '"' ? '"' : line.data[0] == '[' ? ']' : ' ';
    size_t from = last == '"', n = 1;
    for (bool quoted = false; n < line.len && (quoted || line.data[n] != (uint8_t)last); n++)
        if (last == ']' && line.data[n] == '"') quoted = !quoted;
    return dun_slice(line.data + from, n - from + (last == ']'));
}

struct dun_slice doctor_value(const struct doctor *d, const char *key)
{
    const char *dot = strchr(key, '.'), *name = dot == NULL ? key : dot + 1;
    size_t section = dot == NULL ? 0 : (size_t)(dot - key), len = strlen(name);
    bool inside = dot == NULL;
    struct dun_slice rest = dun_buf_view(&d->config);
    while (rest.len > 0) {
        const uint8_t *end = memchr(rest.data, '\n', rest.len);
        size_t n = end == NULL ? rest.len : (size_t)(end - rest.data);
        struct dun_slice line = dun_slice(rest.data, n);
        rest = end == NULL ? dun_slice("", 0) : dun_slice(end + 1, rest.len - n - 1);
        if (dot != NULL && line.len > 0 && line.data[0] != ' ') {
            inside = line.len == section + 1 && starts_with(line, key, section);
            continue;
        }
        if (!inside || (dot != NULL && !starts_with(line, "  ", 2))) continue;
        if (dot != NULL) line = dun_slice(line.data + 2, line.len - 2);
        if (starts_with(line, name, len) &&
            starts_with(dun_slice(line.data + len, line.len - len), ": ", 2))
            return value_in(dun_slice(line.data + len + 2, line.len - len - 2));
    }
    return dun_slice("", 0);
}

bool doctor_next_item(struct dun_slice *list, struct dun_slice *item)
{
    size_t i = 0, from;
    while (i < list->len && strchr("[, ", list->data[i]) != NULL)
        i++;
    bool quoted = i < list->len && list->data[i] == '"';
    i = from = i + quoted;
    while (i < list->len && strchr(quoted ? "\"" : ",]", list->data[i]) == NULL)
        i++;
    *item = dun_slice(list->data + from, i - from);
    if (quoted && i < list->len) i++;
    *list = dun_slice(list->data + i, list->len - i);
    return item->len > 0;
}

struct dun_slice doctor_listen(const struct doctor *d, const char *key)
{
    struct dun_slice v = doctor_value(d, key), first;
    bool several = v.len > 0 && memchr(v.data, ',', v.len) != NULL;
    return several && doctor_next_item(&v, &first) ? first : v;
}
