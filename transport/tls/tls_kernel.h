/* transport/tls/tls_kernel.h: hands a connection's keys to the kernel (Linux,
 * Documentation/networking/tls.rst).
 * Why our own: OpenSSL can use the kernel too, but keeps its 13 KB for each connection. */
#ifndef DUN_TRANSPORT_TLS_TLS_KERNEL_H
#define DUN_TRANSPORT_TLS_TLS_KERNEL_H

#include "base/err.h"
#include "transport/tls/tls_keys.h"

/* Is the kernel's module "tls" loaded? */
bool tls_kernel_available(void);

/* On success the socket @fd takes and gives plain bytes. Errors: DUN_E_DENIED, the socket is as it
 * was; DUN_E_IO, the kernel took one direction only, and the connection is lost. */
dun_err tls_kernel_hand_over(int fd, const struct tls_keys *keys) DUN_MUST_USE;

#endif
