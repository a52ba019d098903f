/* store/namespace.h: what the store keeps of the channels of a namespace.
 * A channel's namespace is the part of its name before ':'. These options are a local decision and
 * never influence seq or epoch, so peers with different values still agree. */
#ifndef DUN_STORE_NAMESPACE_H
#define DUN_STORE_NAMESPACE_H

#include "base/limits.h"
#include "base/slice.h"

/* Those of the configuration, and the peer's own. Tables have room for all, as a reload adds some. */
enum { STORE_NAMESPACES_MAX = DUN_NAMESPACES_MAX + 2 };
/* The index that stands for all namespaces which this peer does not know. They have no history. */
enum { STORE_NS_NONE = STORE_NAMESPACES_MAX, STORE_SHARES };

struct store_namespace {
    char name[DUN_NAME_MAX + 1];  /* "" is the default namespace */
    uint32_t history_size;        /* messages kept per channel; 0 = none */
    uint64_t history_ttl_ms;      /* 0 = none kept */
    uint64_t history_meta_ttl_ms; /* an idle channel is dropped after it; 0 = STORE_META_TTL_MS */
    uint64_t max_memory; /* of its messages, channels and values; 0 = no limit of its own */
    /* These two are only compared with those of other peers, since a publish says what it wants. */
    uint64_t value_ttl_ms; /* 0 = for ever */
    bool keeps_values;
    bool announce_deletions; /* its subscribers get them; see deletion.h */
    bool evicted_last;       /* when memory is short, the messages of other namespaces go first */
    bool indexed; /* in a feed, its channels can be found by a pattern; see part_values.h */
};

/* Channels that begin with it are in the namespace of this name if there is one; see
 * store_namespace_of(). They are named by others, for example after the keys of Kafka records,
 * which may hold a ':'. */
#define STORE_NAMESPACE_SLASH "/"

/* The namespace part of a channel name: text before the first ':' after an optional leading '$';
 * "" when there is none. @slash: there is a namespace STORE_NAMESPACE_SLASH. */
struct dun_slice store_namespace_of(struct dun_slice channel, bool slash);
/* The entry of @list[count] for @channel, or NULL when unknown. */
const struct store_namespace *store_namespace_find(const struct store_namespace *list,
                                                   uint32_t count, struct dun_slice channel);
static inline bool store_namespace_has_history(const struct store_namespace *ns)
{
    return ns->history_size != 0 && ns->history_ttl_ms != 0;
}

/* See internal_channels.h and part.h. */
static inline bool store_namespace_is_internal(const char *name)
{
    return name[0] == '~' || name[0] == '+';
}

static const uint64_t STORE_META_TTL_MS = 30ull * 24 * 3600 * 1000;

static inline uint64_t store_namespace_meta_ttl_ms(const struct store_namespace *ns)
{
    return ns->history_meta_ttl_ms != 0 ? ns->history_meta_ttl_ms : STORE_META_TTL_MS;
}

/* After so long without a publish, a channel is dropped. It is kept for at least as long as its
 * history. */
static inline uint64_t store_namespace_idle_ms(const struct store_namespace *ns)
{
    uint64_t ms = store_namespace_meta_ttl_ms(ns);
    return ms > ns->history_ttl_ms ? ms : ns->history_ttl_ms;
}

#endif
