/* transport/kafka/routes/reader.h: reads the topic of an import, with the simple consumer.
 * (1) A record is imported only if a check has lately found its partition's log to be the known one.
 * (2) After any error, a partition is checked, and then read anew from its position. */
#ifndef DUN_TRANSPORT_KAFKA_ROUTES_READER_H
#define DUN_TRANSPORT_KAFKA_ROUTES_READER_H

#include "transport/kafka/routes/topics.h"
#include "transport/routes/import.h"

struct route_reader;

/* Borrows its arguments. Fetched records may take @memory bytes. */
struct route_reader *route_reader_create(struct route_holder *holder, struct route_topics *topics,
                                         uint32_t index, uint64_t memory);
void route_reader_destroy(struct route_reader *r);
/* Call it after each holder_look(), with the result. It waits for records for a moment. Records with the
 * header of @cluster are skipped. */
void route_reader_turn(struct route_reader *r, const struct route_moment *now,
                       enum holder_change change, struct dun_slice cluster);
void route_reader_let_go(struct route_reader *r, const struct route_moment *now);
/* Sets `lag` and `records`, and `why` unless it has a text. Returns since when the import cannot work, or 0. */
uint64_t route_reader_status(const struct route_reader *r, struct route_status *out);

#endif
