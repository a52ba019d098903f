/* store/journal/shrink.h: estimates whether new settings discard most of a namespace's history.
 * Why an estimate: the files also hold messages that left the history long ago, and a peer whose memory
 * was lowered cannot load them under its earlier settings to compare.
 * (1) If no setting is lower than before, there is no loss.
 * (2) A message that has expired under the earlier settings is no loss. */
#ifndef DUN_STORE_JOURNAL_SHRINK_H
#define DUN_STORE_JOURNAL_SHRINK_H

#include "store/store.h"

enum { SHRINK_SETTINGS_BYTES_MAX = 32 + STORE_NAMESPACES_MAX * (DUN_NAME_MAX + 32) };

/* Appends the settings that decide what @s keeps. */
void shrink_settings_write(const struct store *s, struct dun_buf *out);

/* The largest namespace that loses most of its messages, bytes or owed messages. */
struct shrink_loss {
    uint64_t before, after; /* both are 0 if there is no such namespace */
    const char *unit;       /* what they count */
    char name[DUN_NAME_MAX + 1];
    bool unsure; /* the earlier settings are not known, and were taken to keep everything */
};

/* ---- at a start ---- */

struct shrink_census;

/* @s has loaded the files, and @earlier is from shrink_settings_write(). Any other bytes mean that the
 * earlier settings are not known. Returns NULL if no setting is lower now. */
struct shrink_census *shrink_census_begin(const struct store *s, struct dun_slice earlier);
void shrink_census_set_clock(struct shrink_census *c, uint32_t group, uint64_t now_ms);
/* Counts a message of the files, in any order. */
void shrink_census_add(struct shrink_census *c, uint32_t group, struct dun_slice channel,
                       uint64_t time_ms, size_t payload_bytes, bool in_snapshot);
/* Frees @c. @snapshot_bytes is the size of all snapshots in the files. */
struct shrink_loss shrink_census_end(struct shrink_census *c, uint64_t snapshot_bytes);

/* ---- at a reload ---- */

/* Call it before store_set_namespaces() with the same @list. */
struct shrink_loss shrink_by_reload(const struct store *s, const struct store_namespace *list,
                                    uint32_t count);

#endif
