/* OpenSSL's path makes the bytes that libsodium makes, and refuses what libsodium refuses. */
#include "base/assert.h"
#include "transport/link/aead.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <sodium.h>

enum { LEN_MAX = 70001 };

static uint8_t key[AEAD_KEY_BYTES], nonce[AEAD_NONCE_BYTES], clear[61], text[LEN_MAX];
static uint8_t want[LEN_MAX + AEAD_TAG_BYTES], got[LEN_MAX + AEAD_TAG_BYTES];
static const struct aead_params params = {key, nonce, {clear, sizeof clear}};

static void choose_inputs(size_t len)
{
    randombytes_buf(key, sizeof key);
    randombytes_buf(nonce, sizeof nonce);
    randombytes_buf(clear, sizeof clear);
    randombytes_buf(text, len);
    crypto_aead_xchacha20poly1305_ietf_encrypt(want, NULL, text, len, clear, sizeof clear, NULL,
                                               nonce, key);
}

static void every_size_has_the_bytes_of_libsodium(void **state)
{
    (void)state;
    struct aead *a = aead_create();
    assert_non_null(a);
    for (size_t i = 0; i <= 2 * AEAD_LARGE_BYTES; i++) {
        size_t len = i == 2 * AEAD_LARGE_BYTES ? LEN_MAX : i;
        choose_inputs(len);
        aead_encrypt(a, &params, dun_slice(text, len), got);
        assert_memory_equal(got, want, len + AEAD_TAG_BYTES);
        assert_true(aead_decrypt(a, &params, got, len));
        assert_memory_equal(got, text, len);
    }
    aead_destroy(a);
}

static void any_change_is_refused_and_leaves_zeros(void **state)
{
    (void)state;
    static const size_t sizes[] = {100, AEAD_LARGE_BYTES, LEN_MAX};
    struct aead *a = aead_create();
    for (size_t i = 0; i < DUN_COUNT(sizes); i++) {
        size_t len = sizes[i];
        uint8_t *places[] = {key, nonce,         nonce + 23, clear + 60,
                             got, got + len - 1, got + len,  got + len + AEAD_TAG_BYTES - 1};
        choose_inputs(len);
        for (size_t k = 0; k < DUN_COUNT(places); k++) {
            memcpy(got, want, len + AEAD_TAG_BYTES);
            *places[k] ^= 1;
            assert_false(aead_decrypt(a, &params, got, len));
            assert_true(sodium_is_zero(got, len));
            *places[k] ^= 1;
            memcpy(got, want, len + AEAD_TAG_BYTES);
            assert_true(aead_decrypt(a, &params, got, len)); /* a refusal leaves no state behind */
        }
    }
    aead_destroy(a);
}

int main(void)
{
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_size_has_the_bytes_of_libsodium),
        cmocka_unit_test(any_change_is_refused_and_leaves_zeros),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
