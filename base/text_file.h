/* base/text_file.h: reads a text file as people save it, for every setting and option that names one.
 * Why: editors on Windows put a byte order mark first, and PowerShell redirects output as UTF-16.
 * Other bytes stay as they are, because a secret that is in use must keep its value. */
#ifndef DUN_BASE_TEXT_FILE_H
#define DUN_BASE_TEXT_FILE_H

#include "base/buf.h"

/* Reads @fd to its end, and closes it unless it is standard input. A negative @fd fails with errno, so the
 * result of open() needs no check. @text must be empty. It gets the text without byte order marks, and a
 * NUL beyond its length. In any case, the caller ends it with dun_text_file_wipe().
 * Returns 0 or an errno. EFBIG: the file has over @max bytes. EILSEQ: it is no text. */
int dun_text_file_read(int fd, size_t max, struct dun_buf *text);
/* As that, for the bytes of a file that are already in @text. */
int dun_text_file_decode(struct dun_buf *text);
const char *dun_text_file_error(int error);
/* Overwrites @text, which may hold secrets, and frees it. */
void dun_text_file_wipe(struct dun_buf *text);

#endif
