/* transport/tls/tls_name.h: the name by which a client's certificate identifies its holder. */
#ifndef DUN_TRANSPORT_TLS_TLS_NAME_H
#define DUN_TRANSPORT_TLS_TLS_NAME_H

#include "base/buf.h"

#include <openssl/x509.h>

/* Appends the first common name of @cert, or if it has none, its first DNS name. It appends nothing
 * if that name is missing or cannot be decoded. The name may have any bytes, even NUL. Returns true
 * if @cert has a further common name. */
bool tls_certificate_name(const X509 *cert, struct dun_buf *out);

#endif
