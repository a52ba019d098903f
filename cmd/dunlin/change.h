/* cmd/dunlin/change.h: asks a peer for a founding, a change of voters or an upgrade, and waits for
 * its end. */
#ifndef DUN_CMD_DUNLIN_CHANGE_H
#define DUN_CMD_DUNLIN_CHANGE_H

#include "cmd/args.h"

enum { CHANGE_TIMEOUT_MS = 120 * 1000 };

struct change_request {
    bool init, upgrade, cancel;
    const char *set, *add, *remove; /* valid names with commas between them; NULL: none */
    bool force, dry_run, allow_weaker_storage;
    uint64_t timeout_ms;
};

/* clang-format off */
#define CHANGE_OPTS(s, request)                                                                  \
    {"server", OPT_TEXT, "URL,...", "admin address of a peer (127.0.0.1:7948, else 7958 or 7968)", \
     &(s).servers, 0, 0},                                                                        \
    {"dry-run", OPT_FLAG, NULL, "say what would happen, and change nothing",                     \
     &(request).dry_run, 0, 0},                                                                  \
    {"timeout", OPT_MS_BARE_S, "TIME", "how long to wait for all groups (2m)",                   \
     &(request).timeout_ms, 1, 86400000},                                                        \
    {"json", OPT_FLAG, NULL, "print JSON", &(s).json, 0, 0},                                     \
    ARGS_API_KEY_OPT(s)
/* clang-format on */

#define CHANGE_EXIT_HELP                                                                     \
    "Exit status: 0 success; 1 refused; 69 no server answered; 75 the outcome is unknown,\n" \
    "and the change may still go on: see dunlin status, and repeat the command."

/* Prints the progress and the result. Returns the exit status. */
int change_run(const struct change_request *request, const struct args_server *s);

#endif
