/* transport/presence/row.h: the rows of query results, and their encoding between peers.
 * On the wire every row is four byte strings, whatever its type. Only row.c knows which field of a
 * type goes into which string. */
#ifndef DUN_TRANSPORT_PRESENCE_ROW_H
#define DUN_TRANSPORT_PRESENCE_ROW_H

#include "base/mp.h"
#include "transport/hub/protocol.h"

/* A row of QUERY_PRESENCE is a struct hub_client. */

/* A row of QUERY_CHANNELS. Each worker with subscribers of a channel sends its own row. */
struct row_channel {
    struct dun_slice name;
    uint64_t subscribers;
    struct dun_slice history; /* a JSON object, only in QUERY_SOME_CHANNELS; may be empty */
};

/* A row of QUERY_CONNECTIONS. */
struct row_connection {
    struct dun_slice user, id;
    struct dun_slice conn_info; /* JSON; may be empty */
    struct dun_slice state;     /* a JSON object with its address, peer and channels */
};

void row_write_client(struct dun_buf *b, const struct hub_client *c);
void row_write_channel(struct dun_buf *b, const struct row_channel *row);
void row_write_connection(struct dun_buf *b, const struct row_connection *row);

/* These take the next row off *rows; @out borrows from it. false: there is none. */
bool row_next_client(struct dun_slice *rows, struct hub_client *out);
bool row_next_channel(struct dun_slice *rows, struct row_channel *out);
bool row_next_connection(struct dun_slice *rows, struct row_connection *out);

/* Sorts the channels in @rows by name, and adds up those with the same. Returns how many remain. */
uint32_t row_merge_channels(struct dun_buf *rows);

/* Reads a client inside another message. */
struct hub_client row_read_client(struct mp_reader *r);
/* Are the texts of a client from another peer valid? Protocols copy them into replies unchanged. */
bool row_client_ok(const struct hub_client *c);
/* Does @rows consist of @count valid rows, of any type? */
bool row_list_ok(struct dun_slice rows, uint64_t count);

#endif
