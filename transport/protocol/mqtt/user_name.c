/* transport/protocol/mqtt/user_name.c: see the header. */
#include "transport/protocol/mqtt/user_name.h"

#include "transport/codec/utf8.h"

#include <sodium.h>

bool mqtt_users_is_name(struct dun_slice name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] < ' ' || name.data[i] == 0x7f) return false;
    return name.len != 0 && name.len <= MQTT_USER_NAME_MAX && utf8_valid(name);
}

/* The key need not be secret, because only the operator chooses the names in a table. */
uint64_t mqtt_users_hash(struct dun_slice name)
{
    static const uint8_t key[crypto_shorthash_KEYBYTES];
    uint64_t hash;
    _Static_assert(sizeof hash == crypto_shorthash_BYTES, "it is filled");
    crypto_shorthash((uint8_t *)&hash, name.data, name.len, key);
    return hash;
}
