/* transport/link/tcp/frame.c: see the header. */
#include "transport/link/tcp/frame.h"

void frame_write_greeting(enum frame_role role, uint8_t out[FRAME_GREETING_BYTES])
{
    const uint8_t greeting[FRAME_GREETING_BYTES] = {0, 'S', 'P', 0, 0, (uint8_t)role, 0, 0};
    memcpy(out, greeting, sizeof greeting);
}

void frame_write_head(size_t packet_len, uint8_t out[FRAME_HEAD_BYTES])
{
    uint64_t rest = packet_len;
    for (int i = FRAME_HEAD_BYTES - 1; i >= 0; i--, rest >>= 8)
        out[i] = (uint8_t)rest;
}

dun_err frame_read_greeting(struct dun_slice bytes, enum frame_role role)
{
    uint8_t want[FRAME_GREETING_BYTES];
    frame_write_greeting(role, want);
    size_t len = bytes.len < sizeof want ? bytes.len : sizeof want;
    if (len != 0 && memcmp(bytes.data, want, len) != 0) return DUN_E_MALFORMED;
    return len == sizeof want ? DUN_OK : DUN_E_MORE;
}

dun_err frame_read(struct dun_slice bytes, size_t len_max, size_t *len)
{
    if (bytes.len < FRAME_HEAD_BYTES) return DUN_E_MORE;
    uint64_t announced = 0;
    for (int i = 0; i < FRAME_HEAD_BYTES; i++)
        announced = announced << 8 | bytes.data[i];
    if (announced > len_max) return DUN_E_TOO_BIG;
    if (announced > bytes.len - FRAME_HEAD_BYTES) return DUN_E_MORE;
    *len = (size_t)announced;
    return DUN_OK;
}
