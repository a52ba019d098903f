/* transport/tls/tls_chain.c: see the header. */
#include "transport/tls/tls_chain.h"

#include "base/alloc.h"
#include "base/buf.h"
#include "base/clock.h"
#include "base/text.h"
#include "transport/tls/tls_files.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

enum {
    LINKS_MAX = 32, /* on the paths of a server's certificate; each has a bit in link.issuers */
    PATH_SHOWN_MAX = 150,
    LIFETIME_PARTS = 4,
    MONTH_S = 30 * 86400 /* more than any soon_s */
};

struct link {
    int64_t start_s, end_s;
    uint32_t number;    /* in the file, from 1 */
    uint32_t issuers;   /* in a server's chain, the links of which a client needs one; 0: none */
    bool has_issued;    /* among authorities, it has signed another one of the file */
    bool is_root;       /* in a server's chain, it is a self-signed issuer */
    int64_t host_end_s; /* in a server's chain, the end of its issuer at the host; 0: none */
    char subject[TLS_SUBJECT_MAX];
};

struct tls_chain {
    char path[PATH_SHOWN_MAX];
    bool of_authorities;
    uint32_t count;
    struct link links[]; /* a server's own certificate comes first */
};

/* ---- certificates ---- */

int64_t tls_time_s(const ASN1_TIME *when)
{
    struct tm tm;
    return ASN1_TIME_to_tm(when, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

void tls_date_text(int64_t when_s, char out[TLS_DATE_MAX])
{
    struct tm tm;
    out[0] = '\0';
    if (gmtime_r(&(time_t){(time_t)when_s}, &tm) != NULL)
        (void)strftime(out, TLS_DATE_MAX, "%Y-%m-%d %H:%M UTC", &tm);
}

int64_t tls_certificate_end_s(const X509 *cert)
{
    return tls_time_s(X509_get0_notAfter(cert));
}

/* The text goes into JSON, so it must be valid UTF-8. */
static void copy_text(struct dun_slice text, char *out, size_t size)
{
    (void)dun_text_escape(&text, DUN_TEXT_LINE, out, size);
}

/* X509_NAME_oneline() has the same form, but escapes all that is not ASCII. */
void tls_name_text(const X509_NAME *name, char out[TLS_SUBJECT_MAX])
{
    struct dun_buf text = {0};
    int common = X509_NAME_get_index_by_NID(name, NID_commonName, -1);
    for (int i = common < 0 ? 0 : common;
         i < X509_NAME_entry_count(name) && text.len < TLS_SUBJECT_MAX; i++) {
        const X509_NAME_ENTRY *entry = X509_NAME_get_entry(name, i);
        unsigned char *value = NULL;
        int len = ASN1_STRING_to_UTF8(&value, X509_NAME_ENTRY_get_data(entry));
        dun_buf_printf(&text, "/%s=", OBJ_nid2sn(OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry))));
        if (len > 0) dun_buf_add(&text, value, (size_t)len);
        OPENSSL_free(value);
    }
    copy_text(text.len > 0 ? dun_buf_view(&text) : dun_slice_str("no subject"), out,
              TLS_SUBJECT_MAX);
    dun_buf_deinit(&text);
}

void tls_certificate_subject(const X509 *cert, char out[TLS_SUBJECT_MAX])
{
    tls_name_text(X509_get_subject_name(cert), out);
}

bool tls_certificate_has_issued(X509 *issuer, X509 *cert)
{
    return X509_check_issued(issuer, cert) == X509_V_OK &&
           X509_verify(cert, X509_get0_pubkey(issuer)) == 1;
}

static bool is_self_signed(X509 *cert)
{
    return X509_self_signed(cert, 1) == 1;
}

/* ---- building ---- */

static struct tls_chain *create_chain(const char *path, size_t links_max)
{
    struct tls_chain *c = dun_calloc(1, sizeof *c + links_max * sizeof c->links[0]);
    size_t len = strlen(path), cut = len < sizeof c->path ? 0 : len - sizeof c->path + sizeof "...";
    while (cut > 0 && ((uint8_t)path[cut] & 0xc0) == 0x80) /* within a character */
        cut++;
    char *rest = stpcpy(c->path, cut > 0 ? "..." : "");
    copy_text(dun_slice_str(path + cut), rest, sizeof c->path - (size_t)(rest - c->path));
    return c;
}

static struct link *add_link(struct tls_chain *c, const X509 *cert, int number)
{
    struct link *l = &c->links[c->count++];
    l->start_s = tls_time_s(X509_get0_notBefore(cert));
    l->end_s = tls_certificate_end_s(cert);
    l->number = (uint32_t)number;
    tls_certificate_subject(cert, l->subject);
    return l;
}

