/* cmd/secret_text.h: a secret as people save it, for dunlind and the tool alike.
 * Why only warn of blanks and quotes: a backend may sign or log in with them, and peers compare
 * their secrets, so a secret that is in use must keep its value. */
#ifndef DUN_CMD_SECRET_TEXT_H
#define DUN_CMD_SECRET_TEXT_H

#include <stdbool.h>

/* Removes what editors and `echo` add: a byte order mark, and final line ends. Returns the start of
 * the rest, within @text. */
char *secret_text_trim(char *text);
/* Likewise removes the blank lines before and after the others. */
char *secret_text_trim_blank_lines(char *text);
/* Returns what is probably not meant as a part of @secret, such as "ends with a blank", or NULL. */
const char *secret_text_doubt(const char *secret);

/* People put secrets where other values belong, and messages about those must not repeat them. */

enum { SECRET_TEXT_SHOWN_SIZE = 81 };

/* Returns the start of a refused @value in @out, with *** for what may be a secret. */
const char *secret_text_shown(const char *value, char out[SECRET_TEXT_SHOWN_SIZE]);
/* Does @value hold a private key, or a URL with a user or a query? */
bool secret_text_is_within(const char *value);
/* Can @path, which should name a secret's file, be told from the secret itself? */
bool secret_text_is_path(const char *path);

#endif
