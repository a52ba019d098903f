/* transport/kafka/produce/fault.h: why a record was not written, and what to do about it.
 * Why: a client must learn whether to publish again, and an operator what to change. librdkafka has
 * 150 codes; these are the few that differ for either of them. */
#ifndef DUN_TRANSPORT_KAFKA_FAULT_H
#define DUN_TRANSPORT_KAFKA_FAULT_H

#include "base/err.h"

enum fault {
    FAULT_NONE, /* the producer ends, or is being renewed */
    FAULT_TOO_BIG,
    FAULT_BATCH, /* only its batch was too big, which the code alone does not tell */
    FAULT_DENIED,
    FAULT_NO_TOPIC,
    FAULT_INVALID,
    FAULT_FULL,
    FAULT_LATE,
    FAULT_QUOTA,
    FAULT_OTHER,
    FAULTS
};

enum fault fault_of(int rdkafka_code);
dun_err fault_err(enum fault f);
const char *fault_remedy(enum fault f);

#endif
