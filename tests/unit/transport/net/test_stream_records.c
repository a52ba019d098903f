/* A stream_tls and what it becomes, with OpenSSL as the client, over a pair of sockets. */
#include "base/assert.h"
#include "base/buf.h"
#include "tests/lib/tls_sender.h"
#include "transport/net/stream.h"
#include "transport/tls/tls_records.h"
#include "transport/tls/tls_server.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>
#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <sodium.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READ_MAX = 64 << 10, TEXT_BYTES = 300000 };

static const char *const suites[] = {"TLS_AES_256_GCM_SHA384", "TLS_AES_128_GCM_SHA256",
                                     "TLS_CHACHA20_POLY1305_SHA256"};
static struct tls_server *server;
static uint8_t text[TEXT_BYTES];

/* The client writes to memory, so that a test decides when and how its bytes arrive. */
struct pair {
    struct stream stream;
    SSL *client;
    BIO *sent;
    int fd;
    struct dun_buf at_server, at_client;
};

static int load_certificate(void **state)
{
    (void)state;
    char path[] = "/tmp/dunlin-test-tls-XXXXXX", why[TLS_WHY_MAX];
    FILE *file = fdopen(mkstemp(path), "w");
    EVP_PKEY *key = EVP_EC_gen("P-256");
    X509 *cert = X509_new();
    X509_gmtime_adj(X509_getm_notBefore(cert), 0);
    X509_gmtime_adj(X509_getm_notAfter(cert), 3600);
    X509_set_pubkey(cert, key);
    X509_sign(cert, key, EVP_sha256());
    PEM_write_X509(file, cert);
    PEM_write_PrivateKey(file, key, NULL, NULL, 0, NULL, NULL);
    (void)fclose(file);
    X509_free(cert);
    EVP_PKEY_free(key);
    static const struct tls_profile profile = {.name = "client", .alpn = "\x08http/1.1"};
    server = tls_server_create(&profile, 1);
    tls_server_set_keys(server, (const uint8_t[][TLS_TICKET_KEY_BYTES]){{1}}, 1);
    dun_err e = tls_server_load(server, &(struct tls_pair){path, path, NULL}, 1,
                                &(struct tls_authorities){0}, false, why, sizeof why);
    unlink(path);
    randombytes_buf_deterministic(text, sizeof text, (uint8_t[randombytes_SEEDBYTES]){0});
    return e;
}

static int destroy_server(void **state)
{
    (void)state;
    tls_server_destroy(server);
    return 0;
}

/* The server reads what has arrived. Returns why it got no more. */
static dun_err server_reads(struct pair *p)
{
    static uint8_t bytes[READ_MAX];
    size_t len = 0;
    dun_err e;
    while ((e = p->stream.ops->read(&p->stream, bytes, sizeof bytes, &len)) == DUN_OK)
        dun_buf_add(&p->at_server, bytes, len);
    return e;
}

/* All that the client has written arrives, @step bytes at a time. */
static dun_err deliver(struct pair *p, int step)
{
    static uint8_t bytes[READ_MAX];
    dun_err e = DUN_E_MORE;
    for (int n; e == DUN_E_MORE && (n = BIO_read(p->sent, bytes, step)) > 0; e = server_reads(p))
        assert_int_equal(write(p->fd, bytes, (size_t)n), n);
    return e;
}

/* Returns OpenSSL's reason why it got no more. */
static int client_reads(struct pair *p)
{
    uint8_t bytes[4096];
    int n;
    ERR_clear_error();
    while ((n = SSL_read(p->client, bytes, sizeof bytes)) > 0)
        dun_buf_add(&p->at_client, bytes, (size_t)n);
    return SSL_get_error(p->client, n);
}

static void client_writes(struct pair *p, size_t from, size_t len)
{
    assert_int_equal(SSL_write(p->client, text + from, (int)len), len);
}

