/* transport/hub/hash.c: the keyed hash of a worker's tables. The declaration is in hub.h. */
#include "transport/hub/hub.h"

#include <sodium.h>

uint64_t hub_hash(const struct hub *h, struct dun_slice bytes)
{
    uint64_t hash;
    crypto_shorthash((uint8_t *)&hash, bytes.data, bytes.len, h->hash_key);
    return hash;
}
