/* store/stream.h: a replicated group as a stream of chunks, to copy it while it changes.
 * Why: a group may hold gigabytes, so neither side can stop for it or keep a second copy. Retained
 * messages are no logical state. So only the tables are encoded at one moment. After them the stream
 * has the operations that the donor applies meanwhile, and between those the old messages, newest
 * first. The reader builds the group beside the one in its store, and applies each operation at once.
 *
 * (1) At the end the reader has the donor's logical state after the last operation of the stream, and
 *     the messages that the donor retained then.
 * (2) No call takes time in proportion to the group's messages. The writer holds none of them: one
 *     that is trimmed before its turn is left out. Last values are logical state, so it holds those of
 *     its start until it has written them.
 *
 * A chunk is records, then a checksum (record.h). A record is its type, then one msgpack array:
 *   HEAD     [version, operation number, epoch, epoch floor, clock, forget]    first
 *   SLOT     [slot, epoch, [tag, epoch, seq, evicted, ...]]                    ascending; parked.h
 *   HOLDS    [slot, parked, tag, epoch, seq, evicted, end, tag, ...]           among them; holds.h
 *   ORIGIN   [origin, boot, max, bits, [seq, epoch, ...]]                      request.h
 *   KEY      [id, seq, epoch, time]                                            oldest first
 *   CHANNEL  [name, epoch, seq, active, evicted, (version, its epoch)]         longest idle first
 *   BORN_MIN [time]     only if an origin was removed; see origins.h
 *   BY_ID    as in origins.h, longest idle first
 *   INTENT   [bytes]    only if the group has applied one
 *   SKIPS    [operation, ...]    only if the group has had any; see skips.h
 *   SESSION  as in sessions/table_stream.c
 *   VALUE    [channel, epoch, lifetime, data, tags, info, (seq, time, (user))] as in values.h
 *   OP       [time, operation]                                                 in any mix, after
 *   MESSAGE  [channel, seq, epoch, time, data, tags, info, (previous seq)]     the tables
 *   OWED     as MESSAGE, for one that only backlogs keep                       among those
 *   LACK     as in backlog/copy.h                                              after all messages
 *   END      []                                                                last
 * VALUE and MESSAGE have their last fields only in a tree, whose marks are CHANNEL records (tree.h).
 * All calls belong to the store's writer. */
#ifndef DUN_STORE_STREAM_H
#define DUN_STORE_STREAM_H

#include "store/store.h"

enum { STORE_STREAM_VERSION = 1 };

enum store_record {
    STORE_RECORD_HEAD = 1,
    STORE_RECORD_SLOT,
    STORE_RECORD_ORIGIN,
    STORE_RECORD_KEY,
    STORE_RECORD_CHANNEL,
    STORE_RECORD_OP,
    STORE_RECORD_MESSAGE,
    STORE_RECORD_END,
    STORE_RECORD_BORN_MIN,
    STORE_RECORD_BY_ID,
    STORE_RECORD_INTENT,
    STORE_RECORD_VALUE,
    STORE_RECORD_HOLDS,
    STORE_RECORD_SKIPS,
    STORE_RECORD_SESSION,
    STORE_RECORD_OWED,
    STORE_RECORD_LACK
};

/* The operations that were applied to the group since the stream began. */
struct store_stream_log {
    /* The next one; it is borrowed. false: the stream has all of them. */
    bool (*next)(void *ctx, uint64_t *time_ms, struct dun_slice *op);
    void *ctx;
};

struct store_stream_out;

/* Encodes the tables of @group, to which @op operations have been applied. Destroy the stream
 * before the group is replaced or reset. */
struct store_stream_out *store_stream_out_create(struct store *s, uint32_t group, uint64_t op);
void store_stream_out_destroy(struct store_stream_out *o); /* NULL is fine */
/* Blanks the messages that may not persist; see internal_channels.h. */
void store_stream_out_for_disk(struct store_stream_out *o);
/* About the bytes that store_stream_out_create() has encoded. */
size_t store_stream_out_table_bytes(const struct store_stream_out *o);
/* The next chunk, with a reference for the caller. It ends with the record that takes it past
 * DUN_SNAPSHOT_CHUNK. The stream must not have ended. */
struct dun_blob *store_stream_out_next(struct store_stream_out *o,
                                       const struct store_stream_log *log);
bool store_stream_out_ended(const struct store_stream_out *o);

struct store_stream_in;

/* The groups of all readers together take up to max_memory beside the store; beyond that they
 * evict messages, as the store does. */
struct store_stream_in *store_stream_in_create(struct store *s);
void store_stream_in_destroy(struct store_stream_in *in); /* NULL is fine */
/* Errors: DUN_E_MALFORMED, DUN_E_VERSION, DUN_E_TOO_BIG; the reader can then only be destroyed. */
dun_err store_stream_in_add(struct store_stream_in *in, struct dun_slice chunk) DUN_MUST_USE;
/* The same for a chunk that another checksum has covered, as on the disk. Its own is not computed. */
dun_err store_stream_in_add_intact(struct store_stream_in *in, struct dun_slice chunk) DUN_MUST_USE;
bool store_stream_in_ended(const struct store_stream_in *in);
uint64_t store_stream_in_op(const struct store_stream_in *in); /* the last one applied */
/* Does what was read lack or contradict a message that @group has? The stream must have ended, and be
 * of a later operation. Only the channels that were published to last are compared. */
bool store_stream_in_contradicts(const struct store_stream_in *in, uint32_t group);
/* Replaces @group by what was read, and destroys the reader. The stream must have ended. */
void store_stream_in_install(struct store_stream_in *in, uint32_t group);

#endif
