/* transport/routes/record.h: a message as a record of Kafka, and a record as a message.
 * docs/build/routes.md lists the headers. */
#ifndef DUN_TRANSPORT_ROUTES_RECORD_H
#define DUN_TRANSPORT_ROUTES_RECORD_H

#include "transport/routes/seam.h"

#define ROUTE_HEADER_CLUSTER "dunlin-cluster"
#define ROUTE_HEADER_POSITION "dunlin-position"
#define ROUTE_HEADER_GAP "dunlin-gap"

struct route_header {
    struct dun_slice name, value;
};

/* Zero-initialise it. A key or value without data is absent, which is not the same as empty. */
struct route_record {
    struct dun_slice key, value;
    uint64_t time_ms;       /* 0: it has none */
    struct dun_buf headers; /* of struct route_header, whose texts are borrowed */
    struct dun_buf made_key, user, client;
};

void route_record_deinit(struct route_record *record);
void route_record_add(struct route_record *record, struct dun_slice name, struct dun_slice value);
/* Returns the headers, and their number in *@count. */
const struct route_header *route_record_headers(const struct route_record *record, size_t *count);
/* Returns the value of the last header with this @name, or a slice without data. */
struct dun_slice route_record_find(const struct route_record *record, struct dun_slice name);

/* Overwrites @out, which then borrows from @m. */
void route_record_of(const struct route *r, const struct route_message *m,
                     struct route_record *out);

struct route_import_result {
    struct route_message message; /* lies in the buffer */
    const char *loss;             /* not NULL: there is no message, for this reason */
    bool keeps;                   /* it is a retained message */
    bool lacks_headers;           /* some could not be properties */
    uint32_t expiry_s;            /* 0: it has none */
};

/* Overwrites @buffer. @now_ms is the time of day. */
struct route_import_result route_message_of(const struct route *r,
                                            const struct route_record *record, uint64_t now_ms,
                                            struct dun_buf *buffer);

#endif
