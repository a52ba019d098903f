/* cmd/dunlin/import.c: import-centrifugo, which prints a dunlin.yaml for a configuration of
 * Centrifugo, and says what it could not carry over. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "cmd/dunlin/import_map.h"
#include "cmd/dunlin/sibling.h"
#include "transport/codec/json.h"
#include "transport/codec/utf8.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILE_MAX = 1 << 20, COLUMNS = 100 };

/* Reads up to one byte more than FILE_MAX. false: errno. */
static bool read_all(int fd, struct dun_buf *out)
{
    dun_buf_reserve(out, FILE_MAX + 1);
    for (ssize_t n = 1; n != 0 && out->len <= FILE_MAX;) {
        n = read(fd, out->data + out->len, FILE_MAX + 1 - out->len);
        if (n < 0 && errno != EINTR) return false;
        if (n > 0) out->len += (size_t)n;
    }
    if (out->len > FILE_MAX) errno = EFBIG;
    return out->len <= FILE_MAX;
}

/* Does the first line that is no comment begin with a [table] or have a key before `=`? */
static bool looks_like_toml(struct dun_slice text)
{
    while (text.len > 0) {
        struct dun_slice line = json_trim(dun_slice_take(&text, '\n'));
        if (line.len == 0 || line.data[0] == '#') continue;
        struct dun_slice before_colon = dun_slice_take(&line, ':');
        return before_colon.len > 0 && (before_colon.data[0] == '[' ||
                                        memchr(before_colon.data, '=', before_colon.len) != NULL);
    }
    return false;
}

static struct tree_node *parse(struct tree *t, const char *path, struct dun_slice text)
{
    text = json_trim(text).len == 0 ? dun_slice("", 0) : utf8_skip_bom(text);
    bool yaml = fnmatch("*.y?(a)ml", path, FNM_EXTMATCH | FNM_CASEFOLD) == 0;
    struct dun_slice trimmed = json_trim(text);
    if (!yaml && trimmed.len > 0 &&
        (trimmed.data[0] == '{' || fnmatch("*.json", path, FNM_CASEFOLD) == 0))
        return tree_read_json(t, NULL, dun_slice("", 0), text);
    if (!yaml && (fnmatch("*.toml", path, FNM_CASEFOLD) == 0 || looks_like_toml(text)))
        return tree_read_toml(t, text);
    return tree_read_yaml(t, text);
}

static int load(struct source *s, const char *path, int version)
{
    struct dun_buf text = {0};
    int fd =
        path == NULL || strcmp(path, "-") == 0 ? STDIN_FILENO : open(path, O_RDONLY | O_CLOEXEC);
    int error = path == NULL || (fd >= 0 && read_all(fd, &text)) ? 0 : errno;
    if (fd > STDIN_FILENO) close(fd);
    const struct tree_node *root =
        error != 0 ? NULL : parse(&s->tree, path != NULL ? path : "", dun_buf_view(&text));
    dun_buf_deinit(&text);
    if (root == NULL || root->kind != TREE_MAP)
        return args_fail(EXIT_USAGE, "import-centrifugo: %s: %s", path,
                         error != 0     ? strerror(error)
                         : root == NULL ? s->tree.why
                                        : "it has no keys in JSON, YAML or TOML");
    if (!source_init(s, root, environ, version))
        return args_fail(EXIT_USAGE, "import-centrifugo: %s", s->tree.why);
    if (root->first == NULL && s->variables->first == NULL)
        return args_fail(
            EXIT_USAGE,
            "import-centrifugo: nothing to import; name a file, or set CENTRIFUGO_ variables");
    return EXIT_FINE;
}

/* ---- asking dunlind, which alone knows all that it refuses ---- */

static _Noreturn void exec_dunlind(const char *program, int config, int messages)
{
    char **kept = environ;
    for (char **e = environ; *e != NULL; e++) /* these would override the result */
        if (strncmp(*e, "DUNLIN_", 7) != 0) *kept++ = *e;
    *kept = NULL;
    if (dup2(config, STDIN_FILENO) >= 0 && dup2(messages, STDERR_FILENO) >= 0 &&
        freopen("/dev/null", "w", stdout) != NULL)
        execl(program, "dunlind", "--config", "/dev/stdin", "--print-config", (char *)NULL);
    _exit(127);
}

/* false: it could not be asked. */
static bool ask_dunlind(struct dun_slice yaml, struct dun_buf *said)
{
    char program[4096];
    int config = memfd_create("dunlin.yaml", MFD_CLOEXEC),
        messages = memfd_create("messages", MFD_CLOEXEC), status = 0;
    bool ready = sibling_find("dunlind", program, sizeof program) && config >= 0 && messages >= 0 &&
                 write(config, yaml.data, yaml.len) == (ssize_t)yaml.len;
    pid_t pid = ready ? fork() : -1;
    if (pid == 0) exec_dunlind(program, config, messages);
    bool asked = pid > 0 && waitpid(pid, &status, 0) == pid && WIFEXITED(status) &&
                 WEXITSTATUS(status) != 127 && lseek(messages, 0, SEEK_SET) == 0 &&
                 read_all(messages, said);
    if (config >= 0) close(config);
    if (messages >= 0) close(messages);
    return asked;
}

