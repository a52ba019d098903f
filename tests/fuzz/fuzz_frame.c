/* tests/fuzz/fuzz_frame.c: the bytes of a replication connection: a greeting, then frames.
 * Claims: what a prefix decides is not taken back by more bytes; a frame lies within the input and
 * the limit, is complete with its last byte, and has the head that we would write for it. */
#include "tests/fuzz/fuzz.h"
#include "transport/link/tcp/frame.h"

enum { LEN_MAX = 300 };

static dun_err check_greeting(struct dun_slice s)
{
    dun_err want = frame_read_greeting(s, FRAME_PUSH);
    for (size_t n = 0; n < s.len && n <= FRAME_GREETING_BYTES; n++) {
        fuzz_arrived(s, n);
        dun_err e = frame_read_greeting(dun_slice(s.data, n), FRAME_PUSH);
        DUN_ASSERT(e == want || e == DUN_E_MORE);
        if (want == DUN_OK) DUN_ASSERT((e == DUN_OK) == (n == FRAME_GREETING_BYTES));
    }
    fuzz_arrived(s, s.len);
    return want;
}

/* Returns the size of the frame at @at, 0 if there is none. */
static size_t check_frame(struct dun_slice s, size_t at)
{
    size_t want_len = 0, len;
    uint8_t head[FRAME_HEAD_BYTES];
    dun_err want = frame_read(dun_slice(s.data + at, s.len - at), LEN_MAX, &want_len);
    size_t size = FRAME_HEAD_BYTES + want_len;
    for (size_t n = 0; n <= s.len - at && n <= size; n++) {
        fuzz_arrived(s, at + n);
        dun_err e = frame_read(dun_slice(s.data + at, n), LEN_MAX, &len);
        DUN_ASSERT(e == (n < size ? DUN_E_MORE : want));
        if (e == DUN_OK) DUN_ASSERT(len == want_len);
    }
    fuzz_arrived(s, s.len);
    if (want != DUN_OK) return 0;
    DUN_ASSERT(want_len <= LEN_MAX && size <= s.len - at);
    frame_write_head(want_len, head);
    DUN_ASSERT(memcmp(head, s.data + at, sizeof head) == 0);
    return size;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice s = fuzz_copy((struct dun_slice){data, size});
    size_t at = check_greeting(s) == DUN_OK ? FRAME_GREETING_BYTES : 0;
    for (size_t n; (n = check_frame(s, at)) != 0;)
        at += n;
    fuzz_copy_free(s);
    return 0;
}
