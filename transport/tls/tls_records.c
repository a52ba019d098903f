/* transport/tls/tls_records.c: see the header. Sections are those of RFC 8446. */
#include "transport/tls/tls_records.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <openssl/err.h>
#include <pthread.h>
#include <sodium.h>

enum {
    TAG_BYTES = 16,
    SHORT_BYTES = 2048, /* below it, libsodium sets a key and seals in less time than OpenSSL */
    UPDATE_RECORD_BYTES = TLS_HEADER_BYTES + TLS_UPDATE_BYTES + TLS_TRAILER_BYTES
};

_Static_assert(offsetof(struct tls_output, text) == UPDATE_RECORD_BYTES + TLS_HEADER_BYTES,
               "the records lie side by side");

/* Its last byte says whether the other side has to send one too (4.6.3). */
static const uint8_t key_update[TLS_UPDATE_BYTES] = {SSL3_MT_KEY_UPDATE, 0, 0, 1, 0};

/* ---- the cipher ---- */

struct contexts {
    EVP_CIPHER_CTX *of[TLS_CIPHERS];
};

static pthread_key_t contexts_key;
static bool may_use_sodium;

static void free_contexts(void *arg)
{
    struct contexts *c = arg;
    for (size_t i = 0; i < TLS_CIPHERS; i++)
        EVP_CIPHER_CTX_free(c->of[i]);
    dun_free(c);
}

static void prepare_ciphers(void)
{
    may_use_sodium = crypto_aead_aes256gcm_is_available();
    int e = pthread_key_create(&contexts_key, free_contexts);
    DUN_ASSERT(e == 0);
}

/* This thread's. NULL: OpenSSL has failed. */
static EVP_CIPHER_CTX *context_of(enum tls_cipher cipher)
{
    static const EVP_CIPHER *(*const kinds[TLS_CIPHERS])(void) = {
        [TLS_AES_128_GCM] = EVP_aes_128_gcm,
        [TLS_AES_256_GCM] = EVP_aes_256_gcm,
        [TLS_CHACHA20_POLY1305] = EVP_chacha20_poly1305};
    struct contexts *c = pthread_getspecific(contexts_key);
    if (c == NULL) {
        c = dun_calloc(1, sizeof *c);
        int e = pthread_setspecific(contexts_key, c);
        DUN_ASSERT(e == 0);
    }
    if (c->of[cipher] != NULL) return c->of[cipher];
    EVP_CIPHER_CTX *ctx = EVP_CIPHER_CTX_new();
    if (ctx != NULL && EVP_EncryptInit_ex2(ctx, kinds[cipher](), NULL, NULL, NULL) == 1)
        return c->of[cipher] = ctx;
    EVP_CIPHER_CTX_free(ctx);
    return NULL;
}

