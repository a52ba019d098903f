/* cmd/dunlind/options.h: the command line, and reading the configuration that it names. */
#ifndef DUN_CMD_DUNLIND_OPTIONS_H
#define DUN_CMD_DUNLIND_OPTIONS_H

#include "cmd/dunlind/config/config.h"

enum { EXIT_CLEAN = 0, EXIT_USAGE = 64, EXIT_BIND = 71, EXIT_CONFIG = 78 };

enum {
    OPTIONS_SETS_MAX = 256,
    OPTIONS_KEYS = 7 /* options that stand for one key, such as --name */
};

/* Borrows from argv. */
struct command_line {
    const char *file;
    const char *sets[OPTIONS_SETS_MAX];
    int set_count;
    const char *values[OPTIONS_KEYS];
    bool check, print, dev, restored;
};

/* @commit: for --version. Returns -1 to go on, or else the exit status. */
int options_parse(int argc, char **argv, const char *commit, struct command_line *cl);
/* Reads all sources into @c and checks it. Returns -1 if it is read, perhaps with faults, or else
 * the exit status. */
int options_read_config(struct config *c, const struct command_line *cl);
/* The same for a running peer. */
void options_read_again(struct config *c, const struct command_line *cl);

/* A bare --check is about the installed service. With other options it is about a start with these
 * options, which reads no file unless it is given one. */
void options_choose_checked_file(struct command_line *cl);
/* Says which file was read, unless an error in that file has named it. */
void options_tell_checked_file(const struct config *c, const char *file);

#endif