/* Returns how much the stream took. */
static size_t server_writes(struct pair *p, size_t from, size_t len)
{
    const struct iovec pieces[] = {{text + from, len / 3}, {text + from + len / 3, len - len / 3}};
    size_t taken = 0;
    assert_int_equal(p->stream.ops->writev(&p->stream, pieces, 2, &taken), DUN_OK);
    return taken;
}

static void expect_text(const struct dun_buf *got, size_t len)
{
    assert_true(dun_slice_eq(dun_buf_view(got), dun_slice(text, len)));
}

static struct pair create_pair(const char *suite)
{
    int fds[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
    SSL_CTX *ctx = SSL_CTX_new(TLS_client_method());
    assert_int_equal(SSL_CTX_set_ciphersuites(ctx, suite), 1);
    struct pair p = {
        .stream = {.ops = &stream_tls, .carrier = tls_server_listener(server, 0), .fd = fds[0]},
        .client = SSL_new(ctx),
        .sent = BIO_new(BIO_s_mem()),
        .fd = fds[1]};
    SSL_CTX_free(ctx);
    SSL_set_bio(p.client, BIO_new_socket(p.fd, BIO_NOCLOSE), p.sent);
    return p;
}

/* In TLS 1.3, the client's Finished has not arrived yet. */
static void client_connects(struct pair *p)
{
    for (int round = 0; SSL_connect(p->client) != 1; round++) {
        assert_true(round < 3);
        assert_int_equal(deliver(p, READ_MAX), DUN_E_MORE);
    }
}

static struct pair connected(const char *suite)
{
    struct pair p = create_pair(suite);
    client_connects(&p);
    assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
    assert_ptr_not_equal(p.stream.ops, &stream_tls);
    return p;
}

static void destroy_pair(struct pair *p)
{
    p->stream.ops->close(&p->stream);
    SSL_free(p->client);
    close(p->fd);
    dun_buf_deinit(&p->at_server);
    dun_buf_deinit(&p->at_client);
}

static void every_cipher_carries_every_size_both_ways(void **state)
{
    (void)state;
    static const size_t sizes[] = {1, 15, 16, 17, 2046, 2047, 2048, 16383, 16384, 16385, 70000};
    for (size_t i = 0; i < DUN_COUNT(suites); i++) {
        struct pair p = connected(suites[i]);
        size_t at = 0;
        SSL_set_block_padding(p.client, 64);
        for (size_t k = 0; k < DUN_COUNT(sizes) + 300; k++) { /* numbers of two bytes too */
            size_t len = k < DUN_COUNT(sizes) ? sizes[k] : k;
            client_writes(&p, at, len);
            assert_int_equal(deliver(&p, 7001), DUN_E_MORE);
            assert_int_equal(server_writes(&p, at, len), len);
            assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
            at += len;
        }
        expect_text(&p.at_server, at);
        expect_text(&p.at_client, at);
        assert_true(SSL_SESSION_has_ticket(SSL_get_session(p.client)));
        destroy_pair(&p);
    }
}

static bool hides_modes;

/* OpenSSL's client always names its modes of resumption, so this hides them from the peer. */
int SSL_client_hello_get0_ext(SSL *s, unsigned int type, const unsigned char **out, size_t *outlen)
{
    int (*real)(SSL *, unsigned int, const unsigned char **, size_t *);
    void *found = dlsym(RTLD_NEXT, "SSL_client_hello_get0_ext");
    memcpy(&real, &found, sizeof real);
    return hides_modes && type == TLSEXT_TYPE_psk_kex_modes ? 0 : real(s, type, out, outlen);
}

/* Without a ticket, the first data has another record number. TLS 1.2 resumes without modes. */
static void only_a_client_that_can_resume_gets_a_ticket(void **state)
{
    (void)state;
    static const struct {
        int version;
        bool hides_modes, gets_ticket;
    } cases[] = {{TLS1_3_VERSION, true, false},
                 {TLS1_3_VERSION, false, true},
                 {TLS1_2_VERSION, false, true}};
    for (size_t i = 0; i < DUN_COUNT(cases); i++) {
        struct pair p = create_pair(suites[1]);
        SSL_set_max_proto_version(p.client, cases[i].version);
        hides_modes = cases[i].hides_modes;
        client_connects(&p);
        hides_modes = false;
        assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
        if (cases[i].version == TLS1_3_VERSION) assert_ptr_not_equal(p.stream.ops, &stream_tls);
        assert_int_equal(server_writes(&p, 0, 100), 100);
        assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
        expect_text(&p.at_client, 100);
        assert_int_equal(SSL_SESSION_has_ticket(SSL_get_session(p.client)), cases[i].gets_ticket);
        destroy_pair(&p);
    }
}

static void input_may_be_cut_anywhere_around_the_handover(void **state)
{
    (void)state;
    for (int step = 1; step < 260; step++) {
        struct pair p = create_pair(suites[0]);
        client_connects(&p);
        for (size_t at = 0; at < 90; at += 30)
            client_writes(&p, at, 30);
        assert_int_equal(deliver(&p, step), DUN_E_MORE);
        assert_ptr_not_equal(p.stream.ops, &stream_tls);
        assert_int_equal(server_writes(&p, 0, 10), 10);
        assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
        expect_text(&p.at_server, 90);
        expect_text(&p.at_client, 10);
        destroy_pair(&p);
    }
}

/* The caller comes back with more than it had, and the client changes keys meanwhile. */
static void a_full_socket_loses_and_repeats_nothing(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(suites); i++) {
        struct pair p = connected(suites[i]);
        size_t at = 0, end = 20000, rounds = 0;
        int least = 1;
        assert_int_equal(setsockopt(p.stream.fd, SOL_SOCKET, SO_SNDBUF, &least, sizeof least), 0);
        for (; at < TEXT_BYTES; rounds++) {
            end = end + 1777 < TEXT_BYTES ? end + 1777 : TEXT_BYTES;
            at += server_writes(&p, at, end - at);
            assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
            if (rounds % 3 != 0) continue;
            SSL_key_update(p.client, rounds % 2 == 0 ? SSL_KEY_UPDATE_REQUESTED
                                                     : SSL_KEY_UPDATE_NOT_REQUESTED);
            client_writes(&p, rounds / 3, 1);
            assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
        }
        expect_text(&p.at_client, TEXT_BYTES);
        expect_text(&p.at_server, (rounds + 2) / 3);
        destroy_pair(&p);
    }
}

