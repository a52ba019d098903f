/* transport/tls/tls_trial.h: tries the hand-over of keys from OpenSSL to tls_records.h, in memory.
 * Why: tls_keys.h relies on when OpenSSL calls its callbacks, which no version promises. A wrong
 * record number would repeat a nonce, so no client may be the first to try it. */
#ifndef DUN_TRANSPORT_TLS_TLS_TRIAL_H
#define DUN_TRANSPORT_TLS_TLS_TRIAL_H

#include <openssl/ssl.h>

/* Connects a client of OpenSSL to @ctx with each of its ciphers that can be taken over. @ctx has had
 * tls_keys_prepare(), and its callbacks get @app_data. Returns NULL if keys may leave OpenSSL, or else
 * a static text that says why not. */
const char *tls_trial_run(SSL_CTX *ctx, void *app_data);

#endif
