#include "tests/unit/transport/codec/codec_test.h"
#include "transport/kafka/partitioner.h"

#include "base/prng.h"

#include <librdkafka/rdkafka.h>

/* What partitionForKey() of Apache Kafka's Java client 4.3.1 returned. */
static void murmur2_is_what_java_does(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice key;
        uint32_t of_12, of_1000;
    } t[] = {
#define ROW_OF(text, a, b) {{(const uint8_t *)(text), sizeof(text) - 1}, a, b}
        ROW_OF("", 9, 681),
        ROW_OF("a", 4, 524),
        ROW_OF("ab", 2, 434),
        ROW_OF("abc", 3, 107),
        ROW_OF("abcd", 8, 100),
        ROW_OF("21", 0, 340),
        ROW_OF("foobar", 6, 166),
        ROW_OF("EUR/USD", 4, 616),
        ROW_OF("user:4711", 0, 220),
        ROW_OF("a-little-bit-longer-string", 11, 819),
        ROW_OF("kr\xc3\xbcger", 6, 166),
        ROW_OF("\xf0\x9f\x98\x80", 9, 617),
        ROW_OF("\x00\xff\x80\x7f\xfe", 1, 701),
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, partitioner_pick(KAFKA_MURMUR2, t[i].key, 1) == 0);
        ROW(i, partitioner_pick(KAFKA_MURMUR2, t[i].key, 12) == t[i].of_12);
        ROW(i, partitioner_pick(KAFKA_MURMUR2, t[i].key, 1000) == t[i].of_1000);
    }
}

/* What the default partitioner of Sarama 1.50.2 returned. */
static void fnv1a_is_what_sarama_does(void **state)
{
    (void)state;
    static const struct {
        struct dun_slice key;
        uint32_t of_12, of_1000003;
    } t[] = {
        ROW_OF("", 3, 824651),
        ROW_OF("a", 0, 963672),
        ROW_OF("EURUSD", 7, 519218),
        ROW_OF("USER#42", 1, 543630),
        ROW_OF("1468509572224", 8, 477207), /* its hash is the lowest int32_t */
        ROW_OF("\xff\x00\x80 long key with high bytes", 4, 796552),
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        ROW(i, partitioner_pick(KAFKA_FNV1A, t[i].key, 12) == t[i].of_12);
        ROW(i, partitioner_pick(KAFKA_FNV1A, t[i].key, 1000003) == t[i].of_1000003);
    }
}

static void all_are_what_librdkafka_does(void **state)
{
    (void)state;
    struct dun_prng chance;
    uint8_t key[40];
    dun_prng_seed(&chance, 1);
    for (uint32_t i = 0; i < 20000; i++) {
        struct dun_slice s = {key, i % (sizeof key + 1)};
        for (size_t k = 0; k < s.len; k++)
            key[k] = (uint8_t)dun_prng_range(&chance, 0, 255);
        int32_t n = (int32_t)dun_prng_range(&chance, 1, 100000);
        int32_t crc = rd_kafka_msg_partitioner_consistent(NULL, key, s.len, n, NULL, NULL);
        int32_t murmur = rd_kafka_msg_partitioner_murmur2(NULL, key, s.len, n, NULL, NULL);
        int32_t fnv = rd_kafka_msg_partitioner_fnv1a(NULL, key, s.len, n, NULL, NULL);
        ROW(i, partitioner_pick(KAFKA_FNV1A, s, (uint32_t)n) == (uint32_t)fnv);
        ROW(i, partitioner_pick(KAFKA_CRC32, s, (uint32_t)n) == (uint32_t)crc);
        ROW(i, partitioner_pick(KAFKA_MURMUR2, s, (uint32_t)n) == (uint32_t)murmur);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(murmur2_is_what_java_does),
        cmocka_unit_test(fnv1a_is_what_sarama_does),
        cmocka_unit_test(all_are_what_librdkafka_does),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
