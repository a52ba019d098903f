/* transport/tls/tls_crl.c: see the header. */
#include "transport/tls/tls_crl.h"

#include "base/alloc.h"
#include "base/text_file.h"
#include "transport/codec/pem.h"
#include "transport/tls/tls_files.h"

#include <ctype.h>
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    FINGERPRINT_BYTES = 8,
    FILE_MAX = 128 << 20, /* over a million certificates */
    LISTS_MAX = 4096      /* each is compared with all others */
};

/* The kinds of certificate for which a list names every revocation. */
enum { COVERS_DEVICES = 1, COVERS_AUTHORITIES = 2, COVERS_ALL = 3 };

struct list {
    X509 *signer;
    int64_t issued_s;
    ASN1_INTEGER *number; /* may be NULL */
    ASN1_INTEGER *base;   /* the number of the list that a delta adds to; NULL: it is no delta */
    ASN1_OCTET_STRING *scope; /* its issuing distribution point; may be NULL */
    unsigned covers;
    struct dun_buf revoked; /* fingerprints */
};

struct tls_crl {
    STACK_OF(X509) * authorities; /* the lists borrow their signers from these */
    struct list *lists;
    int count;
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

static const char *find_signer(X509_CRL *from, STACK_OF(X509) * authorities, struct list *l)
{
    const char *wrong = "is from an unknown authority; add that to the authorities of clients, or "
                        "remove the list";
    for (int i = 0; i < sk_X509_num(authorities); i++) {
        l->signer = sk_X509_value(authorities, i);
        if (X509_NAME_cmp(X509_get_subject_name(l->signer), X509_CRL_get_issuer(from)) != 0)
            continue;
        if (X509_CRL_verify(from, X509_get0_pubkey(l->signer)) == 1) return NULL;
        wrong = "has a wrong signature; make it again with the key of that authority";
    }
    return wrong;
}

/* A critical extension changes what a list means (RFC 5280, 5.2 and 5.3). */
static const char *check_extensions(const STACK_OF(X509_EXTENSION) * all)
{
    for (int i = 0; i < sk_X509_EXTENSION_num(all); i++) {
        X509_EXTENSION *one = sk_X509_EXTENSION_value(all, i);
        switch (OBJ_obj2nid(X509_EXTENSION_get_object(one))) {
        case NID_certificate_issuer:
            return "names certificates of other authorities; use a list from each of them";
        case NID_authority_key_identifier:
        case NID_issuer_alt_name:
        case NID_crl_number:
        case NID_delta_crl:
        case NID_issuing_distribution_point:
        case NID_crl_reason:
        case NID_invalidity_date: break;
        default:
            if (X509_EXTENSION_get_critical(one))
                return "has an unknown critical extension; use the authority's plain, complete "
                       "list";
        }
    }
    return NULL;
}

static const char *read_scope(X509_CRL *from, struct list *l)
{
    int delta, scoped; /* -1: the list lacks this extension */
    ISSUING_DIST_POINT *point =
        X509_CRL_get_ext_d2i(from, NID_issuing_distribution_point, &scoped, NULL);
    l->base = X509_CRL_get_ext_d2i(from, NID_delta_crl, &delta, NULL);
    l->number = X509_CRL_get_ext_d2i(from, NID_crl_number, NULL, NULL);
    l->issued_s = tls_time_s(X509_CRL_get0_lastUpdate(from));
    l->covers = COVERS_ALL;
    bool damaged = (delta != -1 && l->base == NULL) || (scoped != -1 && point == NULL);
    if (point != NULL) {
        int at = X509_CRL_get_ext_by_NID(from, NID_issuing_distribution_point, -1);
        l->scope = ASN1_OCTET_STRING_dup(X509_EXTENSION_get_data(X509_CRL_get_ext(from, at)));
        /* An authority with a path length of 0 has none below it. */
        if (point->onlyuser > 0 && X509_get_pathlen(l->signer) != 0) l->covers = COVERS_DEVICES;
        if (point->onlyCA > 0) l->covers = COVERS_AUTHORITIES;
        if (point->onlyattr > 0 || point->onlysomereasons != NULL) l->covers = 0;
    }
    ISSUING_DIST_POINT_free(point);
    return damaged ? "has a damaged extension; make it again" : NULL;
}

static const char *read_entries(X509_CRL *from, struct list *l)
{
    const STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(from);
    uint32_t issuer = hash_name(X509_CRL_get_issuer(from));
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        const char *wrong = check_extensions(X509_REVOKED_get0_extensions(entry));
        if (wrong != NULL) return wrong;
        add_fingerprint(issuer, X509_REVOKED_get0_serialNumber(entry), &l->revoked);
    }
    return NULL;
}

