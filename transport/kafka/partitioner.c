/* transport/kafka/partitioner.c: the hashes of Kafka's producers, see the header. */
#include "transport/kafka/partitioner.h"

#include "base/assert.h"

static uint32_t read_le32(const uint8_t *p)
{
    return (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
}

/* MurmurHash2 by Austin Appleby, with the seed of Kafka's Java client. */
static uint32_t murmur2(struct dun_slice key)
{
    const uint32_t m = 0x5bd1e995;
    uint32_t h = 0x9747b28c ^ (uint32_t)key.len;
    const uint8_t *p = key.data, *end = p + key.len;
    for (; end - p >= 4; p += 4) {
        uint32_t k = read_le32(p) * m;
        h = h * m ^ (k ^ k >> 24) * m;
    }
    if (end > p) {
        uint32_t k = 0;
        while (end > p)
            k = k << 8 | *--end;
        h = (h ^ k) * m;
    }
    h = (h ^ h >> 13) * m;
    return h ^ h >> 15;
}

/* CRC-32 as in Ethernet and zlib. The CRC of a byte is the sum of those of its bits. */
#define BIT(byte, bit, crc) ((byte) & (1U << (bit)) ? (crc) : 0U)
#define CRC(b)                                                                  \
    (BIT(b, 0, 0x77073096U) ^ BIT(b, 1, 0xee0e612cU) ^ BIT(b, 2, 0x076dc419U) ^ \
     BIT(b, 3, 0x0edb8832U) ^ BIT(b, 4, 0x1db71064U) ^ BIT(b, 5, 0x3b6e20c8U) ^ \
     BIT(b, 6, 0x76dc4190U) ^ BIT(b, 7, 0xedb88320U))
#define CRC4(b) CRC(b), CRC((b) + 1), CRC((b) + 2), CRC((b) + 3)
#define CRC16(b) CRC4(b), CRC4((b) + 4), CRC4((b) + 8), CRC4((b) + 12)
#define CRC64(b) CRC16(b), CRC16((b) + 16), CRC16((b) + 32), CRC16((b) + 48)

static uint32_t crc32(struct dun_slice key)
{
    static const uint32_t of_byte[] = {CRC64(0), CRC64(64), CRC64(128), CRC64(192)};
    uint32_t crc = ~0U;
    for (size_t i = 0; i < key.len; i++)
        crc = of_byte[(crc ^ key.data[i]) & 0xff] ^ crc >> 8;
    return ~crc;
}

/* FNV-1a. Sarama takes the hash as a signed number, and drops the sign. */
static uint32_t fnv1a(struct dun_slice key)
{
    uint32_t h = 0x811c9dc5;
    for (size_t i = 0; i < key.len; i++)
        h = (h ^ key.data[i]) * 0x01000193;
    return h > INT32_MAX ? 0U - h : h;
}

uint32_t partitioner_pick(enum kafka_partitioner p, struct dun_slice key, uint32_t count)
{
    DUN_ASSERT(count > 0);
    switch (p) {
    case KAFKA_MURMUR2: return (murmur2(key) & INT32_MAX) % count;
    case KAFKA_CRC32: return crc32(key) % count;
    case KAFKA_FNV1A: return fnv1a(key) % count;
    }
    DUN_UNREACHABLE();
}
