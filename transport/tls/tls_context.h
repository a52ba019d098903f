/* transport/tls/tls_context.h: creates OpenSSL's contexts, for servers and clients alike. */
#ifndef DUN_TRANSPORT_TLS_TLS_CONTEXT_H
#define DUN_TRANSPORT_TLS_TLS_CONTEXT_H

#include <openssl/ssl.h>

/* Returns a context for TLS 1.2 and later. If the host's OpenSSL configuration allows none, this ends
 * the process with status 78: OpenSSL reads that file once, so no later attempt could succeed. */
SSL_CTX *tls_context_create(const SSL_METHOD *method);

#endif
