/* store/namespace.c: see the header. */
#include "store/namespace.h"

struct dun_slice store_namespace_of(struct dun_slice channel, bool slash)
{
    if (slash && channel.len != 0 && channel.data[0] == '/') return dun_slice(channel.data, 1);
    /* A tree has no private channels, and the store relies on its namespace holding nothing else. */
    size_t from = dun_slice_starts(channel, "$") && !dun_slice_starts(channel, "$@") ? 1 : 0;
    for (size_t i = from; i < channel.len; i++)
        if (channel.data[i] == ':') return dun_slice(channel.data + from, i - from);
    return dun_slice("", 0);
}

const struct store_namespace *store_namespace_find(const struct store_namespace *list,
                                                   uint32_t count, struct dun_slice channel)
{
    bool slash = false;
    for (uint32_t i = 0; i < count && !slash; i++)
        slash = strcmp(list[i].name, STORE_NAMESPACE_SLASH) == 0;
    struct dun_slice name = store_namespace_of(channel, slash);
    for (uint32_t i = 0; i < count; i++)
        if (dun_slice_is(name, list[i].name)) return &list[i];
    return NULL;
}
