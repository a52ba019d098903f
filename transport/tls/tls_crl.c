/* transport/tls/tls_crl.c: see the header. */
#include "transport/tls/tls_crl.h"

#include "base/alloc.h"

#include <endian.h>
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FINGERPRINT_BYTES = 8, FILE_MAX = 128 << 20 /* over a million certificates */ };

struct tls_crl {
    struct dun_buf revoked; /* sorted fingerprints */
    int64_t due_s;          /* the earliest next update */
    char outdated[TLS_CRL_PROBLEM_MAX];
};

/* ---- fingerprints ---- */

/* This hash ignores a name's encoding and case, as the verification of a chain does. */
static uint32_t hash_name(const X509_NAME *name)
{
    return htobe32((uint32_t)X509_NAME_hash_ex(name, NULL, NULL, NULL));
}

static void add_fingerprint(uint32_t issuer, const ASN1_INTEGER *serial, struct dun_buf *out)
{
    uint8_t hash[crypto_generichash_BYTES_MIN], key[crypto_generichash_KEYBYTES_MIN] = {0};
    memcpy(key, &issuer, sizeof issuer);
    key[sizeof issuer] = ASN1_STRING_type(serial) == V_ASN1_NEG_INTEGER;
    crypto_generichash(hash, sizeof hash, ASN1_STRING_get0_data(serial),
                       (unsigned)ASN1_STRING_length(serial), key, sizeof key);
    dun_buf_add(out, hash, FINGERPRINT_BYTES);
}

void tls_crl_fingerprint(const X509 *cert, struct dun_buf *out)
{
    add_fingerprint(hash_name(X509_get_issuer_name(cert)), X509_get0_serialNumber(cert), out);
}

/* A root is left out. It often shares the serial number 1 with the first certificate that it has
 * signed, whose revocation must not lock out all the others. */
void tls_crl_fingerprints(const STACK_OF(X509) * chain, struct dun_buf *out)
{
    for (int i = 0; i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (i == 0 || X509_self_signed(cert, 0) != 1) tls_crl_fingerprint(cert, out);
    }
}

static int compare_fingerprints(const void *a, const void *b)
{
    return memcmp(a, b, FINGERPRINT_BYTES);
}

const char *tls_crl_find(const struct tls_crl *crl, struct dun_slice fingerprints)
{
    if (crl == NULL || crl->revoked.len == 0) return NULL;
    for (size_t at = 0; at + FINGERPRINT_BYTES <= fingerprints.len; at += FINGERPRINT_BYTES)
        if (bsearch(fingerprints.data + at, crl->revoked.data, crl->revoked.len / FINGERPRINT_BYTES,
                    FINGERPRINT_BYTES, compare_fingerprints) != NULL)
            return at == 0 ? "the certificate is revoked"
                           : "an authority above the certificate is revoked";
    return NULL;
}

const char *tls_crl_outdated(const struct tls_crl *crl, int64_t now_s)
{
    return crl != NULL && crl->due_s < now_s ? crl->outdated : NULL;
}

/* ---- the file ---- */

/* These functions return NULL, or what is wrong. */

static const char *read_text(const char *path, struct dun_buf *text)
{
    uint8_t piece[BUFSIZ];
    FILE *file = fopen(path, "re");
    if (file == NULL) return strerror(errno);
    for (size_t n; text->len <= FILE_MAX && (n = fread(piece, 1, sizeof piece, file)) > 0;)
        dun_buf_add(text, piece, n);
    int e = ferror(file) ? errno : text->len > FILE_MAX ? EFBIG : 0;
    (void)fclose(file);
    return e != 0 ? strerror(e) : NULL;
}

static const char *check_signer(X509_CRL *list, STACK_OF(X509) * authorities)
{
    const char *wrong = "is from an unknown authority; add that to the authorities of clients, or "
                        "remove the list";
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        const X509 *ca = sk_X509_value(authorities, i);
        if (X509_NAME_cmp(X509_get_subject_name(ca), X509_CRL_get_issuer(list)) != 0) continue;
        if (X509_CRL_verify(list, X509_get0_pubkey(ca)) == 1) return NULL;
        wrong = "has a wrong signature; make it again with the key of that authority";
    }
    return wrong;
}

static const char *add_entries(struct tls_crl *crl, X509_CRL *list)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(list);
    uint32_t issuer = hash_name(X509_CRL_get_issuer(list));
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        if (X509_REVOKED_get_ext_by_NID(entry, NID_certificate_issuer, -1) >= 0)
            return "names certificates of other authorities; use a list from each of them";
        add_fingerprint(issuer, X509_REVOKED_get0_serialNumber(entry), &crl->revoked);
    }
    return NULL;
}

