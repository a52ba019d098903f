/* transport/disk/remedy.h: what an operator can do about an error of a file operation. */
#ifndef DUN_TRANSPORT_DISK_REMEDY_H
#define DUN_TRANSPORT_DISK_REMEDY_H

#include <stdbool.h>

/* These take an errno. */
const char *remedy_of(int error); /* static; it follows "PATH: ERROR; " */
bool remedy_is_bad_medium(int error);
bool remedy_is_denied(int error);

#endif
