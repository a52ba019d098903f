/* transport/kafka/partitioner.c: see the header. */
#include "transport/kafka/partitioner.h"

#include "base/assert.h"

#include <librdkafka/rdkafka.h>

uint32_t partitioner_pick(enum kafka_partitioner p, struct dun_slice key, uint32_t count)
{
    /* These three hash every key, and never look at the topic. */
    static typeof(rd_kafka_msg_partitioner_murmur2) *const pick[] = {
        [KAFKA_MURMUR2] = rd_kafka_msg_partitioner_murmur2,
        [KAFKA_CRC32] = rd_kafka_msg_partitioner_consistent,
        [KAFKA_FNV1A] = rd_kafka_msg_partitioner_fnv1a};
    DUN_ASSERT(p < DUN_COUNT(pick) && count > 0 && count <= INT32_MAX);
    return (uint32_t)pick[p](NULL, key.data, key.len, (int32_t)count, NULL, NULL);
}