static void count_update(int sent, int version, int type, const void *bytes, size_t len, SSL *ssl,
                         void *count)
{
    (void)version;
    (void)ssl;
    if (!sent && type == SSL3_RT_HANDSHAKE && len > 0)
        *(int *)count += *(const uint8_t *)bytes == SSL3_MT_KEY_UPDATE;
}

static void requests_for_new_keys_get_one_update_before_the_next_data(void **state)
{
    (void)state;
    struct pair p = connected(suites[0]);
    int updates = 0;
    SSL_set_msg_callback(p.client, count_update);
    SSL_set_msg_callback_arg(p.client, &updates);
    for (size_t at = 0; at < 2; at++) {
        SSL_key_update(p.client, SSL_KEY_UPDATE_REQUESTED);
        client_writes(&p, at, 1);
    }
    assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
    assert_int_equal(server_writes(&p, 0, 5) + server_writes(&p, 5, 5), 10);
    assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
    expect_text(&p.at_client, 10);
    assert_int_equal(updates, 1);
    destroy_pair(&p);
}

static void a_client_that_says_goodbye_still_gets_its_answer(void **state)
{
    (void)state;
    struct pair p = connected(suites[0]);
    client_writes(&p, 0, 10);
    assert_int_equal(SSL_shutdown(p.client), 0);
    assert_int_equal(deliver(&p, READ_MAX), DUN_E_CLOSED);
    assert_int_equal(server_writes(&p, 0, 20), 20);
    p.stream.ops->shut(&p.stream);
    assert_int_equal(client_reads(&p), SSL_ERROR_ZERO_RETURN);
    expect_text(&p.at_server, 10);
    expect_text(&p.at_client, 20);
    destroy_pair(&p);
}

