/* cmd/dunlin/import/import.c: import-centrifugo, which prints a dunlin.yaml for a configuration of
 * Centrifugo, and says what it could not carry over. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/text_file.h"
#include "cmd/dunlin/import/import_chart.h"
#include "cmd/dunlin/import/import_map.h"
#include "cmd/dunlin/saved_output.h"
#include "cmd/dunlin/sibling.h"
#include "transport/codec/json.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FILE_MAX = 1 << 20, COLUMNS = 100 };
enum output { OUTPUT_CONFIG, OUTPUT_VALUES, OUTPUT_SECRET, OUTPUTS };

static int read_file(struct import_file *f)
{
    struct dun_buf text = {0};
    int fd = strcmp(f->path, "-") == 0 ? STDIN_FILENO : open(f->path, O_RDONLY | O_CLOEXEC);
    int error = dun_text_file_read(fd, FILE_MAX, &text);
    const char *why = error != 0                                   ? dun_text_file_error(error)
                      : !import_file_parse(f, dun_buf_view(&text)) ? f->why
                                                                   : NULL;
    dun_text_file_wipe(&text);
    return why == NULL ? EXIT_FINE
                       : args_fail(EXIT_USAGE, "import-centrifugo: %s: %s", f->path, why);
}

static int read_accepts(struct source *s, const char *list)
{
    for (struct dun_slice rest = dun_slice_str(list); rest.len > 0;) {
        struct dun_slice name = json_trim(dun_slice_take(&rest, ','));
        if (s->accept_count == SOURCE_ACCEPTS_MAX)
            return args_fail(EXIT_USAGE, "import-centrifugo: --accept takes up to %d names",
                             SOURCE_ACCEPTS_MAX);
        if (name.len > 0) s->accepts[s->accept_count++] = name;
    }
    return EXIT_FINE;
}

static int read_output(const char *word, enum output *out)
{
    static const char *const words[OUTPUTS] = {"config", "values", "secret"};
    for (enum output output = 0; output < OUTPUTS; output++) {
        if (strcmp(word, words[output]) != 0) continue;
        *out = output;
        return EXIT_FINE;
    }
    return args_fail(EXIT_USAGE, "import-centrifugo: --output takes config, values or secret");
}

static void note_unused_accepts(struct source *s)
{
    for (uint32_t i = 0; i < s->accept_count; i++)
        if ((s->accepts_used & 1ULL << i) == 0)
            source_note(s, NOTE_UNNEEDED, "--accept", "%.*s names nothing that can be accepted",
                        (int)s->accepts[i].len, (const char *)s->accepts[i].data);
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
                 dun_text_file_read(dup(messages), FILE_MAX, said) == 0;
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
        /* These are noted under their old names. */
        if (strstr(line, "has under 16 bytes") != NULL ||
            strstr(line, "token.audience: is required") != NULL)
            continue;
        line += 9;
        if (strncmp(line, "/dev/stdin", 10) == 0) line += strcspn(line, " ") + 1;
        source_note(s, NOTE_REFUSED, "dunlind refuses", "%s", line);
    }
    dun_buf_deinit(&said);
}

/* ---- printing ---- */

