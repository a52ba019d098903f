/* transport/hub/log/epoch.h: an epoch as clients see it, in hexadecimal digits. */
#ifndef DUN_TRANSPORT_HUB_LOG_EPOCH_H
#define DUN_TRANSPORT_HUB_LOG_EPOCH_H

#include "base/slice.h"

#include <stdbool.h>
#include <stdint.h>

enum { SUB_EPOCH_MAX = 17 /* 16 hex digits and NUL */ };

void sub_epoch_text(uint64_t epoch, char out[SUB_EPOCH_MAX]);
/* false: no peer ever gave out this text as an epoch. */
bool sub_epoch_parse(struct dun_slice text, uint64_t *epoch);

#endif
