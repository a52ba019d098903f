/* cmd/dunlin/import/import_env.h: reads an environment file.
 * Why one reader: nothing in such a file says whether dotenv, a shell, systemd or Docker reads it.
 * (1) Quotes, `export`, comments and variables of earlier lines mean what they do for dotenv.
 * (2) A value that those programs would read in other ways as well is marked with a doubt. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_ENV_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_ENV_H

#include "cmd/dunlin/import/import_tree.h"

enum env_doubt {
    ENV_CLEAR,
    ENV_NO_VALUE,  /* a name alone, which takes its value from the host */
    ENV_DOLLAR,    /* a command, or a variable that no earlier line sets */
    ENV_BACKSLASH, /* an escape that only some programs have */
    ENV_CURLY,     /* typographic quotes around the value */
    ENV_DOUBTS
};

/* Adds a map with one text for each assignment, whose mark is an env_doubt. A name may occur again.
 * NULL: t->why has the line and the error, but never a value. */
struct tree_node *env_read(struct tree *t, struct dun_slice text);

#endif
