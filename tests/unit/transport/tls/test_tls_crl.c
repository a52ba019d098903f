/* Claims of transport/tls/tls_crl.c. The first letter of a name selects its key. */
#include "base/assert.h"
#include "transport/tls/tls_crl.h"
#include "transport/tls/tls_files.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <unistd.h>

enum { HOUR_S = 3600, FLEET = 50000 };

struct spec {
    const char *name, *issuer;
    long serial;
};

static const struct spec root = {"root", "root", 1}, other = {"other", "other", 1},
                         middle = {"middle", "root", 2}, below = {"below", "middle", 3};
static EVP_PKEY *keys['z' + 1];
static char ca_path[] = "/tmp/dunlin-test-ca-XXXXXX", path[] = "/tmp/dunlin-test-crl-XXXXXX";
static char problem[TLS_CRL_PROBLEM_MAX];
static struct dun_buf text; /* of the file of lists */
static struct tls_crl *crl;

static EVP_PKEY *key_of(const char *name)
{
    EVP_PKEY **key = &keys[(uint8_t)name[0]];
    if (*key == NULL) *key = EVP_EC_gen("P-256");
    return *key;
}

static void set_name(X509_NAME *name, const char *common)
{
    X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_UTF8, (const uint8_t *)common, -1, -1, 0);
}

static X509 *issue(struct spec s)
{
    X509 *cert = X509_new();
    set_name(X509_get_subject_name(cert), s.name);
    set_name(X509_get_issuer_name(cert), s.issuer);
    ASN1_INTEGER_set(X509_get_serialNumber(cert), s.serial);
    X509_gmtime_adj(X509_getm_notBefore(cert), 0);
    X509_gmtime_adj(X509_getm_notAfter(cert), HOUR_S);
    X509_set_pubkey(cert, key_of(s.name));
    assert_true(X509_sign(cert, key_of(s.issuer), EVP_sha256()) > 0);
    return cert;
}

/* The list revokes @count serial numbers from @first on, and its next update is due in an hour. */
static X509_CRL *make_list(const char *issuer, long first, long count)
{
    X509_CRL *list = X509_CRL_new();
    ASN1_TIME *due = X509_gmtime_adj(NULL, HOUR_S);
    ASN1_INTEGER *serial = ASN1_INTEGER_new();
    set_name(X509_CRL_get_issuer(list), issuer);
    X509_CRL_set1_lastUpdate(list, due);
    X509_CRL_set1_nextUpdate(list, due);
    for (long i = 0; i < count; i++) {
        X509_REVOKED *entry = X509_REVOKED_new();
        ASN1_INTEGER_set(serial, first + i);
        X509_REVOKED_set_serialNumber(entry, serial);
        X509_REVOKED_set_revocationDate(entry, due);
        X509_CRL_add0_revoked(list, entry);
    }
    ASN1_INTEGER_free(serial);
    ASN1_TIME_free(due);
    return list;
}

static void append(X509_CRL *list, const char *signer, int (*write)(BIO *, const X509_CRL *))
{
    BIO *out = BIO_new(BIO_s_mem());
    char *bytes;
    assert_true(X509_CRL_sign(list, key_of(signer), EVP_sha256()) > 0);
    assert_int_equal(write(out, list), 1);
    long len = BIO_get_mem_data(out, &bytes);
    dun_buf_add(&text, bytes, (size_t)len);
    BIO_free(out);
    X509_CRL_free(list);
}

static void add_list(const char *issuer, long first, long count)
{
    append(make_list(issuer, first, count), issuer, PEM_write_bio_X509_CRL);
}

static bool load(void)
{
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    if (text.len > 0) assert_int_equal(fwrite(text.data, 1, text.len, file), text.len);
    assert_int_equal(fclose(file), 0);
    tls_crl_destroy(crl);
    crl = tls_crl_read(path, ca_path, problem);
    return crl != NULL;
}

static void assert_refused(const char *part)
{
    assert_false(load());
    if (strstr(problem, part) == NULL) fail_msg("\"%s\" lacks \"%s\"", problem, part);
    text.len = 0;
}

