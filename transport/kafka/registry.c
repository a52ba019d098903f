/* transport/kafka/registry.c: see the header. */
#include "transport/kafka/registry.h"

enum { HEAD_SIZE = 5, VARINT_BITS_MAX = 28 };

/* Takes a zigzag varint that is not negative from the front of @rest. */
static bool take_varint(struct dun_slice *rest, uint32_t *out)
{
    uint32_t zigzag = 0;
    for (unsigned shift = 0; shift < VARINT_BITS_MAX && rest->len > 0; shift += 7) {
        uint8_t byte = rest->data[0];
        *rest = dun_slice(rest->data + 1, rest->len - 1);
        zigzag |= (uint32_t)(byte & 0x7f) << shift;
        if (byte >= 0x80) continue;
        *out = zigzag >> 1;
        return (zigzag & 1) == 0;
    }
    return false;
}

static bool take_indexes(struct registry_frame *frame)
{
    if (!take_varint(&frame->body, &frame->index_count)) return false;
    if (frame->index_count > REGISTRY_DEPTH_MAX) return false;
    for (uint32_t i = 0; i < frame->index_count; i++)
        if (!take_varint(&frame->body, &frame->indexes[i])) return false;
    if (frame->index_count == 0) frame->indexes[frame->index_count++] = 0; /* short for [0] */
    return true;
}

bool registry_read(struct dun_slice bytes, bool protobuf, struct registry_frame *out)
{
    if (bytes.len < HEAD_SIZE || bytes.data[0] != 0) return false;
    out->schema_id = out->index_count = 0;
    for (size_t i = 1; i < HEAD_SIZE; i++)
        out->schema_id = out->schema_id << 8 | bytes.data[i];
    out->body = dun_slice(bytes.data + HEAD_SIZE, bytes.len - HEAD_SIZE);
    return !protobuf || take_indexes(out);
}
