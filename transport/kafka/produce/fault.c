/* transport/kafka/produce/fault.c: see the header. */
#include "transport/kafka/produce/fault.h"

#include "base/assert.h"

#include <librdkafka/rdkafka.h>

static const struct {
    dun_err err; /* the answer to a record that certainly was not written */
    const char *remedy;
} faults[FAULTS] = {
    [FAULT_NONE] = {DUN_E_OVERLOADED, ""},
    [FAULT_TOO_BIG] = {DUN_E_TOO_BIG,
                       "raise max.message.bytes of the topic, or send smaller messages"},
    [FAULT_BATCH] = {DUN_E_OVERLOADED, "none is needed, as batches now get smaller; to prevent it, "
                                       "allow the operation DescribeConfigs on the topic"},
    [FAULT_DENIED] = {DUN_E_DENIED, "allow the user of kafka.librdkafka to write to the topic "
                                    "(operations Describe and Write)"},
    [FAULT_NO_TOPIC] = {DUN_E_UNKNOWN,
                        "create the topic, or correct its name in the configuration"},
    [FAULT_INVALID] = {DUN_E_MALFORMED, "a compacted topic takes no record without a key; its "
                                        "broker's log says more"},
    [FAULT_FULL] = {DUN_E_OVERLOADED,
                    "see why the brokers answer slowly or not at all, or raise kafka.max_memory"},
    [FAULT_LATE] = {DUN_E_OVERLOADED, "see whether the brokers are up, and enough replicas in sync "
                                      "(min.insync.replicas)"},
    [FAULT_QUOTA] = {DUN_E_OVERLOADED, "publish less, or raise producer_byte_rate; peers with the "
                                       "same user and client.id share one quota"},
    [FAULT_OTHER] = {DUN_E_OVERLOADED, "see the broker's log"},
};

enum fault fault_of(int rdkafka_code)
{
    switch (rdkafka_code) {
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_INVALID_MSG_SIZE: return FAULT_TOO_BIG;
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
    case RD_KAFKA_RESP_ERR_POLICY_VIOLATION: return FAULT_DENIED;
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
    case RD_KAFKA_RESP_ERR__INVALID_ARG: return FAULT_NO_TOPIC; /* no topic can have that name */
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
    case RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP: return FAULT_INVALID;
    case RD_KAFKA_RESP_ERR__QUEUE_FULL: return FAULT_FULL;
    case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT: return FAULT_LATE;
    case RD_KAFKA_RESP_ERR_THROTTLING_QUOTA_EXCEEDED: return FAULT_QUOTA;
    case RD_KAFKA_RESP_ERR__FATAL:
    case RD_KAFKA_RESP_ERR__DESTROY:
    case RD_KAFKA_RESP_ERR__PURGE_QUEUE:
    case RD_KAFKA_RESP_ERR__PURGE_INFLIGHT: return FAULT_NONE;
    default: return FAULT_OTHER;
    }
}

dun_err fault_err(enum fault f)
{
    DUN_ASSERT(f < FAULTS);
    return faults[f].err;
}

const char *fault_remedy(enum fault f)
{
    DUN_ASSERT(f < FAULTS);
    return faults[f].remedy;
}
