/* transport/tls/tls_files.c: see the header. */
#include "transport/tls/tls_files.h"

#include "base/text_file.h"
#include "transport/codec/pem.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/err.h>
#include <openssl/pem.h>

enum { FILE_MAX = 16 << 20 };

/* Without a passphrase, OpenSSL would ask for one on the terminal. */
#define NO_PASSPHRASE ((void *)"")

static void explain(char *problem, const char *what, int error)
{
    if (problem == NULL) return;
    (void)snprintf(problem, TLS_FILE_PROBLEM_MAX, "%s%s%s%s", what, error != 0 ? ": " : "",
                   error != 0 ? dun_text_file_error(error) : "",
                   error == EILSEQ ? ", or convert DER with openssl" : "");
}

/* Returns a BIO that reads the tidy form of @pem from @out. */
static BIO *open_tidy(struct dun_slice pem, struct dun_buf *out)
{
    dun_buf_reserve(out, 2 * pem.len + 1); /* or a reallocation would leave a copy of a key */
    pem_tidy(pem, out);
    ERR_clear_error();
    return BIO_new_mem_buf(out->data, (int)out->len);
}

STACK_OF(X509) * tls_certificates_read(const char *path, char *problem)
{
    struct dun_buf text = {}, tidy = {};
    STACK_OF(X509) *all = sk_X509_new_null();
    int error = dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), FILE_MAX, &text);
    BIO *in = open_tidy(error == 0 ? dun_buf_view(&text) : dun_slice_str(""), &tidy);
    for (X509 *cert; (cert = PEM_read_bio_X509_AUX(in, NULL, NULL, NO_PASSPHRASE)) != NULL;)
        if (sk_X509_push(all, cert) <= 0) X509_free(cert);
    bool is_empty = sk_X509_num(all) <= 0;
    if (is_empty || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        explain(problem,
                is_empty ? "has no certificate in PEM that can be read"
                         : "has a certificate after the first that is damaged",
                error);
        tls_certificates_free(all);
        all = NULL;
    }
    ERR_clear_error();
    BIO_free(in);
    dun_text_file_wipe(&tidy); /* The file may have the key too. */
    dun_text_file_wipe(&text);
    return all;
}

void tls_certificates_free(STACK_OF(X509) * all)
{
    sk_X509_pop_free(all, X509_free);
}

bool tls_authorities_read(const char *path, X509_STORE *store, char *problem)
{
    STACK_OF(X509) *all = tls_certificates_read(path, problem);
    bool is_read = all != NULL;
    X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    for (int i = 0; i < sk_X509_num(all); i++)
        X509_STORE_add_cert(store, sk_X509_value(all, i));
    tls_certificates_free(all);
    return is_read;
}

EVP_PKEY *tls_key_read(const char *path, const char *pem, char *problem)
{
    struct dun_buf text = {}, tidy = {};
    int error =
        pem != NULL ? 0 : dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC), FILE_MAX, &text);
    if (pem == NULL) pem = error == 0 ? (const char *)text.data : "";
    BIO *in = open_tidy(dun_slice_str(pem), &tidy);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, NULL, NO_PASSPHRASE);
    if (key == NULL)
        explain(problem,
                strstr(pem, "ENCRYPTED") != NULL
                    ? "is encrypted; decrypt it with `openssl pkey`, and let only this user read it"
                    : "has no key in PEM that can be read",
                error);
    ERR_clear_error();
    BIO_free(in);
    dun_text_file_wipe(&tidy);
    dun_text_file_wipe(&text);
    return key;
}
