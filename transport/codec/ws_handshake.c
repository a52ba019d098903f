/* transport/codec/ws_handshake.c: RFC 6455, section 4. */

/* SHA1_Init() and its kin are the interface of OpenSSL 1.1.1. Unlike EVP_Digest() and SHA1(), they
 * look up no algorithm, allocate nothing, and do not depend on the providers in openssl.cnf. */
#define OPENSSL_API_COMPAT 10101

#include "base/assert.h"
#include "transport/codec/base64.h"
#include "transport/codec/ws.h"

#include <openssl/sha.h>
#include <sodium.h>

void ws_accept_key(struct dun_slice key, char out[WS_ACCEPT_LEN + 1])
{
    static const char guid[] = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
    uint8_t digest[SHA_DIGEST_LENGTH];
    SHA_CTX sha;
    bool ok = SHA1_Init(&sha) == 1 && SHA1_Update(&sha, key.data, key.len) == 1 &&
              SHA1_Update(&sha, guid, sizeof guid - 1) == 1 && SHA1_Final(digest, &sha) == 1;
    DUN_ASSERT(ok);
    sodium_bin2base64(out, WS_ACCEPT_LEN + 1, digest, sizeof digest,
                      sodium_base64_VARIANT_ORIGINAL);
}

void ws_make_key(const uint8_t random[16], char out[WS_KEY_LEN + 1])
{
    sodium_bin2base64(out, WS_KEY_LEN + 1, random, 16, sodium_base64_VARIANT_ORIGINAL);
}

/* Base64 of 16 bytes? */
static bool key_valid(struct dun_slice key)
{
    uint8_t raw[16];
    size_t n = 0;
    if (key.len != WS_KEY_LEN) return false;
    return base64_read(key, BASE64_PADDED, raw, sizeof raw, &n) && n == sizeof raw;
}

dun_err ws_check_request(const struct http_request *req, struct dun_slice *key)
{
    struct dun_slice v;
    if (!http_has_token(&req->headers, "upgrade", "websocket")) return DUN_E_UNKNOWN;
    if (!dun_slice_is(req->method, "GET") || req->minor < 1) return DUN_E_MALFORMED;
    if (!http_has_token(&req->headers, "connection", "upgrade")) return DUN_E_MALFORMED;
    if (req->has_body) return DUN_E_MALFORMED; /* its bytes would pass for frames */
    if (http_count(&req->headers, "sec-websocket-version") != 1) return DUN_E_MALFORMED;
    if (!http_find(&req->headers, "sec-websocket-version", &v)) return DUN_E_MALFORMED;
    if (!dun_slice_is(v, "13")) return DUN_E_STALE;
    if (http_count(&req->headers, "sec-websocket-key") != 1) return DUN_E_MALFORMED;
    if (!http_find(&req->headers, "sec-websocket-key", &v) || !key_valid(v)) return DUN_E_MALFORMED;
    *key = v;
    return DUN_OK;
}

bool ws_offers(const struct http_request *req, const char *protocol)
{
    size_t want = strlen(protocol);
    for (size_t i = 0; i < req->headers.count; i++) {
        const struct http_header *h = &req->headers.at[i];
        if (!http_same(h->name, "sec-websocket-protocol")) continue;
        const uint8_t *p = h->value.data, *end = h->value.len > 0 ? p + h->value.len : p;
        while (p < end) {
            while (p < end && (*p == ',' || *p == ' ' || *p == '\t'))
                p++;
            const uint8_t *from = p;
            while (p < end && *p != ',' && *p != ' ' && *p != '\t')
                p++;
            if ((size_t)(p - from) == want && memcmp(from, protocol, want) == 0) return want > 0;
        }
    }
    return false;
}

static struct dun_slice cut(struct dun_slice *rest, char at)
{
    const uint8_t *end = rest->len == 0 ? NULL : memchr(rest->data, at, rest->len);
    size_t n = end == NULL ? rest->len : (size_t)(end - rest->data);
    struct dun_slice part = dun_slice(rest->data, n);
    *rest = end == NULL ? dun_slice("", 0) : dun_slice(end + 1, rest->len - n - 1);
    while (part.len > 0 && (part.data[0] == ' ' || part.data[0] == '\t'))
        part = dun_slice(part.data + 1, part.len - 1);
    while (part.len > 0 && (part.data[part.len - 1] == ' ' || part.data[part.len - 1] == '\t'))
        part.len--;
    return part;
}

#define AGREE "permessage-deflate; server_no_context_takeover; client_no_context_takeover"

enum { WINDOW_BITS = 12 /* of deflate.c */ };

enum offer_parameter { SERVER_BITS, CLIENT_BITS, SERVER_FORGETS, CLIENT_FORGETS, PARAMETERS };

