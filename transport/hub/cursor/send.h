/* transport/hub/cursor/send.h: adds one message to the output of a subscriber, live or from a log. */
#ifndef DUN_TRANSPORT_HUB_CURSOR_SEND_H
#define DUN_TRANSPORT_HUB_CURSOR_SEND_H

#include "transport/hub/cursor/cursor.h"

enum {
    SEND_AROUND = 160,         /* what an encoding adds to the texts of a message, usually */
    SEND_SOFT_MAX = 256 * 1024 /* unsent bytes above which a cursor waits */
};

/* One message in the encodings that its receivers need. Zero-initialise to start. */
enum { HUB_ENCODED_MAX = 16 /* with more encodings, some are made more than once */ };
struct hub_encoded {
    struct {
        const struct hub_encoding *by;
        struct dun_blob *blob;
        bool numbered;
    } at[HUB_ENCODED_MAX];
    struct filter_tags tags;
    struct dun_buf tags_text; /* which they may point into */
    bool has_tags;            /* they are read */
};
/* Where the bytes in this encoding belong, with the message's position if @numbered. NULL is there
 * until the caller has made them. */
struct dun_blob **hub_encoded(struct hub_encoded *e, const struct hub_encoding *by, bool numbered);
void hub_encoded_deinit(struct hub_encoded *e);

/* The unsent bytes above which the cursor of @sub waits in its log. */
uint32_t send_room(const struct sub *sub);
/* If one of these returns false, the cursor waits: for a confirmation (flow.h), or for sub_wake(). */
bool send_window_admits(const struct sub *sub, const struct store_msg *m);
bool send_protocol_admits(struct sub *sub, const struct store_msg *m);
/* Returns true if @m is a deletion, which the new subscriber @sub has no use for in place of a value.
 * One that cannot resume may be a returning client that still has the value. A Kafka tombstone is a
 * record, so only a subscriber with a filter is spared it. */
bool sub_skips_first(const struct sub *sub, const struct store_msg *m);
/* Returns true if @m passes the filter of @sub. @about keeps the parsed tags for other subscribers. */
bool send_passes_filter(const struct sub *sub, const struct store_msg *m,
                        struct hub_encoded *about);
/* @epoch: of the log where it holds @m. After a loss the log continues in a new epoch, and the
 * remaining messages of the old one belong to both: a client that reads them now resumes with the
 * new epoch.
 * false: the encoding cannot carry @m, so the caller must close the session (HUB_CLOSE_UNSUITED)
 * when it no longer needs @sub, which that frees. */
bool send_encoded(struct sub *sub, struct store_msg *m, uint64_t epoch,
                  const struct hub_encoding *by, struct dun_blob **blob);
/* As send_encoded(), for a protocol with begin_message(). @shared may be NULL. Returns the bytes added. */
uint32_t send_by_protocol(struct sub *sub, struct store_msg *m, uint64_t epoch,
                          struct hub_encoded *shared);
void send_bytes(struct session *s, struct dun_blob *blob);
void send_too_slow(struct session *s);
const struct hub_encoding *sub_encoding(const struct sub *sub);
/* Whether the client has room for @m, which its cursor has read from a log. */
bool sub_has_room(struct sub *sub, const struct store_msg *m);
/* Sends @m, in the bytes at @blob if there are any; else it leaves them there. Returns the work done.
 * 0: the encoding cannot carry @m, which never happens in a tree. */
uint32_t sub_send(struct sub *sub, struct store_msg *m, uint64_t epoch, struct dun_blob **blob);
/* Ends @sub, which has missed messages. The client keeps its other subscriptions if its protocol allows
 * that. */
void sub_interrupt(struct sub *sub, enum hub_gap reason);

#endif
