/* store/internal_channels.h: the channels that the peers use among themselves.
 * Their names begin with '~'. The configuration refuses such a namespace, so no client can name
 * them. A new one needs a row in the table below. */
#ifndef DUN_STORE_INTERNAL_CHANNELS_H
#define DUN_STORE_INTERNAL_CHANNELS_H

#include "store/pattern.h"

/* A publish that proves a log to be current; see transport/source/replicated.h. Its data may
 * ask for holds (holds.h). */
#define STORE_BARRIER_PREFIX "~barrier:"

/* A publish to a channel that begins with this removes the history and the last value of the channel
 * that its data names, if both are in one group. */
#define STORE_REMOVE_PREFIX "~remove:"

/* Channels that begin with this are never dropped. Their position is the generation of a feed, and
 * if that were forgotten, an old epoch would name a new log. No namespace may have this name. */
#define STORE_GENERATION_PREFIX "~f:"

/* A publish to a channel that begins with this clears the versions of all channels of its group.
 * No peer submits one, but the log of an upgraded cluster may still have some. */
#define STORE_CLEAR_VERSIONS_PREFIX "~versions:"

/* The namespace of the keys for TLS session tickets; see transport/loop/tickets.c. */
#define STORE_TLS_NAMESPACE "~tls"

/* Below the root of a tree, the channels of sessions/command.h begin with this. No wildcard matches the
 * '$', and no client can name the next byte, which is not UTF-8. */
#define STORE_SESSION_BRANCH "$\xff/"

static inline bool store_is_session_channel(struct dun_slice channel)
{
    size_t root_len = pattern_root_len(channel);
    return root_len != 0 &&
           dun_slice_starts(dun_slice(channel.data + root_len, channel.len - root_len),
                            STORE_SESSION_BRANCH);
}

enum { STORE_INTERNAL_NAME_MAX = 32 };

/* A channel of @group: @prefix, followed by the first number with which it hashes into that group. */
struct dun_slice store_internal_name(const char *prefix, uint32_t group, uint32_t group_count,
                                     char out[STORE_INTERNAL_NAME_MAX]);

struct store_internal_channel {
    const char *prefix;
    bool may_persist; /* its messages may be written to a disk */
    bool may_forward; /* they may go to a peer that serves clients but does not vote */
};

/* The row of @channel, or NULL if it is a channel of the application. */
static inline const struct store_internal_channel *store_internal_channel(struct dun_slice channel)
{
    static const struct store_internal_channel table[] = {
        {STORE_BARRIER_PREFIX, .may_persist = true, .may_forward = false},
        {STORE_REMOVE_PREFIX, .may_persist = true, .may_forward = true},
        {STORE_CLEAR_VERSIONS_PREFIX, .may_persist = true, .may_forward = false},
        {STORE_GENERATION_PREFIX, .may_persist = true, .may_forward = true},
        /* Ticket keys on a disk would let its reader decrypt recorded sessions. */
        {STORE_TLS_NAMESPACE ":", .may_persist = false, .may_forward = true},
    };
    static const struct store_internal_channel in_tree = {"@", .may_persist = true,
                                                          .may_forward = true};
    if (store_is_session_channel(channel)) return &in_tree;
    if (channel.len == 0 || channel.data[0] != '~') return NULL;
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        size_t n = strlen(table[i].prefix);
        if (channel.len >= n && memcmp(channel.data, table[i].prefix, n) == 0) return &table[i];
    }
    return NULL;
}

/* A data directory has this in place of the data of a message that may not persist. */
#define STORE_BLANK_DATA "null"

static inline bool store_may_persist(struct dun_slice channel)
{
    const struct store_internal_channel *row = store_internal_channel(channel);
    return row == NULL || row->may_persist;
}

#endif
