/* Claims of transport/tls/tls_chain.c. Times are hours from now. */
#include "base/assert.h"
#include "transport/tls/tls_chain.h"
#include "transport/tls/tls_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <unistd.h>

enum { HOUR_S = 3600, DAY = 24, LONG = 9999, FILE_MAX = 5 };

/* The first letter of a name selects its key, unless the certificate has a @key of its own. */
struct spec {
    const char *name, *issuer;
    int from, to;
    char key;
};

struct row {
    struct spec file[FILE_MAX];
    enum tls_validity validity;
    int number; /* of the certificate that decides */
    struct spec at_host;
};

#define LEAF {"leaf", "issuer", -DAY, 90 * DAY, 0}
#define GOOD(name, issuer) {name, issuer, -LONG, LONG, 0}
#define ENDED(name, issuer) {name, issuer, -LONG, -1, 0}

static EVP_PKEY *keys['z' + 1];
static char path[] = "/tmp/dunlin-test-chain-XXXXXX";
static time_t began;

static EVP_PKEY *key_of(char letter)
{
    EVP_PKEY **key = &keys[(uint8_t)letter];
    if (*key == NULL) *key = EVP_EC_gen("P-256");
    return *key;
}

static void set_name(X509_NAME *name, const char *text)
{
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const uint8_t *)text, -1, -1, 0);
}

static X509 *issue(const struct spec *s)
{
    X509 *cert = X509_new();
    set_name(X509_get_subject_name(cert), s->name);
    set_name(X509_get_issuer_name(cert), s->issuer);
    X509_time_adj(X509_getm_notBefore(cert), (long)s->from * HOUR_S, &began);
    X509_time_adj(X509_getm_notAfter(cert), (long)s->to * HOUR_S, &began);
    X509_set_pubkey(cert, key_of((char)(s->key != 0 ? s->key : s->name[0])));
    assert_true(X509_sign(cert, key_of(s->issuer[0]), EVP_sha256()) > 0);
    return cert;
}

static void write_file(const struct spec *specs, size_t count)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    for (size_t i = 0; i < count && specs[i].name != NULL; i++) {
        X509 *cert = issue(&specs[i]);
        PEM_write_X509(file, cert);
        X509_free(cert);
    }
    assert_int_equal(fclose(file), 0);
}

static struct tls_chain *chain_of(const struct row *r, bool of_authorities)
{
    write_file(r->file, FILE_MAX);
    if (of_authorities) return tls_chain_of_authorities(path);
    STACK_OF(X509) *others = tls_certificates_read(path, NULL);
    X509 *leaf = sk_X509_shift(others);
    write_file(&r->at_host, 1);
    struct tls_chain *chain = tls_chain_of_server(path, leaf, others);
    X509_free(leaf);
    tls_certificates_free(others);
    return chain;
}

static struct tls_moment now(void)
{
    return (struct tls_moment){began, (int64_t)7 * DAY * HOUR_S};
}

static void check_rows(const struct row *rows, size_t count, bool of_authorities)
{
    for (const struct row *r = rows; r < rows + count; r++) {
        struct tls_chain *chain = chain_of(r, of_authorities);
        struct tls_judgement j = tls_chain_judge(chain, now());
        const struct spec *s = &r->file[r->number - 1];
        char name[TLS_JUDGEMENT_MAX];
        (void)snprintf(name, sizeof name, "certificate %d of %s (/CN=%s) ", r->number, path,
                       s->name);
        tls_chain_destroy(chain);
        if (j.validity != r->validity || j.end_s != began + (int64_t)s->to * HOUR_S ||
            (j.validity != TLS_VALID && strstr(j.text, name) != j.text))
            fail_msg("row %d: %d, \"%s\"", (int)(r - rows), (int)j.validity, j.text);
    }
}

static void a_certificate_is_expiring_late_in_its_own_lifetime(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {{{"leaf", "issuer", -82 * DAY, 8 * DAY, 0}}, TLS_VALID, 1, {0}},
        {{{"leaf", "issuer", -84 * DAY, 6 * DAY, 0}}, TLS_EXPIRING, 1, {0}},
        {{{"leaf", "issuer", -4 * DAY, 2 * DAY, 0}}, TLS_VALID, 1, {0}},
        {{{"leaf", "issuer", -5 * DAY, DAY, 0}}, TLS_EXPIRING, 1, {0}},
        {{{"leaf", "leaf", -16, 8, 0}}, TLS_VALID, 1, {0}},
        {{{"leaf", "leaf", -19, 5, 0}}, TLS_EXPIRING, 1, {0}},
        {{{"leaf", "issuer", -24, 0, 0}}, TLS_EXPIRED, 1, {0}},
        {{{"leaf", "issuer", 1, 25, 0}}, TLS_NOT_YET_VALID, 1, {0}},
    };
    check_rows(rows, DUN_COUNT(rows), false);
}

