/* transport/tls/tls_name.c: see the header. */
#include "transport/tls/tls_name.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

static void add_text(const ASN1_STRING *text, struct dun_buf *out)
{
    unsigned char *utf8 = NULL;
    int len = ASN1_STRING_to_UTF8(&utf8, text);
    if (len > 0) dun_buf_add(out, utf8, (size_t)len);
    OPENSSL_free(utf8);
}

static void add_dns_name(const X509 *cert, struct dun_buf *out)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_DNS) continue;
        add_text(name->d.dNSName, out);
        break;
    }
    GENERAL_NAMES_free(names);
}

bool tls_certificate_name(const X509 *cert, struct dun_buf *out)
{
    const X509_NAME *subject = X509_get_subject_name(cert);
    int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
    if (at >= 0)
        add_text(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), out);
    else
        add_dns_name(cert, out);
    ERR_clear_error();
    return at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) >= 0;
}
