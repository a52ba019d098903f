/* Claims of transport/codec/password_hash.c. mosquitto_passwd 2.0.11 made the hashes of "hunter2", and
 * Node.js those with Argon2id, of which the first has the parameters of Mosquitto 2.1. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/codec/password_hash.h"

#define SALT "8kRnNOzMhe8zM++X"
#define DIGEST \
    "9GQbX9OBf+83mdj2U0XGjSoUfD1X5FfHL40AzSosREiwiyxaMaNM7lQHw10fCkmASPVgYipi+K2N6fOiI91tzg=="
#define SIX                                                           \
    "$6$rpWGvAqrid49FZXl$RzTKHfhhWNA7Hez5WvEBZd9u4lmEw2A4T4wPcpjDvg+" \
    "kkl6Or4PyIdhhKxwt0psdKQf671o5ctbJORG8cavieQ=="
#define ARGON2                                                                         \
    "$argon2id$v=19$m=47104,t=1,p=1$BwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHB" \
    "wcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBwcHBw$i6qPOL/uaOBMgNFCfUVTuYLKDIFEZ/mJgtyGzS2APF" \
    "agzvd0T9TntcjNwT9s8qkbq3JzwYYPbVmFLTMaajj5qw"
#define ARGON2_WITH_LANES                                                              \
    "$argon2id$v=19$m=64,t=2,p=4$BwcHBwcHBwcHBwcHBwcHBw$D6Ea/DNW0rAQRMYUMinVIjOx5WIvO" \
    "h8RNe6ArFe7V4w"

static void only_the_password_matches(void **state)
{
    static const char *const wrong[] = {"", "hunter", "hunter3", "hunter22"};
    struct password_hash hashes[5] = {password_hash_of(dun_slice_str("hunter2"))};
    (void)state;
    assert_null(password_hash_parse(dun_slice_str("$7$101$" SALT "$" DIGEST), &hashes[1]));
    assert_null(password_hash_parse(dun_slice_str(SIX), &hashes[2]));
    assert_null(password_hash_parse(dun_slice_str(ARGON2), &hashes[3]));
    assert_null(password_hash_parse(dun_slice_str(ARGON2_WITH_LANES), &hashes[4]));
    for (size_t i = 0; i < DUN_COUNT(hashes); i++) {
        assert_int_equal(password_hash_is_slow(&hashes[i]), i >= 3);
        assert_true(password_hash_matches(&hashes[i], dun_slice_str("hunter2")));
        assert_false(password_hash_matches(&hashes[i], (struct dun_slice){0}));
        for (size_t k = 0; k < DUN_COUNT(wrong); k++)
            assert_false(password_hash_matches(&hashes[i], dun_slice_str(wrong[k])));
    }
}

static void a_bad_hash_is_refused_with_a_remedy(void **state)
{
    static const char *const t[][2] = {
        {"", "is no hash"},
        {"hunter2", "is no hash"},
        {"$7$", "is no hash"},
        {"$7$0$" SALT "$" DIGEST, "is no hash"},
        {"$7$-1$" SALT "$" DIGEST, "is no hash"},
        {"$7$" SALT "$" DIGEST, "is no hash"},
        {"$7$101$$" DIGEST, "is no hash"},
        {"$7$101$" SALT "$" SALT, "is no hash"},
        {"$7$101$" SALT DIGEST "$" DIGEST, "is no hash"},
        {"$6$" SALT "$" DIGEST "$", "is no hash"},
        {"$7$1000001$" SALT "$" DIGEST, "over 1,000,000 iterations"},
        {"$7$4294967397$" SALT "$" DIGEST, "over 1,000,000 iterations"},
        {"$argon2id$v=19$m=1,t=1,p=1$a$b", "is no hash"},
        {"$argon2id$v=19$m=8,t=1,p=2$" SALT "$" DIGEST, "is no hash"},
        {"$argon2id$v=19$m=8,t=1,p=1$" SALT "$" SALT, "is no hash"},
        {"$argon2i$v=19$m=8,t=1,p=1$" SALT "$" DIGEST, "is no hash"},
        {"$argon2id$v=19$m=131073,t=1,p=1$" SALT "$" DIGEST, "at most m=131072"},
        {"$argon2id$v=19$m=8,t=11,p=1$" SALT "$" DIGEST, "at most m=131072"},
    };
    struct password_hash hash;
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        const char *why = password_hash_parse(dun_slice_str(t[i][0]), &hash);
        if (why == NULL || strstr(why, t[i][1]) == NULL) fail_msg("%s", t[i][0]);
    }
    assert_null(password_hash_parse(dun_slice_str("$7$1000000$" DIGEST "$" DIGEST), &hash));
    assert_true(password_hash_is_slow(&hash));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_password_matches),
        cmocka_unit_test(a_bad_hash_is_refused_with_a_remedy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