/* These functions return false after they have written the @problem. */

static bool refuse_file(const char *wrong, char problem[TLS_CRL_PROBLEM_MAX])
{
    (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "%s", wrong);
    return false;
}

static bool refuse_list(int number, const X509_NAME *name, const char *wrong,
                        char problem[TLS_CRL_PROBLEM_MAX])
{
    char issuer[TLS_SUBJECT_MAX];
    tls_name_text(name, issuer);
    (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "cannot be used: list %d (%s) %s", number, issuer,
                   wrong);
    return false;
}

static void note_due_date(struct tls_crl *crl, const X509_CRL *from)
{
    char issuer[TLS_SUBJECT_MAX], date[TLS_DATE_MAX];
    const ASN1_TIME *due = X509_CRL_get0_nextUpdate(from);
    if (due == NULL || tls_time_s(due) >= crl->due_s) return;
    crl->due_s = tls_time_s(due);
    tls_name_text(X509_CRL_get_issuer(from), issuer);
    tls_date_text(crl->due_s, date);
    (void)snprintf(crl->outdated, sizeof crl->outdated, "list %d (%s) was due for an update on %s",
                   crl->count, issuer, date);
}

static bool add_list(struct tls_crl *crl, X509_CRL *from, char problem[TLS_CRL_PROBLEM_MAX])
{
    if (crl->count == LISTS_MAX)
        return refuse_file("has over 4096 lists; remove old ones", problem);
    crl->lists = dun_realloc(crl->lists, ((size_t)crl->count + 1) * sizeof *crl->lists);
    struct list *l = &crl->lists[crl->count++];
    *l = (struct list){0};
    note_due_date(crl, from);
    const char *wrong = find_signer(from, crl->authorities, l);
    if (wrong == NULL) wrong = check_extensions(X509_CRL_get0_extensions(from));
    if (wrong == NULL) wrong = read_scope(from, l);
    if (wrong == NULL) wrong = read_entries(from, l);
    dun_buf_slice(&crl->revoked, dun_buf_view(&l->revoked));
    return wrong == NULL || refuse_list(crl->count, X509_CRL_get_issuer(from), wrong, problem);
}

static const char cut_off[] = "has a list that is cut off or damaged; copy the file again";

static bool add_block(struct tls_crl *crl, const struct pem_block *b,
                      char problem[TLS_CRL_PROBLEM_MAX])
{
    if (b->label == NULL) return refuse_file(cut_off, problem);
    if (strcmp(b->label, PEM_STRING_X509) == 0) return true; /* it revokes nothing */
    if (strcmp(b->label, PEM_STRING_X509_CRL) != 0)
        return refuse_file("has a block that is no X509 CRL; convert or remove it", problem);
    const uint8_t *der = b->der;
    X509_CRL *list = d2i_X509_CRL(NULL, &der, b->len);
    bool ok = list != NULL && der == b->der + b->len ? add_list(crl, list, problem)
                                                     : refuse_file(cut_off, problem);
    X509_CRL_free(list);
    return ok;
}