static void the_worst_issuer_decides_in_any_order(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {{LEAF, ENDED("issuer", "root")}, TLS_EXPIRED, 2, {0}},
        {{LEAF, ENDED("issuer", "root")}, TLS_EXPIRED, 2, GOOD("root", "root")},
        {{LEAF, ENDED("issuer", "root")}, TLS_EXPIRED, 2, GOOD("issuer", "root")},
        {{LEAF, {"issuer", "root", 1, LONG, 0}}, TLS_NOT_YET_VALID, 2, {0}},
        {{LEAF, {"issuer", "root", -LONG, 30 * DAY, 0}}, TLS_VALID, 2, {0}},
        {{{"leaf", "issuer", -1, 23, 0}, {"issuer", "root", -LONG, 3 * DAY, 0}},
         TLS_EXPIRING,
         2,
         {0}},
        {{LEAF, GOOD("root", "root"), ENDED("policy", "root"), GOOD("issuer", "policy")},
         TLS_EXPIRED,
         3,
         {0}},
        {{LEAF, GOOD("issuer", "root"), ENDED("root", "root")},
         TLS_EXPIRED,
         3,
         ENDED("root", "root")},
        {{LEAF, GOOD("issuer", "root"), ENDED("root", "root")}, TLS_EXPIRING, 3, {0}},
        {{LEAF, ENDED("issuer", "root"), {"root", "root", -LONG, -9 * DAY, 0}},
         TLS_EXPIRED,
         2,
         {0}},
        {{LEAF, ENDED("issuer", "root"), {"issuer", "root", -1, LONG, 'z'}}, TLS_EXPIRED, 2, {0}},
        {{LEAF, GOOD("issuer", "policy"), ENDED("policy", "issuer")}, TLS_EXPIRED, 3, {0}},
    };
    check_rows(rows, DUN_COUNT(rows), false);
}

static void what_clients_do_not_need_is_no_alarm(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {{LEAF, GOOD("issuer", "root"), ENDED("other", "root")}, TLS_VALID, 1, {0}},
        {{LEAF, ENDED("issuer", "root"), GOOD("issuer", "root")}, TLS_VALID, 1, {0}},
        {{LEAF, GOOD("issuer", "root"), {"issuer", "root", 5, 2 * LONG, 0}}, TLS_VALID, 1, {0}},
        {{LEAF, ENDED("leaf", "issuer"), GOOD("issuer", "root")}, TLS_VALID, 1, {0}},
        {{LEAF, GOOD("issuer", "root"), ENDED("root", "old"), ENDED("old", "old")},
         TLS_VALID,
         1,
         {0}},
        {{LEAF, GOOD("issuer", "top"), ENDED("top", "old"), GOOD("top", "top")}, TLS_VALID, 1, {0}},
        {{LEAF, GOOD("issuer", "top"), ENDED("top", "old")}, TLS_VALID, 1, GOOD("top", "top")},
        {{LEAF, GOOD("issuer", "top"), GOOD("top", "old"), ENDED("old", "old")},
         TLS_VALID,
         1,
         GOOD("top", "top")},
        {{LEAF, GOOD("issuer", "root"), ENDED("root", "root")}, TLS_VALID, 1, GOOD("root", "root")},
        {{LEAF, GOOD("issuer", "root")}, TLS_VALID, 1, ENDED("root", "root")},
    };
    check_rows(rows, DUN_COUNT(rows), false);
}

static void of_authorities_the_last_to_end_decides(void **state)
{
    (void)state;
    static const struct row rows[] = {
        {{ENDED("old", "old"), GOOD("root", "root")}, TLS_VALID, 2, {0}},
        {{ENDED("root", "root"), GOOD("root", "root")}, TLS_VALID, 2, {0}},
        {{ENDED("root", "root"), GOOD("issuer", "root")}, TLS_VALID, 2, {0}},
        {{GOOD("root", "root"), ENDED("issuer", "root")}, TLS_EXPIRING, 2, {0}},
        {{ENDED("old", "old"), {"root", "root", -LONG, DAY, 0}}, TLS_EXPIRING, 2, {0}},
        {{ENDED("root", "root")}, TLS_EXPIRED, 1, {0}},
    };
    check_rows(rows, DUN_COUNT(rows), true);
    for (size_t i = 0; i < 2; i++) {
        struct tls_chain *chain = chain_of(&rows[i], true);
        struct tls_judgement j;
        assert_true(tls_chain_judge_authority(chain, 0, now(), &j));
        assert_int_equal(j.validity, i == 0 ? TLS_EXPIRED : TLS_VALID);
        assert_false(tls_chain_judge_authority(chain, 2, now(), &j));
        tls_chain_destroy(chain);
    }
}

static void a_name_cannot_break_a_log_line(void **state)
{
    (void)state;
    char subject[TLS_SUBJECT_MAX];
    X509 *cert = issue(&(struct spec){"a\"b\n", "root", 0, 1, 0});
    tls_certificate_subject(cert, subject);
    X509_free(cert);
    assert_string_equal(subject, "/CN=a\"b\\u000a");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_certificate_is_expiring_late_in_its_own_lifetime),
        cmocka_unit_test(the_worst_issuer_decides_in_any_order),
        cmocka_unit_test(what_clients_do_not_need_is_no_alarm),
        cmocka_unit_test(of_authorities_the_last_to_end_decides),
        cmocka_unit_test(a_name_cannot_break_a_log_line),
    };
    began = time(NULL);
    close(mkstemp(path));
    setenv("SSL_CERT_FILE", path, 1);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    unlink(path);
    for (size_t i = 0; i < DUN_COUNT(keys); i++)
        EVP_PKEY_free(keys[i]);
    return failed;
}
