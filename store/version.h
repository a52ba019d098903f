/* store/version.h: the last version that a publisher gave to a channel; see store_publish_options.
 * Why a table of its own: few channels have a version, and idle channels are many.
 * (1) A channel has an entry if, and only if, it is `versioned`. The entry ends with the channel. */
#ifndef DUN_STORE_VERSION_H
#define DUN_STORE_VERSION_H

#include "store/channel.h"

struct store_version {
    uint64_t number; /* 0: none */
    uint64_t epoch;
};

/* Zero-initialise to start. */
struct store_versions {
    struct dun_map map;
};

struct store_version store_version_get(const struct store_versions *t,
                                       const struct store_channel *c);
/* @c is in its group's table. A number of 0 removes the entry. */
void store_version_set(struct store_versions *t, struct store_channel *c, struct store_version v);
void store_versions_clear(struct store_versions *t); /* frees all; @t may be used again */
uint64_t store_versions_bytes(const struct store_versions *t);

#endif