/* Searches for the chain of a client with this @serial, which ends at its @issuer. */
static const char *find(struct spec issuer, long serial)
{
    STACK_OF(X509) *chain = sk_X509_new_null();
    struct dun_buf fingerprints = {0};
    sk_X509_push(chain, issue((struct spec){"device", issuer.name, serial}));
    sk_X509_push(chain, issue(issuer));
    tls_crl_fingerprints(chain, &fingerprints);
    const char *why = tls_crl_find(crl, dun_buf_view(&fingerprints));
    dun_buf_deinit(&fingerprints);
    tls_certificates_free(chain);
    return why;
}

static void a_list_revokes_only_its_own_serial_numbers(void **state)
{
    (void)state;
    assert_null(find(root, 100));
    add_list("root", 100, FLEET);
    add_list("middle", 7, 1);
    add_list("below", 0, 0);
    assert_true(load());
    for (long serial = 100; serial < 100 + FLEET; serial += 499)
        assert_string_equal(find(root, serial), "the certificate is revoked");
    assert_non_null(find(root, 99 + FLEET));
    assert_non_null(find(middle, 7));
    assert_null(find(root, 100 + FLEET));
    assert_null(find(root, 7));
    assert_null(find(root, -100));
    assert_null(find(other, 100));
    assert_null(find(below, 7));
}

static void a_root_may_share_a_revoked_serial_number(void **state)
{
    (void)state;
    add_list("root", root.serial, 1);
    assert_true(load());
    assert_non_null(find(root, root.serial));
    assert_null(find(root, 9));
    assert_null(find(middle, 9));
}

static void a_revoked_authority_takes_all_below_it(void **state)
{
    (void)state;
    add_list("root", middle.serial, 1);
    assert_true(load());
    assert_string_equal(find(middle, 9), "an authority above the certificate is revoked");
    assert_non_null(find(below, 9));
    assert_null(find(root, 9));
}

static void names_are_compared_as_in_a_chain(void **state)
{
    (void)state;
    add_list("rOOT", 9, 1);
    assert_true(load());
    assert_non_null(find(root, 9));
}

static void a_list_becomes_outdated(void **state)
{
    (void)state;
    add_list("root", 0, 0);
    assert_true(load());
    assert_null(find(root, 9));
    assert_null(tls_crl_outdated(crl, time(NULL)));
    const char *outdated = tls_crl_outdated(crl, time(NULL) + HOUR_S + 1);
    assert_non_null(outdated);
    assert_non_null(strstr(outdated, "list 1 (/CN=root) was due for an update on 20"));
}

static void a_wrong_file_is_explained(void **state)
{
    (void)state;
    assert_refused("has no revocation list");
    add_list("root", 9, 1);
    add_list("stranger", 9, 1);
    assert_refused("list 2 (/CN=stranger) is from an unknown authority");
    append(make_list("root", 9, 1), "other", PEM_write_bio_X509_CRL);
    assert_refused("list 1 (/CN=root) has a wrong signature");
    add_list("root", 9, 1);
    append(make_list("other", 9, 1), "other", i2d_X509_CRL_bio);
    assert_refused("-inform DER");

    X509_CRL *indirect = make_list("root", 9, 1);
    X509_EXTENSION *issuer = X509V3_EXT_conf_nid(NULL, NULL, NID_subject_alt_name, "DNS:other");
    X509_EXTENSION_set_object(issuer, OBJ_nid2obj(NID_certificate_issuer));
    X509_REVOKED_add_ext(sk_X509_REVOKED_value(X509_CRL_get_REVOKED(indirect), 0), issuer, -1);
    X509_EXTENSION_free(issuer);
    append(indirect, "root", PEM_write_bio_X509_CRL);
    assert_refused("names certificates of other authorities");

    assert_null(tls_crl_read(ca_path, ca_path, problem));
    assert_non_null(strstr(problem, "has no revocation list"));
    assert_null(tls_crl_read("/tmp", ca_path, problem));
    assert_string_equal(problem, "cannot be read: Is a directory");
}

/* Appends a list of "other", with @before in front of each line and @after at its end. */
static void add_pasted_list(const char *before, struct dun_slice after)
{
    struct dun_buf earlier = text;
    text = (struct dun_buf){0};
    add_list("other", 9, 1);
    for (struct dun_slice rest = dun_buf_view(&text); rest.len > 0;) {
        dun_buf_str(&earlier, before);
        dun_buf_slice(&earlier, dun_slice_take(&rest, '\n'));
        dun_buf_slice(&earlier, after);
    }
    dun_buf_deinit(&text);
    text = earlier;
}

