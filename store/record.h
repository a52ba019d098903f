/* store/record.h: the entries of a group's tables in msgpack.
 * Why: streams and the digest write the same records; stream.h lists their fields.
 * Each reader checks every value, and adds the entry to a group that is not yet in the store.
 * Only the files of store/ may include it. */
#ifndef DUN_STORE_RECORD_H
#define DUN_STORE_RECORD_H

#include "base/mp.h"
#include "store/retention/retention.h"

enum {
    STORE_ORIGIN_ELEMENTS = 5,
    STORE_KEY_ELEMENTS = 4,
    STORE_CHANNEL_ELEMENTS = 5,
    STORE_MESSAGE_ELEMENTS = 7,
    STORE_TREE_MESSAGE_ELEMENTS = 8,
    STORE_VERSION_ELEMENTS = 2, /* that a channel with a version has more */
    STORE_CHECKSUM_SIZE = 8,
    STORE_CHECKSUM_ENCODED_SIZE = 2 + STORE_CHECKSUM_SIZE, /* bin 8: tag, length, bytes */
};

void store_checksum_append(struct dun_buf *b, size_t from); /* of the bytes from @from on */
bool store_checksum_matches(struct dun_slice bytes);

/* These three write the fields only; the caller writes the array around them. */
void store_write_origin(struct dun_buf *b, uint32_t origin, const struct store_request *w);
void store_write_key(struct dun_buf *b, const struct store_key *k);
void store_write_channel(struct dun_buf *b, const struct store_group *g,
                         const struct store_channel *c);
/* The same; nothing if @c has no version. */
void store_write_version(struct dun_buf *b, const struct store_group *g,
                         const struct store_channel *c);
/* With the array around it. */
/* @user as from store_value_user(). */
void store_write_value(struct dun_buf *b, const struct store_msg *m, uint64_t ttl_ms,
                       const struct dun_blob *user);
/* The same. @for_disk blanks a message that may not persist. */
void store_write_message(struct dun_buf *b, const struct store_msg *m, bool for_disk);
/* @all: include what is local to this peer. */
void store_write_slot(struct dun_buf *b, const struct store_group *g, uint32_t i, bool all);

/* Errors: DUN_E_MALFORMED. *@next: the lowest slot that may follow. */
dun_err store_read_slot(struct mp_reader *r, struct store_group *g, uint32_t *next) DUN_MUST_USE;
dun_err store_read_origin(struct mp_reader *r, struct store_group *g) DUN_MUST_USE;
dun_err store_read_key(struct mp_reader *r, const struct store *s,
                       struct store_group *g) DUN_MUST_USE;
dun_err store_read_channel(struct mp_reader *r, struct store *s,
                           struct store_group *g) DUN_MUST_USE;
dun_err store_read_value(struct mp_reader *r, struct store *s, struct store_group *g) DUN_MUST_USE;
/* This one only reads. */
dun_err store_read_message(struct mp_reader *r, struct store_old_msg *m) DUN_MUST_USE;
/* Are the time and the epoch of @m those of a message before all that @c retains? */
bool store_message_precedes(const struct store_old_msg *m, const struct store_group *g,
                            const struct store_channel *c);

#endif
