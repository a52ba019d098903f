/* transport/tls/tls_keys.h: takes the traffic keys of a TLS 1.3 connection over from OpenSSL.
 * Why: after the handshake, OpenSSL keeps 13 KB for a connection that needs 200 bytes. It has no
 * call that tells keys and record numbers, so we follow them through its callbacks.
 * (1) Only TLS 1.3 is taken over, and only with its first keys and records of full size.
 * (2) A record's number is its nonce. So once the keys are in use, OpenSSL must never write again.
 * Threads: a connection belongs to one thread. */
#ifndef DUN_TRANSPORT_TLS_TLS_KEYS_H
#define DUN_TRANSPORT_TLS_TLS_KEYS_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

enum { TLS_SECRET_MAX = 48, TLS_KEY_MAX = 32, TLS_IV_BYTES = 12 };

enum tls_cipher { TLS_AES_128_GCM, TLS_AES_256_GCM, TLS_CHACHA20_POLY1305, TLS_CIPHERS };

struct tls_direction {
    uint8_t secret[TLS_SECRET_MAX], key[TLS_KEY_MAX], iv[TLS_IV_BYTES];
    uint64_t records; /* so far, under this secret */
};

/* Whoever holds them erases them with OPENSSL_cleanse(). */
struct tls_keys {
    enum tls_cipher cipher;
    struct tls_direction in, out;
};

uint8_t tls_key_bytes(enum tls_cipher cipher);

/* For each context whose connections may be followed. */
void tls_keys_prepare(SSL_CTX *ctx);
/* Follows @ssl, which has not begun its handshake, until tls_keys_forget(). */
void tls_keys_follow(SSL *ssl);
void tls_keys_forget(SSL *ssl); /* fine if it is not followed */

/* Is the handshake complete, and does (1) allow to take the keys? */
bool tls_keys_known(const SSL *ssl);
/* @ssl holds no part of a record. It is followed no longer. false: OpenSSL has to go on. */
bool tls_keys_take(SSL *ssl, struct tls_keys *out);
/* Moves @d to its next secret, as a KeyUpdate says (RFC 8446, 7.2). false: OpenSSL has failed. */
bool tls_keys_update(enum tls_cipher cipher, struct tls_direction *d);

#endif
