/* cmd/args.c: see the header. */
#include "cmd/args.h"

#include "base/assert.h"
#include "base/quantity.h"
#include "base/std_fds.h"
#include "base/terminal.h"
#include "base/text.h"
#include "base/text_file.h"
#include "cmd/secret_text.h"
#include "cmd/spelling.h"
#include "cmd/units.h"
#include "transport/tls/tls_client.h"
#include "transport/tls/tls_files.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { SECRET_MAX = 16 * 1024 /* a token with large claims */, SECRET_FILE_MAX = 1 << 20 };

/* The secrets of all commands. Those that dunlind takes too have the same variable there. */
static struct secret {
    const char *option, *variable;
    char text[SECRET_MAX + 1];
} secrets[] = {{.option = "api-key", .variable = "DUNLIN_API_KEY"},
               {.option = "token", .variable = "DUNLIN_TOKEN"},
               {.option = "sub-token", .variable = "DUNLIN_SUB_TOKEN"},
               {.option = "secret", .variable = "DUNLIN_TOKEN_HMAC_SECRET"}};

const char args_local_servers[] =
    "http://127.0.0.1:8000,http://127.0.0.1:8001=0,http://127.0.0.1:8002=0";
const char args_local_admins[] =
    "http://127.0.0.1:7948,http://127.0.0.1:7958=0,http://127.0.0.1:7968=0";

static const char *program = "dunlin"; /* set by args_main() */

/* The options by which this command reaches its servers, and then those that give the API key. */
static char server_options[2 * DUN_SHELL_WORD_SIZE + 32], key_options[DUN_SHELL_WORD_SIZE + 32];

static void print_error(const char *text)
{
    char piece[1024];
    for (struct dun_slice rest = dun_slice_str(text); rest.len > 0;) {
        (void)dun_text_escape(&rest, DUN_TEXT_LINES, piece, sizeof piece);
        (void)fputs(piece, stderr);
    }
}

int args_fail(int status, const char *fmt, ...)
{
    char *text = NULL;
    va_list args;
    va_start(args, fmt);
    if (vasprintf(&text, fmt, args) < 0) DUN_UNREACHABLE();
    va_end(args);
    fprintf(stderr, "%s: ", program);
    print_error(text);
    fputc('\n', stderr);
    free(text);
    return status;
}

const char *args_server_options(void)
{
    return server_options;
}

const char *args_key_options(void)
{
    return key_options;
}

static void remember_option(const struct args_opt *o, bool file, const char *value)
{
    char word[DUN_SHELL_WORD_SIZE], url[DUN_SHELL_WORD_SIZE];
    size_t len = strlen(server_options);
    if (strcmp(o->name, "api-key") == 0) {
        (void)snprintf(key_options, sizeof key_options, " --api-key%s %s", file ? "-file" : "",
                       file ? dun_text_shell_word(value, "FILE", word) : "KEY");
    } else if (o->kind == OPT_TRUST || strcmp(o->name, "server") == 0) {
        if (o->kind != OPT_TRUST) value = dun_text_url(dun_slice_str(value), url, sizeof url);
        (void)snprintf(server_options + len, sizeof server_options - len, " --%s %s", o->name,
                       dun_text_shell_word(value, o->kind == OPT_TRUST ? "FILE" : "URL", word));
    }
}

static struct secret *secret_of(const struct args_opt *o)
{
    for (size_t i = 0; i < DUN_COUNT(secrets); i++)
        if (strcmp(secrets[i].option, o->name) == 0) return &secrets[i];
    DUN_UNREACHABLE();
}

static void print_secret_help(const struct args_opt *o)
{
    char left[64];
    (void)snprintf(left, sizeof left, "--%s-file FILE", o->name);
    printf("  %-28s the same, from the first line of FILE; - is standard input\n", left);
    const char *variable = secret_of(o)->variable;
    printf("  %-28s or from the variable %s or %s_FILE\n", "", variable, variable);
}