static void a_forged_record_gets_an_alert(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(suites); i++) {
        struct pair p = connected(suites[i]);
        char *bytes;
        client_writes(&p, 0, 10);
        client_writes(&p, 10, 10);
        long len = BIO_get_mem_data(p.sent, &bytes);
        bytes[len - 20] ^= 1;
        assert_int_equal(deliver(&p, READ_MAX), DUN_E_IO);
        expect_text(&p.at_server, 10);
        p.stream.ops->shut(&p.stream);
        assert_int_equal(client_reads(&p), SSL_ERROR_SSL);
        assert_int_equal(ERR_GET_REASON(ERR_peek_error()), SSL_R_SSLV3_ALERT_BAD_RECORD_MAC);
        destroy_pair(&p);
    }
}

static void other_connections_stay_with_openssl(void **state)
{
    (void)state;
    enum { OLD, LIMITED, UPDATED, KINDS };
    for (int kind = 0; kind < KINDS; kind++) {
        struct pair p = create_pair(suites[0]);
        if (kind == OLD) SSL_set_max_proto_version(p.client, TLS1_2_VERSION);
        if (kind == LIMITED)
            SSL_set_tlsext_max_fragment_length(p.client, TLSEXT_max_fragment_length_512);
        client_connects(&p);
        if (kind == UPDATED) SSL_key_update(p.client, SSL_KEY_UPDATE_REQUESTED);
        client_writes(&p, 0, 3000);
        assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
        p.stream.ops->rest(&p.stream);
        assert_ptr_equal(p.stream.ops, &stream_tls);
        assert_int_equal(server_writes(&p, 0, 3000), 3000);
        assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
        expect_text(&p.at_server, 3000);
        expect_text(&p.at_client, 3000);
        destroy_pair(&p);
    }
}

/* What OpenSSL at the client sees of the keys of both directions. */
struct key_use {
    uint64_t records[2], most[2], updates[2]; /* received, sent */
};

static void note_key_use(int sent, int version, int type, const void *bytes, size_t len, SSL *ssl,
                         void *arg)
{
    struct key_use *u = arg;
    (void)version;
    (void)ssl;
    if (type == SSL3_RT_INNER_CONTENT_TYPE && ++u->records[sent] > u->most[sent])
        u->most[sent] = u->records[sent];
    if (type != SSL3_RT_HANDSHAKE || len == 0 || *(const uint8_t *)bytes != SSL3_MT_KEY_UPDATE)
        return;
    u->updates[sent]++;
    u->records[sent] = 0;
}

/* In each round, the server writes @down records and the client @up. No key may reach @limit. */
static void exchange(struct pair *p, uint64_t rounds, size_t down, size_t up, uint64_t limit)
{
    struct key_use use = {0};
    SSL_set_msg_callback(p->client, note_key_use);
    SSL_set_msg_callback_arg(p->client, &use);
    for (uint64_t round = 0; round < rounds; round++) {
        p->at_client.len = p->at_server.len = 0;
        for (size_t at = 0; at < down; at++)
            assert_int_equal(server_writes(p, at, 1), 1);
        assert_int_equal(client_reads(p), SSL_ERROR_WANT_READ);
        for (size_t at = 0; at < up; at++)
            client_writes(p, at, 1);
        assert_int_equal(deliver(p, READ_MAX), DUN_E_MORE);
        expect_text(&p->at_client, down);
        expect_text(&p->at_server, up);
    }
    assert_in_range(use.most[0], 1, limit - 1);
    assert_in_range(use.most[1], up, limit - 1);
    assert_in_range(use.updates[0], 1, 3 * rounds * (down + up) / limit);
    SSL_set_msg_callback(p->client, NULL);
}