/* Encrypts or decrypts the @len bytes between the header at @record and the tag, in place. */
static bool run_cipher(enum tls_cipher cipher, struct tls_direction *d, bool encrypt,
                       uint8_t *record, size_t len)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, prepare_ciphers);
    uint8_t nonce[TLS_IV_BYTES], *text = record + TLS_HEADER_BYTES, *tag = text + len;
    uint64_t number = d->records++;
    int n;
    memcpy(nonce, d->iv, sizeof nonce);
    for (size_t i = 0; i < sizeof number; i++) /* 5.3 */
        nonce[sizeof nonce - 1 - i] ^= (uint8_t)(number >> (8 * i));
    if (encrypt && cipher == TLS_AES_256_GCM && len < SHORT_BYTES && may_use_sodium)
        return crypto_aead_aes256gcm_encrypt_detached(text, tag, NULL, text, len, record,
                                                      TLS_HEADER_BYTES, NULL, nonce, d->key) == 0;
    EVP_CIPHER_CTX *ctx = context_of(cipher);
    bool ok = ctx != NULL && EVP_CipherInit_ex2(ctx, NULL, d->key, nonce, encrypt, NULL) == 1 &&
              EVP_CipherUpdate(ctx, NULL, &n, record, TLS_HEADER_BYTES) == 1 &&
              EVP_CipherUpdate(ctx, text, &n, text, (int)len) == 1 &&
              (encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1) &&
              EVP_CipherFinal_ex(ctx, tag, &n) == 1 &&
              (!encrypt || EVP_CIPHER_CTX_ctrl(ctx, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
    if (!ok) ERR_clear_error(); /* a handshake on this thread would take it for its own */
    return ok;
}

/* ---- input ---- */

static void refuse(struct tls_records *r, uint8_t alert)
{
    r->end = DUN_E_IO;
    r->alert = alert;
}

/* Java sends user_canceled before its close_notify (6.1). */
static void take_alert(struct tls_records *r, struct dun_slice text)
{
    if (text.len != 2)
        refuse(r, SSL_AD_DECODE_ERROR);
    else if (text.data[1] != SSL_AD_USER_CANCELLED)
        r->end = text.data[1] == SSL_AD_CLOSE_NOTIFY ? DUN_E_CLOSED : DUN_E_IO;
}

/* We ask for no certificate after the handshake, so a client has no other message. It must end its
 * record, because the next one has new keys (5.1). */
static void take_key_update(struct tls_records *r, struct dun_slice text)
{
    enum { HEAD = TLS_UPDATE_BYTES - 1 };
    if (text.len == 0 || r->update_len + text.len > TLS_UPDATE_BYTES) {
        refuse(r, SSL_AD_UNEXPECTED_MESSAGE);
        return;
    }
    memcpy(r->update + r->update_len, text.data, text.len);
    r->update_len += (uint8_t)text.len;
    if (r->update_len < TLS_UPDATE_BYTES) return;
    r->update_len = 0;
    r->asked_update = false;
    if (memcmp(r->update, key_update, HEAD) != 0)
        refuse(r, SSL_AD_UNEXPECTED_MESSAGE);
    else if (r->update[HEAD] > SSL_KEY_UPDATE_REQUESTED)
        refuse(r, SSL_AD_ILLEGAL_PARAMETER);
    else if (!tls_keys_update(r->keys.cipher, &r->keys.in))
        refuse(r, SSL_AD_INTERNAL_ERROR);
    else
        r->owes_update |= r->update[HEAD] == SSL_KEY_UPDATE_REQUESTED;
}

/* Returns how many bytes of data now follow the header. */
static size_t open_record(struct tls_records *r, uint8_t *record, size_t size)
{
    const uint8_t *text = record + TLS_HEADER_BYTES;
    if (size < TLS_HEADER_BYTES + TLS_TRAILER_BYTES) {
        refuse(r, SSL_AD_BAD_RECORD_MAC);
        return 0;
    }
    size_t len = size - TLS_HEADER_BYTES - TAG_BYTES;
    if (!run_cipher(r->keys.cipher, &r->keys.in, false, record, len)) {
        refuse(r, SSL_AD_BAD_RECORD_MAC);
        return 0;
    }
    bool overflows = len > TLS_TEXT_MAX + 1;
    uint8_t type = 0;
    while (len > 0 && type == 0) /* zeros after the type are padding (5.4) */
        type = text[--len];
    if (overflows)
        refuse(r, SSL_AD_RECORD_OVERFLOW);
    else if (type == SSL3_RT_HANDSHAKE)
        take_key_update(r, dun_slice(text, len));
    else if (r->update_len == 0 && type == SSL3_RT_ALERT)
        take_alert(r, dun_slice(text, len));
    else if (r->update_len == 0 && type == SSL3_RT_APPLICATION_DATA)
        return len;
    else
        refuse(r, SSL_AD_UNEXPECTED_MESSAGE);
    return 0;
}

void tls_records_open(struct tls_records *r, uint8_t *bytes, size_t len, size_t *used,
                      size_t *text_len)
{
    uint32_t updates = 0;
    *used = *text_len = 0;
    while (r->end == DUN_OK && len - *used >= TLS_HEADER_BYTES) {
        uint8_t *record = bytes + *used;
        size_t size = TLS_HEADER_BYTES + ((size_t)record[3] << 8 | record[4]);
        if (record[0] != SSL3_RT_APPLICATION_DATA || updates > TLS_UPDATES_MAX)
            refuse(r, SSL_AD_UNEXPECTED_MESSAGE);
        else if (size > TLS_RECORD_MAX)
            refuse(r, SSL_AD_RECORD_OVERFLOW);
        if (r->end != DUN_OK || size > len - *used) return;
        size_t n = open_record(r, record, size);
        memmove(bytes + *text_len, record + TLS_HEADER_BYTES, n);
        *text_len += n;
        *used += size;
        updates += r->keys.in.records == 0;
    }
}

/* ---- output ---- */

/* The @len bytes of its text follow the room for the header at @record. */
static bool seal_record(struct tls_records *r, uint8_t *record, uint8_t type, size_t len)
{
    size_t size = len + TLS_TRAILER_BYTES;
    const uint8_t header[] = {SSL3_RT_APPLICATION_DATA, 3, 3, (uint8_t)(size >> 8), (uint8_t)size};
    memcpy(record, header, sizeof header);
    record[TLS_HEADER_BYTES + len] = type;
    return run_cipher(r->keys.cipher, &r->keys.out, true, record, len + 1);
}

static struct dun_slice seal(struct tls_records *r, struct tls_output *out, uint8_t type,
                             size_t len)
{
    uint8_t *record = (uint8_t *)out + UPDATE_RECORD_BYTES, *first = record;
    bool ok = true;
    DUN_ASSERT(len <= TLS_TEXT_MAX);
    bool ask = !r->asked_update && tls_keys_are_due(&r->keys, &r->keys.in);
    if (ask || r->owes_update || tls_keys_are_due(&r->keys, &r->keys.out)) {
        /* The reply to a request must not be a request (4.6.3), so ours waits for the next record. */
        ask = ask && !r->owes_update;
        r->asked_update |= ask;
        r->owes_update = false;
        first = (uint8_t *)out;
        memcpy(first + TLS_HEADER_BYTES, key_update, sizeof key_update);
        if (ask) first[TLS_HEADER_BYTES + TLS_UPDATE_BYTES - 1] = SSL_KEY_UPDATE_REQUESTED;
        ok = seal_record(r, first, SSL3_RT_HANDSHAKE, sizeof key_update) &&
             tls_keys_update(r->keys.cipher, &r->keys.out);
    }
    if (!ok || !seal_record(r, record, type, len)) return dun_slice(NULL, 0);
    return dun_slice(first, (size_t)(record - first) + TLS_HEADER_BYTES + len + TLS_TRAILER_BYTES);
}

struct dun_slice tls_records_seal(struct tls_records *r, struct tls_output *out, size_t len)
{
    return seal(r, out, SSL3_RT_APPLICATION_DATA, len);
}

struct dun_slice tls_records_goodbye(struct tls_records *r, struct tls_output *out)
{
    if (r->end == DUN_E_IO && r->alert == SSL_AD_CLOSE_NOTIFY) return dun_slice(NULL, 0);
    out->text[0] = r->alert == SSL_AD_CLOSE_NOTIFY ? SSL3_AL_WARNING : SSL3_AL_FATAL;
    out->text[1] = r->alert;
    return seal(r, out, SSL3_RT_ALERT, 2);
}