static bool is_time(const struct args_opt *o)
{
    return o->kind == OPT_MS || o->kind == OPT_MS_BARE_S || o->kind == OPT_WHOLE_SECONDS;
}

static const char *time_syntax(const struct args_opt *o)
{
    if (o->kind == OPT_MS) return "such as 500ms, 2s or 1h; a bare number is milliseconds";
    if (o->kind == OPT_MS_BARE_S) return "such as 1500ms, 2s or 1h; a bare number is seconds";
    return "in whole seconds, such as 2s, 5m or 1h; a bare number is seconds";
}

static void print_help(const struct args *a)
{
    printf("Usage: %s %s\n\n%s\n\n", program, a->usage, a->summary);
    for (uint32_t i = 0; i < a->opt_count; i++) {
        const struct args_opt *o = &a->opts[i];
        char left[64];
        (void)snprintf(left, sizeof left, "--%s%s%s", o->name, o->value_name != NULL ? " " : "",
                       o->value_name != NULL ? o->value_name : "");
        printf("  %-28s %s\n", left, o->help);
        if (o->kind == OPT_SECRET) print_secret_help(o);
        if (o->kind == OPT_UNUSED) printf("  --%s-file FILE\n", o->name);
        if (is_time(o)) printf("  %-28s a time %s\n", "", time_syntax(o));
    }
    printf("  %-28s %s\n", "-h, --help", "this text");
    if (a->more != NULL) printf("\n%s\n", a->more);
}

static int complain(const struct args *a, const char *fmt, ...)
    __attribute__((format(printf, 2, 3)));

static int complain(const struct args *a, const char *fmt, ...)
{
    char text[512];
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    int name = (int)strcspn(a->usage, " [");
    return args_fail(EXIT_USAGE, "%s\nUsage: %s %s\nSee %s %.*s --help.", text, program, a->usage,
                     program, name, a->usage);
}

static int complain_unknown(const struct args *a, const char *word, size_t len)
{
    char typed[64], shown[SECRET_TEXT_SHOWN_SIZE];
    size_t dashes = strspn(word, "-");
    (void)snprintf(typed, sizeof typed, "%.*s", (int)(len - dashes), word + dashes);
    for (uint32_t i = 0; i < a->opt_count; i++)
        if (spelling_is_near(typed, a->opts[i].name))
            return complain(a, "unknown option \"%.*s\"; did you mean --%s?", (int)len, word,
                            a->opts[i].name);
    (void)snprintf(typed, sizeof typed, "%.*s", (int)len, word);
    return complain(a, "unknown option \"%s\"%s", secret_text_shown(typed, shown),
                    a->unknown_hint != NULL ? a->unknown_hint : "");
}

/* @file: it was --NAME-file. */
static const struct args_opt *find(const struct args *a, const char *name, size_t len, bool *file)
{
    static const char suffix[] = "-file";
    for (uint32_t i = 0; i < a->opt_count; i++) {
        const struct args_opt *o = &a->opts[i];
        size_t n = strlen(o->name);
        if (len < n || memcmp(o->name, name, n) != 0) continue;
        *file = (o->kind == OPT_SECRET || o->kind == OPT_UNUSED) && len == n + sizeof suffix - 1 &&
                memcmp(name + n, suffix, sizeof suffix - 1) == 0;
        if (len == n || *file) return o;
    }
    return NULL;
}

/* ---- secrets ---- */

/* Hands @text to the command. @source: the option or variable that gave it, for the warning. */
static void use_secret(const struct args_opt *o, const char *source, char *text)
{
    /* No blank is part of a token, and HTTP drops those around an API key. */
    if (strcmp(o->name, "secret") != 0) {
        text += strspn(text, " \t");
        for (size_t n = strlen(text); n > 0 && (text[n - 1] == ' ' || text[n - 1] == '\t'); n--)
            text[n - 1] = '\0';
    }
    const char *doubt = secret_text_doubt(text);
    if (doubt != NULL)
        (void)args_fail(EXIT_FINE, "warning: %s: the secret %s, and is used as it is", source,
                        doubt);
    *(const char **)o->out = text;
}