static void check_result(struct source *s, struct dun_slice yaml)
{
    struct dun_buf said = {0};
    if (!ask_dunlind(yaml, &said))
        source_note(s, NOTE_DIFFERS, "dunlind",
                    "is not beside this program; run dunlind --check on the result");
    dun_buf_byte(&said, '\0');
    for (char *rest = (char *)said.data, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (strncmp(line, "dunlind: ", 9) != 0 || strncmp(line + 9, "warning: ", 9) == 0) continue;
        if (strstr(line, "has under 16 bytes") != NULL) continue; /* noted under its old name */
        line += 9;
        if (strncmp(line, "/dev/stdin", 10) == 0) line += strcspn(line, " ") + 1;
        source_note(s, NOTE_FIX, "dunlind refuses", "%s", line);
    }
    dun_buf_deinit(&said);
}

/* ---- printing ---- */

/* Each line of the output begins with @lead. */
static void print_wrapped(FILE *to, const char *lead, struct dun_slice note)
{
    size_t column = 0;
    (void)fprintf(to, "%s-", lead);
    while (note.len > 0) {
        struct dun_slice word = dun_slice_take(&note, ' ');
        if (column > 0 && column + word.len > COLUMNS) {
            (void)fprintf(to, "\n%s ", lead);
            column = 0;
        }
        (void)fprintf(to, " %.*s", (int)word.len, (const char *)word.data);
        column += word.len + 1;
    }
    (void)fputc('\n', to);
}

static void print_notes(const struct source *s, FILE *to, const char *lead)
{
    static const char *const titles[NOTE_KINDS] = {"Change before you start", "Different here",
                                                   "No counterpart", "Not needed"};
    for (int kind = 0; kind < NOTE_KINDS; kind++) {
        struct dun_slice rest = dun_buf_view(&s->notes[kind]);
        if (rest.len > 0) (void)fprintf(to, "%s%s:\n", lead, titles[kind]);
        while (rest.len > 0)
            print_wrapped(to, lead, dun_slice_take(&rest, '\n'));
    }
}

static int convert(struct import *im)
{
    struct source *s = &im->source;
    struct dun_buf yaml = {0};
    import_server(im);
    import_channels(im);
    import_rest(s);
    if (im->result.overflow)
        return args_fail(EXIT_USAGE, "import-centrifugo: the result: %s", im->result.tree.why);
    result_print(&im->result, &yaml);
    dun_buf_byte(&yaml, '\0');
    if (result_is_template((const char *)yaml.data))
        source_note(s, NOTE_DIFFERS, "${NAME}", "stays in the result; give dunlind that variable");
    check_result(s, dun_slice(yaml.data, yaml.len - 1));
    printf("# Imported from Centrifugo %d, for one peer; docs/production.md makes it a cluster.\n"
           "# It may hold secrets, so let only the service read it.\n",
           s->version);
    print_notes(s, stdout, "# ");
    printf("\n%s", (const char *)yaml.data);
    (void)fflush(stdout);
    if (!isatty(STDOUT_FILENO)) print_notes(s, stderr, "");
    dun_buf_deinit(&yaml);
    return s->notes[NOTE_FIX].len > 0 ? EXIT_REFUSED : EXIT_FINE;
}

int dunlin_import(int argc, char **argv)
{
    uint64_t version = 0;
    const struct args_opt opts[] = {{"from", OPT_NUMBER, "VERSION",
                                     "of Centrifugo, 5 or 6 (told from the keys)", &version, 5, 6}};
    const struct args args = {
        .usage = "import-centrifugo [OPTION]... [FILE]",
        .summary = "Prints a dunlin.yaml for a configuration of Centrifugo: FILE in JSON, YAML or "
                   "TOML (- is\n"
                   "standard input), and the CENTRIFUGO_ variables, which override it.",
        .more =
            "Each key that is not carried over as it is gets a note, on standard error and as a "
            "comment.\n"
            "Exit status 1 means that the result needs a change first, such as a longer secret.\n",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_max = 1};
    struct args_parsed p;
    struct import im = {0};
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    status = load(&im.source, p.word_count > 0 ? p.words[0] : NULL, (int)version);
    if (status == EXIT_FINE) status = convert(&im);
    source_deinit(&im.source);
    import_tree_deinit(&im.result.tree);
    return status;
}