/* Text may stand between the blocks, as `openssl crl -text` writes it. But a part of a marker, or a
 * full line of base64 that begins a DER sequence, is what remains of a list. */
static bool has_remains(struct dun_slice text)
{
    enum { LINE_MIN = 60 };
    while (text.len > 0) {
        struct dun_slice line = dun_slice_take(&text, '\n');
        size_t digits = 0;
        while (digits < line.len &&
               (isalnum(line.data[digits]) || line.data[digits] == '+' || line.data[digits] == '/'))
            digits++;
        if (dun_slice_starts(line, "-") || (digits >= LINE_MIN && line.data[0] == 'M')) return true;
    }
    return false;
}

static bool add_lists(struct tls_crl *crl, struct dun_slice text, char problem[TLS_CRL_PROBLEM_MAX])
{
    struct dun_buf tidy = {0};
    pem_tidy(text, &tidy);
    text = dun_buf_view(&tidy);
    bool ok = true;
    for (bool more = true; ok && more;) {
        struct dun_slice skipped;
        struct pem_block b = {0};
        more = pem_next(&text, &skipped, &b);
        ok = has_remains(skipped) ? refuse_file(cut_off, problem)
                                  : !more || add_block(crl, &b, problem);
        pem_block_deinit(&b);
    }
    dun_buf_deinit(&tidy);
    if (!ok || crl->count > 0) return ok;
    return refuse_file("has no revocation list in PEM; make one with `openssl ca -gencrl`, even if "
                       "nothing is revoked",
                       problem);
}

/* ---- lists that are only a part ---- */

static bool is_same_authority(const X509 *a, const X509 *b)
{
    return X509_subject_name_cmp(a, b) == 0 &&
           EVP_PKEY_eq(X509_get0_pubkey(a), X509_get0_pubkey(b)) == 1;
}

static const char *check_whole(const struct tls_crl *crl, const struct list *l)
{
    unsigned covered = 0;
    for (const struct list *o = crl->lists; o < crl->lists + crl->count; o++) {
        if (o->base != NULL || o->signer != l->signer) continue;
        if (l->base == NULL || (o->number != NULL && ASN1_INTEGER_cmp(o->number, l->base) >= 0))
            covered |= o->covers;
    }
    if (covered == COVERS_ALL) return NULL;
    return l->base != NULL ? "is a delta; add the complete list that it is based on, or a later one"
                           : "covers only some certificates or reasons; add the complete list";
}

static bool check_lists(const struct tls_crl *crl, char problem[TLS_CRL_PROBLEM_MAX])
{
    for (int i = 0; i < crl->count; i++) {
        const char *wrong = check_whole(crl, &crl->lists[i]);
        if (wrong != NULL)
            return refuse_list(i + 1, X509_get_subject_name(crl->lists[i].signer), wrong, problem);
    }
    return true;
}

/* ---- replacing the lists ---- */

/* Only its authority ends a revocation, by a later list of the same or a wider scope. */
static bool supersedes(const struct list *l, const struct list *old)
{
    bool later = l->issued_s != old->issued_s ? l->issued_s > old->issued_s
                                              : l->number != NULL && old->number != NULL &&
                                                    ASN1_INTEGER_cmp(l->number, old->number) > 0;
    bool as_wide = l->scope == NULL ||
                   (old->scope != NULL && ASN1_OCTET_STRING_cmp(l->scope, old->scope) == 0);
    return later && as_wide && (l->base == NULL || old->base != NULL) &&
           is_same_authority(l->signer, old->signer);
}

static bool is_trusted(const struct tls_crl *crl, X509 *signer)
{
    for (int i = 0; i < sk_X509_num(crl->authorities); i++) {
        X509 *ca = sk_X509_value(crl->authorities, i);
        if (is_same_authority(ca, signer) || tls_certificate_has_issued(ca, signer)) return true;
    }
    return false;
}