/* Reads a line byte by byte, because the next one may be a message. Errors: as dun_text_file_read(). */
static int read_input_line(struct dun_buf *line)
{
    dun_buf_reserve(line, SECRET_MAX + 2);
    for (char byte = 0; byte != '\n' && line->len <= SECRET_MAX;) {
        ssize_t got = read(STDIN_FILENO, &byte, 1);
        if (got < 0 && errno != EINTR) return errno;
        if (got == 0) break;
        if (got > 0 && byte != '\n') dun_buf_byte(line, (uint8_t)byte);
    }
    return dun_text_file_decode(line);
}

/* Copies the first line that is not blank to @out. Errors: as dun_text_file_read(). */
static int read_secret(const char *path, char out[SECRET_MAX + 1])
{
    struct dun_buf text = {};
    int error = path == NULL
                    ? read_input_line(&text)
                    : dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), SECRET_FILE_MAX, &text);
    if (error == 0) {
        const char *line = secret_text_trim_blank_lines((char *)text.data);
        if (snprintf(out, SECRET_MAX + 1, "%.*s", (int)strcspn(line, "\n"), line) > SECRET_MAX)
            error = EFBIG;
    }
    dun_text_file_wipe(&text);
    return error;
}

/* @source: the option or variable that named @path, for error messages. */
static int read_secret_file(const struct args_opt *o, const char *source, const char *path)
{
    bool input = strcmp(path, "-") == 0;
    const char *name = input ? "standard input" : path;
    int error = read_secret(input ? NULL : path, secret_of(o)->text);
    if (error == EILSEQ)
        return args_fail(EXIT_USAGE, "%s: %s is binary or badly encoded; save it as UTF-8", source,
                         name);
    if (error != 0 && !input && !secret_text_is_path(path))
        return args_fail(EXIT_SYSTEM,
                         "%s: cannot read the file: %s; its name is not shown, as it could be the "
                         "secret itself",
                         source, strerror(error));
    if (error != 0)
        return args_fail(EXIT_SYSTEM, "%s: cannot read %s: %s", source, path, strerror(error));
    char *text = secret_text_trim(secret_of(o)->text);
    if (text[strspn(text, " \t")] == '\0')
        return args_fail(EXIT_USAGE, "%s: the first line of %s is empty", source, name);
    use_secret(o, source, text);
    return EXIT_FINE;
}

/* Copies @value and overwrites it in the command line, which ps shows. */
static int take_secret(const struct args_opt *o, char *value)
{
    char option[64];
    struct secret *s = secret_of(o);
    size_t len = strlen(value);
    if (len > SECRET_MAX)
        return args_fail(EXIT_USAGE, "--%s: at most %d bytes are allowed", o->name, SECRET_MAX);
    memcpy(s->text, value, len + 1);
    memset(value, '*', len);
    (void)snprintf(option, sizeof option, "--%s", o->name);
    use_secret(o, option, secret_text_trim(s->text));
    return EXIT_FINE;
}

static int take_file_option(const struct args_opt *o, const char *path)
{
    char option[64];
    (void)snprintf(option, sizeof option, "--%s-file", o->name);
    return read_secret_file(o, option, path);
}

/* A file that cannot be read is reported but does not end the command: the variable may be meant
 * for dunlind, and `dunlin status` works without the secret. */
static void take_file_variable(const struct args_opt *o)
{
    char variable[64];
    (void)snprintf(variable, sizeof variable, "%s_FILE", secret_of(o)->variable);
    const char *path = getenv(variable);
    if (path != NULL && path[0] != '\0') (void)read_secret_file(o, variable, path);
}

