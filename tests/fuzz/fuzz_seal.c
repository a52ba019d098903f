/* tests/fuzz/fuzz_seal.c: envelopes between peers, with and without keys.
 * Claims: nothing opens under a key but what was sealed under it, unchanged;
 * a plain packet never opens where there is a key.
 * Mode byte: 0 raw, no key; 1 raw, with keys; 2 sealed, then changed; 3 the same with AES, and
 * with a changed reply to its offer. */
#include "base/name.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/seal_buf.h"
#include "transport/link/cipher.h"

#include <sodium.h>

#include <stdio.h>

static const uint8_t keys[2][SEAL_KEY_BYTES] = {{1, 2, 3}, {4, 5, 6}};

static void check_window(const struct seal_header *h)
{
    struct seal_window w = {0};
    if (seal_window_take(&w, h->boot, h->counter) == DUN_OK)
        DUN_ASSERT(seal_window_take(&w, h->boot, h->counter) == DUN_E_REPLAY);
}

static void raw(struct dun_slice bytes, uint32_t key_count)
{
    struct seal_keyring k;
    struct seal_header h, peeked;
    struct dun_slice payload;
    struct dun_slice copy = fuzz_copy(bytes);
    seal_keyring_init(&k, keys, key_count);
    dun_err peek = seal_peek(copy, &peeked);
    dun_err e = seal_open(&k, "n1", (uint8_t *)(uintptr_t)copy.data, copy.len, &h, &payload);
    if (e == DUN_OK) {
        struct dun_buf b = {0};
        DUN_ASSERT(peek == DUN_OK && h.sealed == (key_count > 0) &&
                   dun_name_ok(dun_slice_str(h.from)));
        DUN_ASSERT(fuzz_within(payload, copy));
        DUN_ASSERT(h.to[0] == '\0' || strcmp(h.to, "n1") == 0);
        check_window(&h);
        seal_to_buf(&k, &h, payload, &b);
        DUN_ASSERT(dun_slice_eq(dun_buf_view(&b), bytes));
        dun_buf_deinit(&b);
    }
    seal_keyring_deinit(&k);
    fuzz_copy_free(copy);
}

static void changed(struct fuzz_in *in)
{
    struct seal_keyring ours, theirs;
    struct seal_header h = {.plane = fuzz_u8(in), .boot = fuzz_u16(in), .counter = fuzz_u16(in)};
    struct seal_header got;
    struct dun_buf b = {0}, out = {0};
    size_t at = fuzz_u16(in);
    uint8_t flip = fuzz_u8(in);
    snprintf(h.from, sizeof h.from, "n2");
    snprintf(h.to, sizeof h.to, "%s", flip & 1 ? "n1" : "");
    memcpy(h.nonce, "nonce", 5);
    struct dun_slice payload = fuzz_rest(in), opened;
    seal_keyring_init(&ours, keys, 2);
    seal_keyring_init(&theirs, keys + 1, 1);
    seal_to_buf(&theirs, &h, payload, &b);
    DUN_ASSERT(b.len == seal_size(&theirs, &h, payload.len));
    dun_err e = seal_open_copy(&ours, "n1", dun_buf_view(&b), &out, &got, &opened);
    DUN_ASSERT(e == DUN_OK && dun_slice_eq(opened, payload));
    DUN_ASSERT(got.sealed && got.boot == h.boot && got.counter == h.counter);
    b.data[at % b.len] ^= flip;
    e = seal_open_copy(&ours, "n1", dun_buf_view(&b), &out, &got, &opened);
    DUN_ASSERT((e == DUN_OK) == (flip == 0));
    dun_buf_deinit(&out);
    dun_buf_deinit(&b);
    seal_keyring_deinit(&theirs);
    seal_keyring_deinit(&ours);
}

static void changed_with_aes(struct fuzz_in *in)
{
    if (!gcm_is_available()) return;
    struct seal_keyring k;
    struct cipher sender, receiver = {0};
    struct seal_header h = {.from = "n2", .to = "n1"}, got;
    struct dun_buf b = {0};
    size_t at = fuzz_u16(in), cut = fuzz_u8(in);
    uint8_t flip = fuzz_u8(in), reply[CIPHER_REPLY_BYTES];
    struct dun_slice payload = fuzz_rest(in), opened;
    seal_keyring_init(&k, keys, 2);
    size_t size = seal_size(&k, &h, payload.len);
    dun_buf_reserve(&b, size);
    cipher_init_sender(&sender, true);
    cipher_seal(&sender, &k, &h, 0, payload, b.data);
    DUN_ASSERT(cipher_open(&receiver, &k, "n1", b.data, size, &got, &opened) == DUN_OK);
    DUN_ASSERT(cipher_accept(&receiver, &k, &got, b.data, reply));
    DUN_ASSERT(!cipher_take_reply(&sender, &k, payload));
    reply[at % sizeof reply] ^= flip;
    DUN_ASSERT(cipher_take_reply(&sender, &k, dun_slice(reply, sizeof reply)) == (flip == 0));
    reply[at % sizeof reply] ^= flip;
    DUN_ASSERT(cipher_take_reply(&sender, &k, dun_slice(reply, sizeof reply)) == (flip != 0));

    cipher_seal(&sender, &k, &h, 0, payload, b.data);
    b.data[at % size] ^= flip;
    struct dun_slice copy = fuzz_copy(dun_slice(b.data, size - cut % size));
    dun_err e =
        cipher_open(&receiver, &k, "n1", (uint8_t *)(uintptr_t)copy.data, copy.len, &got, &opened);
    DUN_ASSERT((e == DUN_OK) == (flip == 0 && copy.len == size));
    cipher_seal(&sender, &k, &h, 0, payload, b.data);
    DUN_ASSERT(cipher_open(&receiver, &k, "n1", b.data, size, &got, &opened) == DUN_OK);
    DUN_ASSERT(got.aes && dun_slice_eq(opened, payload));
    fuzz_copy_free(copy);
    dun_buf_deinit(&b);
    cipher_deinit(&sender);
    cipher_deinit(&receiver);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    DUN_ASSERT(sodium_init() >= 0);
    switch (fuzz_u8(&in) % 4) {
    case 0: raw(fuzz_rest(&in), 0); break;
    case 1: raw(fuzz_rest(&in), 2); break;
    case 2: changed(&in); break;
    case 3: changed_with_aes(&in); break;
    default: DUN_UNREACHABLE();
    }
    return 0;
}
