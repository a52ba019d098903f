/* tests/fuzz/fuzz_tls_records.c: the records of a client that has the keys, and bytes between them.
 * Claims: only the data of sealed records comes out, in order and from the first on; it is the same
 * whether the input arrives whole or byte by byte.
 * The input is a list of: a byte of kind and length, and so many bytes. */
#include "tests/fuzz/fuzz.h"
#include "tests/lib/tls_sender.h"

enum kind { SEALED, DATA, UPDATE, RAW };

/* Adds the content of @inner to @data, if it is data. */
static void note_data(struct dun_slice inner, struct dun_buf *data)
{
    while (inner.len > 0 && inner.data[inner.len - 1] == 0)
        inner.len--;
    if (inner.len > 0 && inner.data[inner.len - 1] == SSL3_RT_APPLICATION_DATA)
        dun_buf_add(data, inner.data, inner.len - 1);
}

static void write_wire(struct fuzz_in *in, struct dun_buf *wire, struct dun_buf *data)
{
    struct tls_keys keys = tls_test_records().keys;
    uint32_t updates = 0;
    for (uint8_t head; (head = fuzz_u8(in)) != 0;) {
        enum kind kind = head >> 6;
        struct dun_buf inner = {0};
        dun_buf_slice(&inner, fuzz_take(in, head & 63));
        if (kind == DATA) dun_buf_byte(&inner, SSL3_RT_APPLICATION_DATA);
        if (kind == UPDATE) dun_buf_byte(&inner, SSL3_RT_HANDSHAKE);
        if (kind == RAW) {
            dun_buf_slice(wire, dun_buf_view(&inner));
        } else {
            note_data(dun_buf_view(&inner), data);
            tls_test_send(&keys.in, dun_buf_view(&inner), wire);
        }
        /* Beyond the limit, the result depends on how the input is cut. */
        if (kind == UPDATE && updates++ < TLS_UPDATES_MAX / 2)
            DUN_ASSERT(tls_keys_update(keys.cipher, &keys.in));
        dun_buf_deinit(&inner);
    }
}

static struct tls_records open_all(struct dun_slice wire, size_t step, struct dun_buf *text)
{
    struct tls_records r = tls_test_records();
    for (size_t from = 0, to = 0; to < wire.len && r.end == DUN_OK;) {
        size_t used, len;
        to = wire.len - to < step ? wire.len : to + step;
        struct dun_slice part = dun_slice(wire.data + from, to - from), copy = fuzz_copy(part);
        tls_records_open(&r, fuzz_bytes(copy), copy.len, &used, &len);
        DUN_ASSERT(len <= used && used <= copy.len);
        DUN_ASSERT(memcmp(copy.data + used, part.data + used, copy.len - used) == 0);
        dun_buf_add(text, copy.data, len);
        from += used;
        fuzz_copy_free(copy);
    }
    return r;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct dun_buf wire = {0}, sent = {0}, whole = {0}, bytewise = {0};
    DUN_ASSERT(sodium_init() >= 0);
    write_wire(&in, &wire, &sent);
    struct tls_records a = open_all(dun_buf_view(&wire), SIZE_MAX, &whole);
    struct tls_records b = open_all(dun_buf_view(&wire), 1, &bytewise);
    DUN_ASSERT(a.end == b.end && a.alert == b.alert && a.owes_update == b.owes_update);
    DUN_ASSERT(dun_slice_eq(dun_buf_view(&whole), dun_buf_view(&bytewise)));
    DUN_ASSERT(whole.len <= sent.len &&
               dun_slice_eq(dun_buf_view(&whole), dun_slice(sent.data, whole.len)));
    dun_buf_deinit(&wire);
    dun_buf_deinit(&sent);
    dun_buf_deinit(&whole);
    dun_buf_deinit(&bytewise);
    return 0;
}