static void take_variables(const struct args *a)
{
    for (uint32_t i = 0; i < a->opt_count; i++) {
        const struct args_opt *o = &a->opts[i];
        if (o->kind != OPT_SECRET || *(const char **)o->out != NULL) continue;
        struct secret *s = secret_of(o);
        char *value = getenv(s->variable);
        bool fits = value != NULL && strlen(value) <= SECRET_MAX;
        if (fits) value = secret_text_trim(memcpy(s->text, value, strlen(value) + 1));
        if (fits && value[0] != '\0')
            use_secret(o, s->variable, value);
        else if (value != NULL && !fits)
            *(const char **)o->out = value;
        else
            take_file_variable(o);
    }
}

/* ---- parsing ---- */

static bool take_number(const struct args_opt *o, const char *value)
{
    char *end = NULL;
    size_t digits = strspn(value, "0123456789");
    if (digits == 0 || value[digits] != '\0' || digits > 19) return false;
    unsigned long long n = strtoull(value, &end, 10);
    DUN_ASSERT(*end == '\0');
    if (n < o->min || n > o->max) return false;
    *(uint64_t *)o->out = n;
    return true;
}

static int take_time(const struct args *a, const struct args_opt *o, const char *value)
{
    char with_unit[64], min[DUN_QUANTITY_SIZE], max[DUN_QUANTITY_SIZE];
    uint64_t ms = 0, unit_ms = o->kind == OPT_WHOLE_SECONDS ? 1000 : 1;
    const char *bare_unit = o->kind == OPT_MS ? "ms" : "s";
    int len = snprintf(with_unit, sizeof with_unit, "%s%s", value,
                       value[strspn(value, "0123456789.")] == '\0' ? bare_unit : "");
    if (len >= (int)sizeof with_unit || !units_parse_duration(with_unit, &ms) || ms % unit_ms != 0)
        return complain(a, "option --%s: \"%s\" is not a time %s", o->name, value, time_syntax(o));
    if (ms / unit_ms < o->min || ms / unit_ms > o->max) {
        dun_duration_text(o->min * unit_ms, min);
        dun_duration_text(o->max * unit_ms, max);
        return complain(a, "option --%s: \"%s\" is not from %s to %s", o->name, value, min, max);
    }
    *(uint64_t *)o->out = ms / unit_ms;
    return EXIT_FINE;
}

/* Takes argv[*at] and, if it needs one, its value. */
static bool take_option(const struct args *a, int argc, char **argv, int *at, int *status)
{
    char *word = argv[*at], *equals = strchr(word, '=');
    size_t len = equals != NULL ? (size_t)(equals - word) : strlen(word);
    bool file = false;
    const struct args_opt *o = find(a, word + 2, len - 2, &file);
    if (o == NULL) {
        *status = complain_unknown(a, word, len);
        return false;
    }
    if (o->kind == OPT_FLAG) {
        if (equals != NULL) {
            *status = complain(a, "option --%s takes no value, but got \"%s\"", o->name, word);
            return false;
        }
        *(bool *)o->out = true;
        return true;
    }
    char *value = equals != NULL ? equals + 1 : NULL;
    if (value == NULL && *at + 1 < argc) value = argv[++*at];
    if (value == NULL) {
        *status = complain(a, "option %s needs a value: %s %s", word, word,
                           file ? "FILE" : o->value_name);
        return false;
    }
    remember_option(o, file, value);
    if (o->kind == OPT_SECRET) {
        *status = file ? take_file_option(o, value) : take_secret(o, value);
        return *status == EXIT_FINE;
    }
    if (o->kind == OPT_UNUSED) {
        memset(value, '*', strlen(value));
        return true;
    }
    if (o->kind == OPT_TRUST) {
        char problem[TLS_FILE_PROBLEM_MAX];
        if (tls_client_trust(value, problem)) return true;
        *status = args_fail(EXIT_USAGE, "--%s: %.200s %s", o->name, value, problem);
        return false;
    }
    if (o->kind == OPT_TEXT) {
        *(const char **)o->out = value;
        return true;
    }
    if (is_time(o)) {
        *status = take_time(a, o, value);
        return *status == EXIT_FINE;
    }
    if (take_number(o, value)) return true;
    *status = complain(a, "option --%s: \"%s\" is not a number from %llu to %llu", o->name, value,
                       (unsigned long long)o->min, (unsigned long long)o->max);
    return false;
}