/* A limit on the size of records keeps a connection with OpenSSL. */
static struct pair connected_to(const char *suite, bool openssl)
{
    if (!openssl) return connected(suite);
    struct pair p = create_pair(suite);
    SSL_set_tlsext_max_fragment_length(p.client, TLSEXT_max_fragment_length_4096);
    client_connects(&p);
    assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
    assert_ptr_equal(p.stream.ops, &stream_tls);
    return p;
}

static void no_key_is_used_up_in_either_direction(void **state)
{
    (void)state;
    enum { DUE = 40 };
    tls_server_set_records_due(server, DUE);
    for (size_t i = 0; i < 4 * DUN_COUNT(suites); i++) {
        struct pair p = connected_to(suites[i / 4], (i & 1) != 0);
        exchange(&p, 100, (i & 2) != 0 ? 7 : 1, (i & 2) != 0 ? 1 : 7, 2 * (uint64_t)DUE);
        destroy_pair(&p);
    }
    tls_server_set_records_due(server, 0);
    if (getenv("DUN_SOAK") == NULL) return;
    struct pair p = connected(suites[0]);
    exchange(&p, TLS_KEY_RECORDS_DUE / 64 + 2, 64, 0, TLS_KEY_RECORDS_DUE + 2);
    destroy_pair(&p);
}

static void keys_are_updated_through_a_full_socket(void **state)
{
    (void)state;
    tls_server_set_records_due(server, 3);
    for (int openssl = 0; openssl < 2; openssl++) {
        struct pair p = connected_to(suites[0], openssl);
        int least = 1, updates = 0;
        SSL_set_msg_callback(p.client, count_update);
        SSL_set_msg_callback_arg(p.client, &updates);
        assert_int_equal(setsockopt(p.stream.fd, SOL_SOCKET, SO_SNDBUF, &least, sizeof least), 0);
        for (size_t at = 0; at < TEXT_BYTES;) {
            at += server_writes(&p, at, TEXT_BYTES - at);
            assert_int_equal(server_reads(&p), DUN_E_MORE);
            assert_int_equal(client_reads(&p), SSL_ERROR_WANT_READ);
        }
        expect_text(&p.at_client, TEXT_BYTES);
        assert_true(updates >= TEXT_BYTES / TLS_TEXT_MAX / 4);
        destroy_pair(&p);
    }
    tls_server_set_records_due(server, 0);
}

/* The kernel's socket takes plain bytes, so any socket can stand in for it. */
static void the_kernel_never_uses_its_key_up(void **state)
{
    (void)state;
    struct pair p = create_pair(suites[0]);
    size_t taken;
    p.stream.ops = &stream_ktls;
    p.stream.records = TLS_KEY_RECORDS_MAX - 5;
    assert_int_equal(server_writes(&p, 0, TLS_TEXT_MAX + 1), TLS_TEXT_MAX + 1);
    assert_int_equal(server_writes(&p, 0, 1), 1);
    assert_int_equal(p.stream.ops->writev(&p.stream, &(struct iovec){text, 1}, 1, &taken),
                     DUN_E_IO);
    destroy_pair(&p);
}

static struct tls_keys client_keys;

static void note_client_secret(const SSL *ssl, const char *line)
{
    (void)ssl;
    if (strncmp(line, "CLIENT_TRAFFIC_SECRET_0 ", 24) == 0)
        OPENSSL_hexstr2buf_ex(client_keys.out.secret, TLS_SECRET_MAX, NULL, strrchr(line, ' ') + 1,
                              '\0');
}

/* HKDF-Expand-Label with SHA-256, for at most one block. */
static void expand_label(const char *label, uint8_t *out, uint8_t len)
{
    uint8_t info[32] = {0, len}, block[32];
    info[2] = (uint8_t)snprintf((char *)info + 3, sizeof info - 4, "tls13 %s", label);
    info[info[2] + 4] = 1;
    crypto_auth_hmacsha256(block, info, info[2] + 5U, client_keys.out.secret);
    memcpy(out, block, len);
}

