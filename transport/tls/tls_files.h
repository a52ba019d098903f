/* transport/tls/tls_files.h: reads the PEM files of certificates and keys.
 * Why not OpenSSL's own functions for files: they skip in silence what is joined without a line break,
 * or is in UTF-16. So a peer would serve half a chain, or trust half of its authorities. */
#ifndef DUN_TRANSPORT_TLS_TLS_FILES_H
#define DUN_TRANSPORT_TLS_TLS_FILES_H

#include <openssl/x509.h>

enum { TLS_FILE_PROBLEM_MAX = 160 };

/* Returns all certificates of a file, or NULL. Then @problem, which may be NULL, continues a sentence that
 * begins with the file's name. */
STACK_OF(X509) * tls_certificates_read(const char *path, char *problem);
void tls_certificates_free(STACK_OF(X509) * all); /* NULL is fine */
/* Makes @store trust each certificate of the file, also one that is no root. Errors: as above. */
bool tls_authorities_read(const char *path, X509_STORE *store, char *problem);
/* Returns the first private key of @pem, or of the file if that is NULL. Errors: as above. */
EVP_PKEY *tls_key_read(const char *path, const char *pem, char *problem);

#endif