static void a_pasted_list_applies(void **state)
{
    (void)state;
    static const char *const forms[][3] = {{"", "  ", "\n"},
                                           {"", "\t", " \r\n"},
                                           {"", "", "\r"},
                                           {"", "", "\\n"},
                                           {"\n\xef\xbb\xbf", "", "\r\n"},
                                           {"# other\nCertificate Revocation List:\n  ", "", "\n"}};
    for (size_t i = 0; i < DUN_COUNT(forms); i++) {
        text.len = 0;
        add_list("root", 9, 1);
        dun_buf_str(&text, forms[i][0]);
        add_pasted_list(forms[i][1], dun_slice_str(forms[i][2]));
        if (!load()) fail_msg("form %zu %s", i, problem);
        assert_non_null(find(root, 9));
        assert_non_null(find(other, 9));
    }
}

static void replace_all(size_t from, const char *old, const char *new)
{
    size_t len = strlen(old);
    assert_int_equal(len, strlen(new));
    for (uint8_t *at; (at = memmem(text.data + from, text.len - from, old, len)) != NULL;)
        memcpy(at, new, len);
}

static void a_list_that_cannot_be_read_is_not_skipped(void **state)
{
    (void)state;
    static const char *const damages[][3] = {{"-----BEGIN", "#----BEGIN", "damaged"},
                                             {"-----BEGIN", "-----begin", "damaged"},
                                             {"-----", "=====", "damaged"},
                                             {"X509 CRL", "PKCS7 CR", "is no X509 CRL"}};
    for (size_t i = 0; i < DUN_COUNT(damages); i++) {
        add_list("root", 9, 1);
        size_t first = text.len;
        add_list("other", 9, 1);
        replace_all(first, damages[i][0], damages[i][1]);
        assert_refused(damages[i][2]);
    }
    add_list("root", 9, 1);
    add_pasted_list("> ", dun_slice_str("\n"));
    assert_refused("damaged");
    add_list("root", 9, 1);
    add_pasted_list("", dun_slice("\n", 2));
    assert_refused("is binary");
}

#define NUMBER(n) "2.5.29.20=DER:02:01:0" #n
#define DELTA_TO(n) "2.5.29.27=critical,DER:02:01:0" #n
#define SCOPE(der) "2.5.29.28=critical,DER:" der
#define DEVICES SCOPE("30:03:81:01:FF")
#define AUTHORITIES SCOPE("30:03:82:01:FF")
#define PART(n) SCOPE("30:07:A0:05:A0:03:86:01:3" #n)

/* The list revokes @serial, and was issued @issued_s after 1970. @extension is "OID=VALUE" or NULL. */
static void add_dated_list(const char *issuer, long serial, time_t issued_s, const char *extension)
{
    X509_CRL *list = make_list(issuer, serial, 1);
    ASN1_TIME *issued = ASN1_TIME_set(NULL, issued_s);
    X509_CRL_set1_lastUpdate(list, issued);
    ASN1_TIME_free(issued);
    if (extension != NULL) {
        char oid[16] = "";
        memcpy(oid, extension, strcspn(extension, "="));
        X509_EXTENSION *made = X509V3_EXT_nconf(NULL, NULL, oid, strchr(extension, '=') + 1);
        assert_int_equal(X509_CRL_add_ext(list, made, -1), 1);
        X509_EXTENSION_free(made);
    }
    append(list, issuer, PEM_write_bio_X509_CRL);
}

static void a_part_counts_only_beside_the_rest(void **state)
{
    (void)state;
    static const struct {
        const char *first, *second, *problem;
    } t[] = {{DELTA_TO(2), NULL, "list 2 (/CN=root) is a delta"},
             {DELTA_TO(2), NUMBER(1), "is a delta"},
             {DELTA_TO(2), NUMBER(2), NULL},
             {DEVICES, NULL, "covers only some"},
             {AUTHORITIES, NULL, "covers only some"},
             {SCOPE("30:04:83:02:06:40"), NULL, "covers only some"}, /* one reason */
             {DEVICES, AUTHORITIES, NULL},
             {PART(1), PART(2), NULL},
             {SCOPE("05:00"), NUMBER(1), "damaged extension"},
             {"1.2.3.4=critical,DER:05:00", NUMBER(1), "unknown critical extension"},
             {"1.2.3.4=DER:05:00", NUMBER(1), NULL}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        text.len = 0;
        add_dated_list("other", 5, 1, NUMBER(9));
        add_dated_list("root", 7, 1, t[i].first);
        if (t[i].second != NULL) add_dated_list("root", 8, 1, t[i].second);
        if (t[i].problem != NULL) {
            assert_refused(t[i].problem);
            continue;
        }
        if (!load()) fail_msg("row %zu %s", i, problem);
        assert_true(find(root, 7) != NULL && find(root, 8) != NULL);
    }
}

