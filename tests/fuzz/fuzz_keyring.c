/* tests/fuzz/fuzz_keyring.c: key sets and PEM files.
 * Claims: no text gives a secret, or a key for HMAC; what is said of a key that is left out fits
 * into one line of the log; an error adds no key. Mode byte: 0 a set; 1 PEM. */
#include "tests/fuzz/fuzz.h"

#include "transport/codec/jwt_keyring.h"

static void check_report(void *ctx, const char *which, const char *why, bool routine)
{
    (void)ctx;
    (void)routine;
    DUN_ASSERT(strpbrk(which, "\"\r\n") == NULL && strpbrk(why, "\"\r\n") == NULL);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct jwt_keyring ring = {0};
    const struct jwt_key_report report = {check_report, NULL};
    bool pem = fuzz_u8(&in) & 1;
    struct dun_slice text = fuzz_rest(&in);
    dun_err e =
        pem ? jwt_keyring_add_pem(&ring, text, report) : jwt_keyring_add_set(&ring, text, report);
    DUN_ASSERT(e == DUN_OK || ring.count == 0);
    for (uint32_t i = 0; i < ring.count; i++) {
        const struct jwt_key *k = &ring.keys[i];
        fuzz_read(k->id);
        DUN_ASSERT(k->secret.len == 0 && k->public != NULL && !jwt_key_has(k, JWT_HS256));
        DUN_ASSERT(!jwt_key_signed(k, k->alg, text, dun_slice_str("no signature")));
    }
    jwt_keyring_deinit(&ring);
    return 0;
}