static enum offer_parameter parameter_of(struct dun_slice name)
{
    static const char *const names[PARAMETERS] = {
        "server_max_window_bits", "client_max_window_bits", "server_no_context_takeover",
        "client_no_context_takeover"};
    uint32_t i = 0;
    while (i < PARAMETERS && !http_same(name, names[i]))
        i++;
    return (enum offer_parameter)i;
}

/* 8 to 15, perhaps in quotes. 0: @value is anything else. */
static uint32_t window_bits(struct dun_slice value)
{
    static const char *const numbers[] = {"8", "9", "10", "11", "12", "13", "14", "15"};
    if (value.len > 2 && value.data[0] == '"' && value.data[value.len - 1] == '"')
        value = dun_slice(value.data + 1, value.len - 2);
    for (uint32_t i = 0; i < DUN_COUNT(numbers); i++)
        if (dun_slice_is(value, numbers[i])) return 8 + i;
    return 0;
}

/* Declines an offer with an unknown, repeated or invalid parameter (RFC 7692, section 7). A client
 * that limits our window expects to be told its size. */
static const char *answer_offer(struct dun_slice offer)
{
    bool seen[PARAMETERS] = {false};
    if (!http_same(cut(&offer, ';'), "permessage-deflate")) return NULL;
    while (offer.len > 0) {
        struct dun_slice value = cut(&offer, ';');
        bool has_value = memchr(value.data, '=', value.len) != NULL;
        enum offer_parameter p = parameter_of(cut(&value, '='));
        if (p == PARAMETERS || seen[p]) return NULL;
        seen[p] = true;
        if (p == SERVER_BITS && window_bits(value) < WINDOW_BITS) return NULL;
        if (p == CLIENT_BITS && has_value && window_bits(value) == 0) return NULL;
        if (p >= SERVER_FORGETS && has_value) return NULL;
    }
    return seen[SERVER_BITS] ? AGREE "; server_max_window_bits=12" : AGREE;
}

const char *ws_answer_deflate(const struct http_request *req)
{
    const char *answer = NULL;
    struct http_list offers = {.headers = &req->headers, .name = "sec-websocket-extensions"};
    for (struct dun_slice offer; answer == NULL && http_list_next(&offers, &offer);)
        answer = answer_offer(offer);
    return answer;
}

void ws_write_accept(struct dun_buf *b, struct dun_slice key, const char *protocol,
                     const char *extension)
{
    char accept[WS_ACCEPT_LEN + 1];
    ws_accept_key(key, accept);
    dun_buf_str(b, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\n"
                   "Connection: Upgrade\r\nSec-WebSocket-Accept: ");
    dun_buf_str(b, accept);
    if (protocol != NULL) {
        dun_buf_str(b, "\r\nSec-WebSocket-Protocol: ");
        dun_buf_str(b, protocol);
    }
    if (extension != NULL) {
        dun_buf_str(b, "\r\nSec-WebSocket-Extensions: ");
        dun_buf_str(b, extension);
    }
    dun_buf_str(b, "\r\n\r\n");
}

void ws_write_request(struct dun_buf *b, struct dun_slice host, struct dun_slice target,
                      const char *key, const char *protocol, const char *extra_headers)
{
    DUN_ASSERT(strlen(key) == WS_KEY_LEN);
    dun_buf_str(b, "GET ");
    dun_buf_slice(b, target);
    dun_buf_str(b, " HTTP/1.1\r\nHost: ");
    dun_buf_slice(b, host);
    dun_buf_str(b, "\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                   "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ");
    dun_buf_str(b, key);
    if (protocol != NULL) {
        dun_buf_str(b, "\r\nSec-WebSocket-Protocol: ");
        dun_buf_str(b, protocol);
    }
    dun_buf_str(b, "\r\n");
    if (extra_headers != NULL) dun_buf_str(b, extra_headers);
    dun_buf_str(b, "\r\n");
}

dun_err ws_check_response(const struct http_response *res, const char *key)
{
    char accept[WS_ACCEPT_LEN + 1];
    struct dun_slice v;
    if (res->status != 101) return DUN_E_DENIED;
    if (!http_has_token(&res->headers, "upgrade", "websocket")) return DUN_E_MALFORMED;
    if (!http_has_token(&res->headers, "connection", "upgrade")) return DUN_E_MALFORMED;
    if (http_find(&res->headers, "sec-websocket-extensions", &v)) return DUN_E_MALFORMED;
    ws_accept_key(dun_slice_str(key), accept);
    if (http_count(&res->headers, "sec-websocket-accept") != 1) return DUN_E_MALFORMED;
    if (!http_find(&res->headers, "sec-websocket-accept", &v)) return DUN_E_MALFORMED;
    return dun_slice_is(v, accept) ? DUN_OK : DUN_E_MALFORMED;
}