static bool add_list(struct tls_crl *crl, X509_CRL *list, int number, STACK_OF(X509) * authorities,
                     char problem[TLS_CRL_PROBLEM_MAX])
{
    char issuer[TLS_SUBJECT_MAX], date[TLS_DATE_MAX];
    tls_name_text(X509_CRL_get_issuer(list), issuer);
    const ASN1_TIME *due = X509_CRL_get0_nextUpdate(list);
    if (due != NULL && tls_time_s(due) < crl->due_s) {
        crl->due_s = tls_time_s(due);
        tls_date_text(crl->due_s, date);
        (void)snprintf(crl->outdated, sizeof crl->outdated,
                       "list %d (%s) was due for an update on %s", number, issuer, date);
    }
    const char *wrong = check_signer(list, authorities);
    if (wrong == NULL) wrong = add_entries(crl, list);
    if (wrong != NULL)
        (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "cannot be used: list %d (%s) %s", number,
                       issuer, wrong);
    return wrong == NULL;
}

/* OpenSSL skips whatever is not PEM, so this looks for the lists that it would drop in silence. */
static const char *check_text(struct dun_slice text, int lists_read)
{
    /* Every list in DER has this tag, and no text has such a byte. */
    if (memchr(text.data, V_ASN1_OBJECT, text.len) != NULL)
        return "is binary; convert each list from DER with `openssl crl -inform DER -in FILE`";
    const uint8_t *last_line = memrchr(text.data, '\n', text.len);
    last_line = last_line == NULL ? text.data : last_line + 1;
    struct dun_slice end = dun_slice(last_line, text.len - (size_t)(last_line - text.data));
    if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE ||
        (dun_slice_starts(end, "-") && !dun_slice_starts(end, "-----END ")))
        return "has a list that is cut off or damaged; copy the file again";
    return lists_read > 0 ? NULL
                          : "has no revocation list in PEM; make one with `openssl ca -gencrl`, "
                            "even if nothing is revoked";
}

static bool add_lists(struct tls_crl *crl, struct dun_slice text, STACK_OF(X509) * authorities,
                      char problem[TLS_CRL_PROBLEM_MAX])
{
    BIO *in = BIO_new_mem_buf(text.data, (int)text.len);
    int count = 0;
    bool ok = true;
    for (X509_CRL *list; ok && (list = PEM_read_bio_X509_CRL(in, NULL, NULL, "")) != NULL;) {
        ok = add_list(crl, list, ++count, authorities, problem);
        X509_CRL_free(list);
    }
    BIO_free(in);
    const char *wrong = ok ? check_text(text, count) : NULL;
    if (wrong != NULL) (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "%s", wrong);
    return ok && wrong == NULL;
}

static void sort_revoked(struct tls_crl *crl)
{
    if (crl->revoked.len == 0) return;
    qsort(crl->revoked.data, crl->revoked.len / FINGERPRINT_BYTES, FINGERPRINT_BYTES,
          compare_fingerprints);
}

static bool is_revoked(const struct tls_crl *crl, X509 *authority)
{
    struct dun_buf own = {0};
    if (X509_self_signed(authority, 0) != 1) tls_crl_fingerprint(authority, &own);
    bool found = tls_crl_find(crl, dun_buf_view(&own)) != NULL;
    dun_buf_deinit(&own);
    return found;
}

/* A verified chain ends at the first of our authorities, so it does not show a revoked one above.
 * So this revokes those that a revoked one has signed, and returns whether there were any. */
static bool revoke_next_level(struct tls_crl *crl, STACK_OF(X509) * authorities)
{
    size_t before = crl->revoked.len;
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        X509 *above = sk_X509_value(authorities, i);
        if (!is_revoked(crl, above)) continue;
        for (int k = 0; k < sk_X509_num(authorities); k++) {
            X509 *below = sk_X509_value(authorities, k);
            if (X509_self_signed(below, 0) == 1 || is_revoked(crl, below) ||
                !tls_certificate_has_issued(above, below))
                continue;
            tls_crl_fingerprint(below, &crl->revoked);
            sort_revoked(crl);
        }
    }
    return crl->revoked.len > before;
}

struct tls_crl *tls_crl_read(const char *path, const char *ca_path,
                             char problem[TLS_CRL_PROBLEM_MAX])
{
    struct tls_crl *crl = dun_calloc(1, sizeof *crl);
    STACK_OF(X509) *authorities = tls_certificates_read(ca_path);
    struct dun_buf text = {0};
    crl->due_s = INT64_MAX;
    dun_buf_reserve(&text, BUFSIZ); /* OpenSSL takes no NULL for an empty file */
    const char *unread = read_text(path, &text);
    if (unread != NULL) (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "cannot be read: %s", unread);
    bool ok = unread == NULL && add_lists(crl, dun_buf_view(&text), authorities, problem);
    sort_revoked(crl);
    for (bool more = ok; more;)
        more = revoke_next_level(crl, authorities);
    tls_certificates_free(authorities);
    dun_buf_deinit(&text);
    ERR_clear_error();
    if (!ok) tls_crl_destroy(crl);
    return ok ? crl : NULL;
}

void tls_crl_destroy(struct tls_crl *crl)
{
    if (crl != NULL) dun_buf_deinit(&crl->revoked);
    dun_free(crl);
}