static bool is_revoked(const struct tls_crl *crl, X509 *authority)
{
    struct dun_buf own = {0};
    if (X509_self_signed(authority, 0) != 1) tls_crl_fingerprint(authority, &own);
    bool found = tls_crl_find(crl, dun_buf_view(&own)) != NULL;
    dun_buf_deinit(&own);
    return found;
}

static bool readmits(const struct tls_crl *crl, const struct list *old)
{
    for (int i = 0; i < crl->count; i++)
        if (supersedes(&crl->lists[i], old)) return false;
    for (size_t at = 0; at < old->revoked.len; at += FINGERPRINT_BYTES)
        if (tls_crl_find(crl, dun_slice(old->revoked.data + at, FINGERPRINT_BYTES)) == NULL)
            return is_trusted(crl, old->signer) && !is_revoked(crl, old->signer);
    return false;
}

bool tls_crl_may_replace(const struct tls_crl *crl, const struct tls_crl *old,
                         char problem[TLS_CRL_PROBLEM_MAX])
{
    char issuer[TLS_SUBJECT_MAX], date[TLS_DATE_MAX];
    for (int i = 0; old != NULL && i < old->count; i++) {
        if (!readmits(crl, &old->lists[i])) continue;
        tls_certificate_subject(old->lists[i].signer, issuer);
        tls_date_text(old->lists[i].issued_s, date);
        (void)snprintf(
            problem, TLS_CRL_PROBLEM_MAX,
            "would admit revoked certificates again; it needs the list of %s from %s, or "
            "a later one, before the peer restarts",
            issuer, date);
        ERR_clear_error();
        return false;
    }
    ERR_clear_error();
    return true;
}

/* ---- all lists together ---- */

static void sort_revoked(struct tls_crl *crl)
{
    if (crl->revoked.len == 0) return;
    qsort(crl->revoked.data, crl->revoked.len / FINGERPRINT_BYTES, FINGERPRINT_BYTES,
          compare_fingerprints);
}

/* A verified chain ends at the first of our authorities, so it does not show a revoked one above.
 * So this revokes those that a revoked one has signed, and returns whether there were any. */
static bool revoke_next_level(struct tls_crl *crl)
{
    STACK_OF(X509) *authorities = crl->authorities;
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
    struct dun_buf text = {0};
    crl->authorities = tls_certificates_read(ca_path, NULL);
    crl->due_s = INT64_MAX;
    int error = dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), FILE_MAX, &text);
    /* Every list in DER has this tag, and no text has such a byte. */
    if (error == 0 && dun_slice_has(dun_buf_view(&text), V_ASN1_OBJECT)) error = EILSEQ;
    if (error == EILSEQ)
        (void)refuse_file(
            "is binary; convert each list from DER with `openssl crl -inform DER -in FILE`",
            problem);
    else if (error != 0)
        (void)snprintf(problem, TLS_CRL_PROBLEM_MAX, "cannot be read: %s", strerror(error));
    bool ok =
        error == 0 && add_lists(crl, dun_buf_view(&text), problem) && check_lists(crl, problem);
    sort_revoked(crl);
    for (bool more = ok; more;)
        more = revoke_next_level(crl);
    dun_buf_deinit(&text);
    ERR_clear_error();
    if (!ok) tls_crl_destroy(crl);
    return ok ? crl : NULL;
}

void tls_crl_destroy(struct tls_crl *crl)
{
    if (crl == NULL) return;
    for (int i = 0; i < crl->count; i++) {
        ASN1_INTEGER_free(crl->lists[i].number);
        ASN1_INTEGER_free(crl->lists[i].base);
        ASN1_OCTET_STRING_free(crl->lists[i].scope);
        dun_buf_deinit(&crl->lists[i].revoked);
    }
    dun_free(crl->lists);
    tls_certificates_free(crl->authorities);
    dun_buf_deinit(&crl->revoked);
    dun_free(crl);
}