/* Compares the lists that were added since with those that were loaded last, which stay. */
static bool may_replace(void)
{
    struct tls_crl *old = crl;
    crl = NULL;
    assert_true(load());
    bool may = tls_crl_may_replace(crl, old, problem);
    tls_crl_destroy(crl);
    crl = old;
    text.len = 0;
    return may;
}

static void only_a_later_list_ends_a_revocation(void **state)
{
    (void)state;
    static const struct {
        const char *issuer;
        long serial;
        time_t issued_s;
        const char *extension;
        bool may;
    } t[] = {{"middle", 7, 99, NULL, true},   {"middle", 8, 99, NUMBER(6), false},
             {"middle", 8, 100, NULL, false}, {"middle", 8, 100, NUMBER(6), true},
             {"middle", 8, 101, NULL, true},  {"middle", 8, 101, PART(1), false},
             {"other", 7, 101, NULL, false},  {"root", 2, 1, NULL, true /* revokes "middle" */}};
    add_dated_list("middle", 7, 100, NUMBER(5));
    assert_true(load());
    text.len = 0;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        add_dated_list(t[i].issuer, t[i].serial, t[i].issued_s, t[i].extension);
        if (may_replace() != t[i].may) fail_msg("row %zu", i);
    }
    assert_non_null(strstr(problem, "the list of /CN=middle from 1970-01-01"));

    add_dated_list("root", 7, 100, NUMBER(5));
    add_dated_list("root", 8, 101, DELTA_TO(5));
    assert_true(load());
    text.len = 0;
    add_dated_list("root", 7, 100, NUMBER(5));
    assert_false(may_replace());
}

static void every_cut_within_a_list_is_noticed(void **state)
{
    (void)state;
    add_list("root", 9, 1);
    size_t first = text.len;
    add_list("other", 9, 1);
    size_t both = text.len;
    for (size_t len = 1; len <= both; len++) {
        text.len = len;
        /* The last line of a list needs no line break. */
        if (len == first - 1 || len == first || len >= both - 1)
            assert_true(load());
        else
            assert_refused("cut off");
    }
}

static int forget_lists(void **state)
{
    (void)state;
    tls_crl_destroy(crl);
    crl = NULL;
    dun_buf_deinit(&text);
    return 0;
}

static int create_files(void **state)
{
    const struct spec authorities[] = {below, other, middle, root};
    FILE *file = fdopen(mkstemp(ca_path), "w");
    (void)state;
    if (file == NULL) return -1;
    for (size_t i = 0; i < DUN_COUNT(authorities); i++) {
        X509 *cert = issue(authorities[i]);
        PEM_write_X509(file, cert);
        X509_free(cert);
    }
    return fclose(file) | close(mkstemp(path));
}

static int remove_files(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(keys); i++)
        EVP_PKEY_free(keys[i]);
    return unlink(ca_path) | unlink(path);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(a_list_revokes_only_its_own_serial_numbers, forget_lists),
        cmocka_unit_test_teardown(a_root_may_share_a_revoked_serial_number, forget_lists),
        cmocka_unit_test_teardown(a_revoked_authority_takes_all_below_it, forget_lists),
        cmocka_unit_test_teardown(names_are_compared_as_in_a_chain, forget_lists),
        cmocka_unit_test_teardown(a_list_becomes_outdated, forget_lists),
        cmocka_unit_test_teardown(a_wrong_file_is_explained, forget_lists),
        cmocka_unit_test_teardown(a_pasted_list_applies, forget_lists),
        cmocka_unit_test_teardown(a_list_that_cannot_be_read_is_not_skipped, forget_lists),
        cmocka_unit_test_teardown(a_part_counts_only_beside_the_rest, forget_lists),
        cmocka_unit_test_teardown(only_a_later_list_ends_a_revocation, forget_lists),
        cmocka_unit_test_teardown(every_cut_within_a_list_is_noticed, forget_lists)};
    return cmocka_run_group_tests(tests, create_files, remove_files);
}