/* Each line of the output begins with @lead. A command in backquotes stays on one line. */
static void print_wrapped(FILE *to, const char *lead, struct dun_slice note)
{
    size_t column = 0;
    (void)fprintf(to, "%s-", lead);
    while (note.len > 0) {
        const uint8_t *end = note.data[0] == '`' ? memchr(note.data + 1, '`', note.len - 1) : NULL;
        size_t command = end == NULL ? 0 : (size_t)(end - note.data);
        struct dun_slice word = note;
        note = dun_slice(note.data + command, note.len - command);
        word.len = command + dun_slice_take(&note, ' ').len;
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
    static const char *const titles[NOTE_KINDS] = {
        "Change before you start", "Change before you start", "Accepted",
        "Different here",          "No counterpart",          "Not needed"};
    for (int kind = 0; kind < NOTE_KINDS; kind++) {
        struct dun_slice rest = dun_buf_view(&s->notes[kind]);
        if (rest.len > 0 && (kind != NOTE_FIX || s->notes[NOTE_REFUSED].len == 0))
            (void)fprintf(to, "%s%s:\n", lead, titles[kind]);
        while (rest.len > 0)
            print_wrapped(to, lead, dun_slice_take(&rest, '\n'));
    }
}

/* Fills in the YAML of @output, and makes the last notes. */
static void finish_result(struct import *im, enum output output, struct dun_buf texts[OUTPUTS])
{
    struct source *s = &im->source;
    struct dun_buf *yaml = &texts[OUTPUT_CONFIG];
    result_print(&im->result, yaml);
    dun_buf_byte(yaml, '\0');
    yaml->len--;
    if (result_is_template((const char *)yaml->data))
        source_note(s, NOTE_DIFFERS, "${NAME}", "stays in the result; give dunlind that variable");
    check_result(s, dun_buf_view(yaml));
    if (output != OUTPUT_CONFIG)
        import_chart_split(im, &texts[OUTPUT_VALUES], &texts[OUTPUT_SECRET]);
    else if (s->chart)
        source_note(s, NOTE_DIFFERS, "Dunlin's Helm chart",
                    "import with --output values and with --output secret, which keep secrets out "
                    "of its ConfigMap");
    note_unused_accepts(s);
}

static int print_result(struct import *im, enum output output)
{
    static const char *const headings[OUTPUTS] = {
        "for one peer; docs/run/production.md makes it a cluster.\n"
        "# It may hold secrets, so let only the service read it.",
        "as values for Dunlin's Helm chart.\n"
        "# They need the Secret that --output secret prints.",
        "as the Secret for Dunlin's Helm chart.\n"
        "# Each import makes a new cluster key, so never replace the Secret of running peers."};
    struct source *s = &im->source;
    struct dun_buf texts[OUTPUTS] = {0};
    finish_result(im, output, texts);
    printf("# Imported from Centrifugo %d, %s\n", s->version, headings[output]);
    print_notes(s, stdout, "# ");
    printf("\n%.*s", (int)texts[output].len, (const char *)texts[output].data);
    int saved = saved_output_sync();
    if (!isatty(STDOUT_FILENO)) print_notes(s, stderr, "");
    for (int i = 0; i < OUTPUTS; i++)
        dun_buf_deinit(&texts[i]);
    if (saved != EXIT_FINE) return saved;
    if (s->notes[NOTE_REFUSED].len == 0 && s->notes[NOTE_FIX].len == 0) return EXIT_FINE;
    return args_fail(
        EXIT_REFUSED,
        "import-centrifugo: the result is not ready; see \"Change before you start\".%s",
        s->notes[NOTE_FIX].len == 0
            ? ""
            : "\nTo go on without a setting, name it or its section in --accept NAME,...");
}

int dunlin_import(int argc, char **argv)
{
    uint64_t version = 0;
    const char *accepts = "", *output_word = "config";
    enum output output = OUTPUT_CONFIG;
    const struct args_opt opts[] = {
        {"from", OPT_NUMBER, "VERSION", "of Centrifugo, 5 or 6 (told from the keys)", &version, 5,
         6},
        {"accept", OPT_TEXT, "NAME,...", "go on although these settings or sections are lost",
         &accepts, 0, 0},
        {"output", OPT_TEXT, "KIND", "config, or values or secret for Dunlin's Helm chart (config)",
         &output_word, 0, 0}};
    const struct args args = {
        .usage = "import-centrifugo [OPTION]... [FILE]...",
        .summary = "Prints a dunlin.yaml for the settings of Centrifugo 5 or 6. A FILE is its "
                   "configuration in\n"
                   "JSON, YAML or TOML, an environment file, the values of its Helm chart, or a "
                   "Secret or\n"
                   "ConfigMap that those name; - is standard input. CENTRIFUGO_ variables override "
                   "the files.",
        .more = "Each key that is not carried over as it is gets a note, on standard error and as "
                "a comment.\n"
                "Exit status 1: the result needs a change first, such as a longer secret, or lacks "
                "a setting\n"
                "that messages depend on. 64: a file was not understood, and nothing is printed.\n",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_max = ARGS_WORDS_MAX};
    struct args_parsed p;
    struct import im = {0};
    struct import_file files[ARGS_WORDS_MAX] = {0};
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    im.source.version = (int)version;
    status = read_accepts(&im.source, accepts);
    if (status == EXIT_FINE) status = read_output(output_word, &output);
    im.for_chart = output != OUTPUT_CONFIG;
    for (uint32_t i = 0; i < p.word_count && status == EXIT_FINE; i++) {
        files[i].path = p.words[i];
        status = read_file(&files[i]);
    }
    if (status == EXIT_FINE)
        status = import_run(&im, files, p.word_count, environ)
                     ? print_result(&im, output)
                     : args_fail(EXIT_USAGE, "import-centrifugo: %s", im.why);
    for (uint32_t i = 0; i < p.word_count; i++)
        import_tree_deinit(&files[i].tree);
    source_deinit(&im.source);
    import_tree_deinit(&im.result.tree);
    return status;
}
