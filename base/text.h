/* base/text.h: writes text from outside, such as a client id or a path, for people to read.
 * (1) The result is valid UTF-8 that cannot end a line or control a terminal. Every other character
 *     stays as it is, and none is cut in half.
 * (2) Nothing here allocates or asserts, because the log reports those failures through it. */
#ifndef DUN_BASE_TEXT_H
#define DUN_BASE_TEXT_H

#include "base/slice.h"

/* Stands for a NUL in a C string, as in Java's modified UTF-8. It is written as \u0000. */
#define DUN_TEXT_NUL "\xc0\x80"

/* All styles write a control character as \uXXXX, and a byte that is not UTF-8 as \xXX. */
enum dun_text_style {
    DUN_TEXT_LINE,   /* a message of one line */
    DUN_TEXT_LINES,  /* a message that keeps its line feeds and tabs */
    DUN_TEXT_QUOTED, /* a value between double quotes; also writes \" and \\ */
    /* A string of JSON, which has no escape for bytes. So the string itself holds the four characters
     * \xXX, and has \x5c for a backslash before an x. */
    DUN_TEXT_JSON
};

/* Writes as much of *@text as fits with a NUL into @size > 0 bytes, and leaves the rest in *@text.
 * Returns the length without the NUL. */
size_t dun_text_escape(struct dun_slice *text, enum dun_text_style style, char *out, size_t size);

/* Returns the longest start of @text that has at most @max bytes and splits no character. */
struct dun_slice dun_text_start(struct dun_slice text, size_t max);

enum { DUN_SHELL_WORD_SIZE = 320 };

/* Returns @text as one word of a shell command, in @out. If it is too long, returns @placeholder,
 * because a command with a part of a name could act on something else. */
const char *dun_text_shell_word(const char *text, const char *placeholder,
                                char out[DUN_SHELL_WORD_SIZE]);

/* Writes @url into @out, with *** for its user, password and query, and returns @out. The URL may be
 * malformed. */
const char *dun_text_url(struct dun_slice url, char *out, size_t size);

#endif