static void client_seals(struct pair *p, const char *content, size_t len, uint8_t type)
{
    struct dun_buf inner = {0}, wire = {0};
    dun_buf_add(&inner, content, len);
    dun_buf_byte(&inner, type);
    tls_test_send(&client_keys.out, dun_buf_view(&inner), &wire);
    assert_int_equal(BIO_write(p->sent, wire.data, (int)wire.len), wire.len);
    assert_int_equal(deliver(p, READ_MAX), DUN_E_MORE);
    dun_buf_deinit(&inner);
    dun_buf_deinit(&wire);
}

static void a_part_of_a_message_behind_finished_stays_with_openssl(void **state)
{
    (void)state;
    static const char update[] = "\x18\0\0\1\0";
    for (size_t cut = 1; cut < TLS_UPDATE_BYTES; cut++) {
        struct pair p = create_pair("TLS_CHACHA20_POLY1305_SHA256");
        SSL_CTX_set_keylog_callback(SSL_get_SSL_CTX(p.client), note_client_secret);
        client_keys = (struct tls_keys){.cipher = TLS_CHACHA20_POLY1305};
        client_connects(&p);
        expand_label("key", client_keys.out.key, TLS_KEY_MAX);
        expand_label("iv", client_keys.out.iv, TLS_IV_BYTES);
        client_seals(&p, update, cut, SSL3_RT_HANDSHAKE);
        p.stream.ops->rest(&p.stream);
        client_seals(&p, update + cut, TLS_UPDATE_BYTES - cut, SSL3_RT_HANDSHAKE);
        assert_true(tls_keys_update(client_keys.cipher, &client_keys.out));
        client_seals(&p, (const char *)text, 10, SSL3_RT_APPLICATION_DATA);
        expect_text(&p.at_server, 10);
        assert_ptr_equal(p.stream.ops, &stream_tls);
        destroy_pair(&p);
    }
}

static void under_fips_all_connections_stay_with_openssl(void **state)
{
    (void)state;
    assert_int_equal(EVP_default_properties_enable_fips(NULL, 1), 1);
    const char *why = tls_server_try_hand_over(server);
    assert_int_equal(EVP_default_properties_enable_fips(NULL, 0), 1);
    assert_non_null(strstr(why, "FIPS"));
    struct pair p = create_pair(suites[0]);
    client_connects(&p);
    client_writes(&p, 0, 10);
    assert_int_equal(deliver(&p, READ_MAX), DUN_E_MORE);
    expect_text(&p.at_server, 10);
    p.stream.ops->rest(&p.stream);
    assert_ptr_equal(p.stream.ops, &stream_tls);
    destroy_pair(&p);
    assert_null(tls_server_try_hand_over(server));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_cipher_carries_every_size_both_ways),
        cmocka_unit_test(only_a_client_that_can_resume_gets_a_ticket),
        cmocka_unit_test(input_may_be_cut_anywhere_around_the_handover),
        cmocka_unit_test(a_full_socket_loses_and_repeats_nothing),
        cmocka_unit_test(requests_for_new_keys_get_one_update_before_the_next_data),
        cmocka_unit_test(a_client_that_says_goodbye_still_gets_its_answer),
        cmocka_unit_test(a_forged_record_gets_an_alert),
        cmocka_unit_test(other_connections_stay_with_openssl),
        cmocka_unit_test(no_key_is_used_up_in_either_direction),
        cmocka_unit_test(keys_are_updated_through_a_full_socket),
        cmocka_unit_test(the_kernel_never_uses_its_key_up),
        cmocka_unit_test(a_part_of_a_message_behind_finished_stays_with_openssl),
        cmocka_unit_test(under_fips_all_connections_stay_with_openssl),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, load_certificate, destroy_server);
}
