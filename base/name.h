/* base/name.h: which names a peer may have.
 * Why one rule: the configuration, the peer links and SWIM each check names, and a name that one of
 * them accepts must not fail in the next. */
#ifndef DUN_BASE_NAME_H
#define DUN_BASE_NAME_H

#include "base/limits.h"
#include "base/slice.h"

/* 1 to DUN_NAME_MAX printable ASCII bytes, without blank, quote, backslash and comma. So a name
 * from another peer can be logged as it is, and names can be listed with commas between them. */
bool dun_name_ok(struct dun_slice name);
/* Copies @name with a NUL. Returns false, and leaves @out alone, if it is not ok. */
bool dun_name_copy(struct dun_slice name, char out[DUN_NAME_MAX + 1]);

/* For tables of peers. It has no key, because only holders of the cluster key choose names. */
uint64_t dun_name_hash(const char *name);

#endif
