/* base/clock.h: the system's clocks.
 * Sans-I/O folders take the time as an argument instead; scripts/check_deps enforces that. */
#ifndef DUN_BASE_CLOCK_H
#define DUN_BASE_CLOCK_H

#include <stdint.h>

/* Time since an arbitrary start, for durations and deadlines. It never goes back. */
uint64_t dun_clock_mono_ns(void);
uint64_t dun_clock_mono_us(void);
uint64_t dun_clock_mono_ms(void);
/* Time since the host booted. Unlike the above, it includes the time in suspend. */
uint64_t dun_clock_boot_ms(void);

/* Unix time, for timestamps that others read. It jumps when the system's clock is set. */
uint64_t dun_clock_wall_ms(void);
uint64_t dun_clock_wall_s(void);

#endif
