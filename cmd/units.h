/* cmd/units.h: durations and sizes, as Go, Kubernetes and people write them. Only 0 needs no unit.
 */
#ifndef DUN_CMD_UNITS_H
#define DUN_CMD_UNITS_H

#include <stdbool.h>
#include <stdint.h>

/* 500ms, 30s, 1.5h, 1h30m, 2d, "5 min". false: it is none, or no whole number of milliseconds. */
bool units_parse_duration(const char *text, uint64_t *ms) __attribute__((warn_unused_result));
/* 64KiB and 1Gi count by 1,024; 512MB and 1.5G by 1,000. A fraction of a byte is dropped. */
bool units_parse_size(const char *text, uint64_t *bytes) __attribute__((warn_unused_result));

#endif
