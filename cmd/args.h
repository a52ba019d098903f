/* cmd/args.h: the command line of dunlin and dunlin-bench: a table of commands, and one of options
 * for each.
 * Why: the same table parses, checks and explains, so --help cannot disagree with what is accepted,
 * and every refusal names the word that it refuses. A secret can also come from a variable or a
 * file, because every user of the machine can read a command line. */
#ifndef DUN_CMD_ARGS_H
#define DUN_CMD_ARGS_H

#include "base/err.h"

#include <stdbool.h>
#include <stdint.h>

/* Exit statuses, numbered as in sysexits.h. */
enum {
    EXIT_FINE = 0,
    EXIT_REFUSED = 1,      /* the server said no */
    EXIT_USAGE = 64,       /* bad option or argument */
    EXIT_UNAVAILABLE = 69, /* no server could be reached */
    EXIT_SYSTEM = 71,      /* this host cannot: port taken, file not writable */
    EXIT_UNKNOWN = 75,     /* neither confirmed nor refused: it may happen, or have happened */
};

struct args_command {
    const char *name, *help;
    int (*run)(int argc, char **argv); /* argv[0] is the name; returns the exit status */
};

struct args_program {
    const char *name;    /* as in "Usage: NAME COMMAND" */
    const char *version; /* without the name */
    const struct args_command *commands;
    uint32_t command_count;
    const char *more; /* last in --help */
};

/* The whole of main(): runs a command, and fails if its output could not be written. */
int args_main(const struct args_program *p, int argc, char **argv);

/* An OPT_SECRET --NAME can also come from --NAME-file, or else from its variable. */
enum args_kind {
    OPT_FLAG,
    OPT_TEXT,
    OPT_NUMBER,
    /* Times take a unit, as in 2s. The kinds differ in the unit of `out`, min and max, and in what a
     * number without a unit means. */
    OPT_MS,            /* milliseconds, and so is a bare number */
    OPT_MS_BARE_S,     /* milliseconds, but a bare number is seconds */
    OPT_WHOLE_SECONDS, /* seconds, and so is a bare number; a fraction is refused */
    OPT_SECRET,
    OPT_UNUSED, /* a secret that is hidden from ps and dropped; `out` is not used */
    OPT_TRUST   /* a file of certificates, trusted from then on; `out` is not used */
};

struct args_opt {
    const char *name; /* "peers" for --peers */
    enum args_kind kind;
    const char *value_name; /* in --help; NULL for a flag */
    const char *help;
    void *out;         /* bool *, const char ** or uint64_t * */
    uint64_t min, max; /* of a number or a time: inclusive */
};

struct args {
    const char *usage;   /* after "Usage: PROGRAM " */
    const char *summary; /* one or more lines */
    const char *more;    /* below the options; NULL = nothing */
    const struct args_opt *opts;
    uint32_t opt_count;
    uint32_t words_min, words_max; /* positional arguments */
    bool takes_rest;               /* "--" and what follows is the caller's */
    const char *unknown_hint;      /* follows the complaint about an unknown option; may be NULL */
};

enum { ARGS_WORDS_MAX = 4 };

struct args_parsed {
    const char *words[ARGS_WORDS_MAX];
    uint32_t word_count;
    char **rest; /* after "--" */
    int rest_count;
};

/* @argv[0] is the subcommand. Returns true to go on; otherwise *status is what
 * to exit with (help was printed, or a complaint). Options may stand anywhere;
 * "--name=value" works too. */
bool args_parse(const struct args *a, int argc, char **argv, struct args_parsed *out, int *status);

/* "PROGRAM: @fmt" on stderr; returns @status. */
int args_fail(int status, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* For a command that a message suggests, so that it reaches the same cluster: the options --server and
 * --ca of this one, and the option for its API key. Each is quoted, and begins with a blank. */
const char *args_server_options(void);
const char *args_key_options(void);

/* The client and admin ports of the quickstart's three peers, as values for --server. The second
 * and third are used only if the first does not respond. */
extern const char args_local_servers[], args_local_admins[];

/* Options of all commands that talk to servers: ARGS_SERVER_OPTS. Commands that use the HTTP API
 * add ARGS_API_KEY_OPT, and those that connect as a client ARGS_TOKEN_OPT. A command that needs
 * only one of the two accepts the other too, because scripts pass the same options to all. */
struct args_server {
    const char *servers; /* without --server, the pointer args_local_servers */
    const char *api_key, *token;
    bool json;
};
#define ARGS_SERVER_DEFAULT {.servers = args_local_servers}
/* clang-format off */
#define ARGS_SERVER_OPTS(s)                                                         \
    {"server", OPT_TEXT, "URL[=WEIGHT],...", "servers to use (127.0.0.1:8000, else 8001 or 8002)", \
     &(s).servers, 0, 0},                                                             \
    {"ca", OPT_TRUST, "FILE", "trust servers whose certificates it signs (those of this host)", \
     NULL, 0, 0},                                                                     \
    {"json", OPT_FLAG, NULL, "print JSON", &(s).json, 0, 0}
#define ARGS_API_KEY_OPT(s) \
    {"api-key", OPT_SECRET, "KEY", "key of the HTTP API", &(s).api_key, 0, 0}
#define ARGS_TOKEN_OPT(s) \
    {"token", OPT_SECRET, "JWT", "connection token (see dunlin token)", &(s).token, 0, 0}
#define ARGS_UNUSED_API_KEY_OPT \
    {"api-key", OPT_UNUSED, "KEY", "accepted, but this command needs no API key", NULL, 0, 0}
#define ARGS_UNUSED_TOKEN_OPT \
    {"token", OPT_UNUSED, "JWT", "accepted, but this command needs no token", NULL, 0, 0}
/* clang-format on */

#endif