/* Nothing but its name tells a cross-signed root from an intermediate certificate. */
static bool seems_cross_signed_root(X509 *cert)
{
    char subject[TLS_SUBJECT_MAX];
    tls_certificate_subject(cert, subject);
    *strchrnul(subject + 1, '/') = '\0';
    return strcasestr(subject, "root") != NULL && strcasestr(subject, "intermediate") == NULL &&
           X509_get_pathlen(cert) != 0 && !is_self_signed(cert);
}

/* Adds those of @others that have issued the link @index. @certs has the certificate of each link. */
static void add_issuers(struct tls_chain *c, uint32_t index, X509 **certs, STACK_OF(X509) * others)
{
    if (is_self_signed(certs[index])) {
        c->links[index].is_root = index > 0;
        return;
    }
    for (int i = 0; i < sk_X509_num(others); i++) {
        X509 *other = sk_X509_value(others, i);
        if (!tls_certificate_has_issued(other, certs[index])) continue;
        if (index > 0 && seems_cross_signed_root(other)) {
            c->links[index].issuers = 0;
            return;
        }
        uint32_t k = 0;
        while (k < c->count && certs[k] != other)
            k++;
        if (k == LINKS_MAX) continue;
        if (k == c->count) add_link(c, certs[k] = other, i + 2);
        c->links[index].issuers |= 1U << k;
    }
}

static bool issuers_may_decide(const struct tls_chain *c)
{
    int64_t now_s = (int64_t)dun_clock_wall_s();
    for (uint32_t i = 1; i < c->count; i++)
        if (c->links[i].start_s > now_s || c->links[i].end_s < c->links[0].end_s + MONTH_S)
            return true;
    return false;
}

/* A root of the host can replace an issuer of the file. It only ever excuses the file: clients may
 * have a better copy of a root than the host has. */
static void consult_host(struct tls_chain *c, X509 **certs)
{
    X509_STORE *roots = X509_STORE_new();
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    bool ready = roots != NULL && search != NULL && X509_STORE_set_default_paths(roots) == 1 &&
                 X509_STORE_CTX_init(search, roots, NULL, NULL) == 1;
    for (uint32_t i = 0; ready && i < c->count; i++) {
        X509 *root = NULL;
        if (X509_STORE_CTX_get1_issuer(&root, search, certs[i]) == 1 && is_self_signed(root) &&
            tls_certificate_has_issued(root, certs[i]))
            c->links[i].host_end_s = tls_certificate_end_s(root);
        X509_free(root);
    }
    X509_STORE_CTX_free(search);
    X509_STORE_free(roots);
}

struct tls_chain *tls_chain_of_server(const char *path, X509 *leaf, STACK_OF(X509) * others)
{
    struct tls_chain *c = create_chain(path, LINKS_MAX);
    X509 *certs[LINKS_MAX] = {leaf};
    add_link(c, leaf, 1);
    for (uint32_t i = 0; i < c->count; i++)
        add_issuers(c, i, certs, others);
    if (issuers_may_decide(c)) consult_host(c, certs); /* reading the host's roots takes long */
    ERR_clear_error();
    return c;
}

struct tls_chain *tls_chain_of_authorities(const char *path)
{
    STACK_OF(X509) *all = tls_certificates_read(path, NULL);
    int count = sk_X509_num(all) < 0 ? 0 : sk_X509_num(all);
    struct tls_chain *c = create_chain(path, (size_t)count);
    c->of_authorities = true;
    for (int i = 0; i < count; i++) {
        X509 *cert = sk_X509_value(all, i);
        struct link *l = add_link(c, cert, i + 1);
        for (int k = 0; k < count && !l->has_issued; k++) {
            X509 *other = sk_X509_value(all, k);
            l->has_issued =
                X509_subject_name_cmp(cert, other) != 0 && tls_certificate_has_issued(cert, other);
        }
    }
    tls_certificates_free(all);
    ERR_clear_error();
    return c;
}

void tls_chain_destroy(struct tls_chain *chain)
{
    dun_free(chain);
}

/* ---- judging ---- */

static enum tls_validity validity_of(const struct link *l, struct tls_moment at)
{
    int64_t part_s = (l->end_s - l->start_s) / LIFETIME_PARTS;
    if (l->end_s <= at.now_s) return TLS_EXPIRED;
    if (l->start_s > at.now_s) return TLS_NOT_YET_VALID;
    return l->end_s - at.now_s < (part_s < at.soon_s ? part_s : at.soon_s) ? TLS_EXPIRING
                                                                           : TLS_VALID;
}

