/* base/name.c: see the header. */
#include "base/name.h"

bool dun_name_ok(struct dun_slice name)
{
    if (name.len == 0 || name.len > DUN_NAME_MAX) return false;
    for (size_t i = 0; i < name.len; i++) {
        uint8_t c = name.data[i];
        if (c <= ' ' || c >= 0x7f || c == '"' || c == '\\' || c == ',') return false;
    }
    return true;
}

bool dun_name_copy(struct dun_slice name, char out[DUN_NAME_MAX + 1])
{
    if (!dun_name_ok(name)) return false;
    memcpy(out, name.data, name.len);
    out[name.len] = '\0';
    return true;
}

uint64_t dun_name_hash(const char *name)
{
    uint64_t h = UINT64_C(0xcbf29ce484222325); /* FNV-1a */
    for (; *name != '\0'; name++)
        h = (h ^ (uint8_t)*name) * UINT64_C(0x100000001b3);
    /* Mixed, so that sums of the hashes of similar names differ too. */
    h = (h ^ h >> 32U) * UINT64_C(0x9e3779b97f4a7c15);
    return h ^ h >> 32U;
}
