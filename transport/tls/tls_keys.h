/* transport/tls/tls_keys.h: takes the traffic keys of a TLS 1.3 connection over from OpenSSL.
 * Why: after the handshake, OpenSSL keeps 13 KB for a connection that needs 200 bytes. It has no
 * call that tells keys and record numbers, so we follow them through its callbacks.
 * (1) Only TLS 1.3 is taken over, and only with its first keys and records of full size.
 * (2) A record's number is its nonce. So once the keys are in use, OpenSSL must never write again.
 * (3) Whoever has the keys replaces them long before TLS_KEY_RECORDS_MAX, or ends the connection.
 * Threads: a connection belongs to one thread. */
#ifndef DUN_TRANSPORT_TLS_TLS_KEYS_H
#define DUN_TRANSPORT_TLS_TLS_KEYS_H

#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>

enum { TLS_SECRET_MAX = 48, TLS_KEY_MAX = 32, TLS_IV_BYTES = 12 };

/* AES-GCM keeps its safety margin for 2^24.5 records under one key (RFC 8446, 5.5). An update is due
 * much earlier, because we ask for the client's only when we next write. */
enum { TLS_KEY_RECORDS_MAX = 1 << 24, TLS_KEY_RECORDS_DUE = TLS_KEY_RECORDS_MAX / 2 };

enum tls_cipher { TLS_AES_128_GCM, TLS_AES_256_GCM, TLS_CHACHA20_POLY1305, TLS_CIPHERS };

struct tls_direction {
    uint8_t secret[TLS_SECRET_MAX], key[TLS_KEY_MAX], iv[TLS_IV_BYTES];
    uint64_t records; /* so far, under this secret */
};

/* Whoever holds them erases them with OPENSSL_cleanse(). */
struct tls_keys {
    enum tls_cipher cipher;
    uint32_t records_due; /* as in struct tls_policy */
    struct tls_direction in, out;
};

struct tls_policy {
    bool stays;           /* the keys never leave OpenSSL */
    uint32_t records_due; /* a key is updated after so many records; 0: TLS_KEY_RECORDS_DUE */
};

uint8_t tls_key_bytes(enum tls_cipher cipher);
uint32_t tls_cipher_id(enum tls_cipher cipher); /* as SSL_CIPHER_get_id() */
/* Is an update due for @d, one of the directions of @keys? */
bool tls_keys_are_due(const struct tls_keys *keys, const struct tls_direction *d);

/* For each context whose connections may be followed. */
void tls_keys_prepare(SSL_CTX *ctx);
/* Follows @ssl, which has not begun its handshake, until tls_keys_forget(). */
void tls_keys_follow(SSL *ssl, struct tls_policy policy);
void tls_keys_forget(SSL *ssl); /* fine if it is not followed */
/* Call it before each write through OpenSSL, which never updates a key by itself. */
void tls_keys_update_if_due(SSL *ssl);

/* Is the handshake complete, and does (1) allow to take the keys? */
bool tls_keys_known(const SSL *ssl);
/* @ssl holds no part of a record. It is followed no longer. false: OpenSSL has to go on. */
bool tls_keys_take(SSL *ssl, struct tls_keys *out);
/* Moves @d to its next secret, as a KeyUpdate says (RFC 8446, 7.2). false: OpenSSL has failed. */
bool tls_keys_update(enum tls_cipher cipher, struct tls_direction *d);

#endif