bool args_parse(const struct args *a, int argc, char **argv, struct args_parsed *out, int *status)
{
    DUN_ASSERT(a->words_max <= ARGS_WORDS_MAX);
    memset(out, 0, sizeof *out);
    bool only_words = false;
    for (int i = 1; i < argc; i++) {
        const char *word = argv[i];
        if (!only_words && (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0)) {
            print_help(a);
            *status = EXIT_FINE;
            return false;
        }
        if (!only_words && strcmp(word, "--") == 0) {
            if (a->takes_rest) {
                out->rest = argv + i + 1;
                out->rest_count = argc - i - 1;
                break;
            }
            only_words = true;
        } else if (!only_words && strncmp(word, "--", 2) == 0) {
            if (!take_option(a, argc, argv, &i, status)) return false;
        } else if (!only_words && word[0] == '-' && word[1] != '\0' &&
                   (word[1] < '0' || word[1] > '9')) {
            *status = complain_unknown(a, word, strcspn(word, "="));
            return false;
        } else if (out->word_count == a->words_max) {
            char shown[SECRET_TEXT_SHOWN_SIZE];
            *status = complain(a, "one argument too many: \"%s\"", secret_text_shown(word, shown));
            return false;
        } else {
            out->words[out->word_count++] = word;
        }
    }
    take_variables(a);
    if (out->word_count >= a->words_min) return true;
    *status = complain(a, "%s",
                       a->words_min - out->word_count == 1 ? "an argument is missing"
                                                           : "arguments are missing");
    return false;
}

/* ---- the program ---- */

static void print_commands(const struct args_program *p, FILE *to)
{
    fprintf(to, "Usage: %s COMMAND [OPTION]...\n\n", p->name);
    for (uint32_t i = 0; i < p->command_count; i++)
        fprintf(to, "  %-11s  %s\n", p->commands[i].name, p->commands[i].help);
    fprintf(to, "\n%s COMMAND --help tells more. %s --version prints the version.\n%s", p->name,
            p->name, p->more);
}

static int run_command(const struct args_program *p, int argc, char **argv)
{
    const char *name = argc < 2 ? "" : argv[1];
    if (strcmp(name, "--help") == 0 || strcmp(name, "-h") == 0 || strcmp(name, "help") == 0) {
        print_commands(p, stdout);
        return EXIT_FINE;
    }
    if (strcmp(name, "--version") == 0) {
        printf("%s %s\n", p->name, p->version);
        return EXIT_FINE;
    }
    for (uint32_t i = 0; i < p->command_count; i++)
        if (strcmp(name, p->commands[i].name) == 0) return p->commands[i].run(argc - 1, argv + 1);
    for (uint32_t i = 0; i < p->command_count && strlen(name) > 2; i++) {
        const char *known = p->commands[i].name;
        if (spelling_is_near(name, known) || strncmp(name, known, strlen(name)) == 0)
            return args_fail(EXIT_USAGE, "unknown command \"%s\"; did you mean %s? See %s --help.",
                             name, known, p->name);
    }
    char shown[SECRET_TEXT_SHOWN_SIZE];
    if (argc >= 2)
        (void)args_fail(EXIT_USAGE, "unknown command \"%s\"", secret_text_shown(name, shown));
    print_commands(p, stderr);
    return EXIT_USAGE;
}

int args_main(const struct args_program *p, int argc, char **argv)
{
    program = p->name;
    if (dun_std_fds_open() != DUN_OK) return EXIT_SYSTEM;
    dun_terminal_guard();
    (void)signal(SIGPIPE, SIG_IGN); /* a lost peer or pipe is a return value */
    int status = run_command(p, argc, argv);
    if (dun_stdout_flush() == DUN_OK) return status;
    int lost = args_fail(EXIT_SYSTEM, "some output could not be written");
    return status == EXIT_FINE ? lost : status;
}