static bool is_worse(const struct link *a, const struct link *b, struct tls_moment at)
{
    enum tls_validity of_a = validity_of(a, at), of_b = validity_of(b, at);
    return of_a != of_b ? of_a < of_b : a->end_s < b->end_s;
}

/* @a may be NULL. */
static const struct link *better(const struct link *a, const struct link *b, struct tls_moment at)
{
    return a == NULL || is_worse(a, b, at) ? b : a;
}

/* Does the host's root for @l do better than the file's path, whose worst link is @above? */
static bool is_replaced_by_host(const struct link *l, const struct link *above,
                                struct tls_moment at)
{
    return l->host_end_s > at.now_s && (l->host_end_s > above->end_s || above->start_s > at.now_s);
}

/* Returns the worst link of the best path. Each round follows the paths one link further, so a loop
 * of certificates that have signed each other does no harm. */
static const struct link *weakest_link(const struct tls_chain *c, struct tls_moment at,
                                       bool with_roots)
{
    const struct link *weakest[LINKS_MAX] = {c->links};
    for (uint32_t i = 0; i < c->count; i++)
        weakest[i] = &c->links[i];
    for (uint32_t round = 1; round < c->count; round++) {
        for (uint32_t i = 0; i < c->count; i++) {
            const struct link *l = &c->links[i], *above = NULL;
            for (uint32_t k = 0; k < c->count; k++)
                if ((l->issuers >> k & 1) != 0 && (with_roots || !c->links[k].is_root))
                    above = better(above, weakest[k], at);
            if (above == NULL || is_replaced_by_host(l, above, at)) continue;
            if (is_worse(above, weakest[i], at)) weakest[i] = above;
        }
    }
    return weakest[0];
}

static struct tls_judgement judge_link(const struct tls_chain *c, const struct link *l,
                                       struct tls_moment at)
{
    static const char *const verbs[] = {[TLS_EXPIRED] = "expired on",
                                        [TLS_NOT_YET_VALID] = "is not valid before",
                                        [TLS_EXPIRING] = "expires on"};
    struct tls_judgement j = {.validity = validity_of(l, at), .end_s = l->end_s};
    if (j.validity == TLS_VALID) return j;
    char date[TLS_DATE_MAX];
    tls_date_text(j.validity == TLS_NOT_YET_VALID ? l->start_s : l->end_s, date);
    (void)snprintf(j.text, sizeof j.text, "certificate %u of %s (%s) %s %s", l->number, c->path,
                   l->subject, verbs[j.validity], date);
    return j;
}

/* A file with a root and its intermediate serves those whom the intermediate has signed. But while the
 * root is valid, some may come with another intermediate, so that is no certain outage. */
static struct tls_judgement judge_authorities(const struct tls_chain *c, struct tls_moment at)
{
    const struct link *of_all = NULL, *of_lowest = NULL;
    for (const struct link *l = c->links; l < c->links + c->count; l++) {
        of_all = better(of_all, l, at);
        if (!l->has_issued) of_lowest = better(of_lowest, l, at);
    }
    if (of_all == NULL) return (struct tls_judgement){.validity = TLS_VALID, .end_s = INT64_MAX};
    struct tls_judgement j = judge_link(c, of_lowest != NULL ? of_lowest : of_all, at);
    if (j.validity < TLS_EXPIRING && validity_of(of_all, at) >= TLS_EXPIRING)
        j.validity = TLS_EXPIRING;
    return j;
}

/* Clients use their own copy of a root, which may have been renewed. So unless the host has the same
 * one, a root in the file is no certain outage. */
static struct tls_judgement judge_server(const struct tls_chain *c, struct tls_moment at)
{
    const struct link *weakest = weakest_link(c, at, true);
    struct tls_judgement j = judge_link(c, weakest, at);
    if (!weakest->is_root || weakest->host_end_s != 0 || j.validity >= TLS_EXPIRING) return j;
    struct tls_judgement below = judge_link(c, weakest_link(c, at, false), at);
    j.validity = TLS_EXPIRING;
    return below.validity <= TLS_EXPIRING ? below : j;
}

struct tls_judgement tls_chain_judge(const struct tls_chain *chain, struct tls_moment at)
{
    return chain->of_authorities ? judge_authorities(chain, at) : judge_server(chain, at);
}

bool tls_chain_judge_authority(const struct tls_chain *chain, uint32_t index, struct tls_moment at,
                               struct tls_judgement *out)
{
    if (index >= chain->count) return false;
    const struct link *judged = &chain->links[index];
    for (const struct link *l = chain->links; l < chain->links + chain->count; l++)
        if (strcmp(l->subject, judged->subject) == 0 && validity_of(l, at) == TLS_VALID) judged = l;
    *out = judge_link(chain, judged, at);
    return true;
}
