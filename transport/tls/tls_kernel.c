/* transport/tls/tls_kernel.c: see the header. */
#include "transport/tls/tls_kernel.h"

#include <endian.h>
#include <errno.h>
#include <linux/tls.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { NUMBER_BYTES = 8 };

static const struct {
    uint16_t type;
    uint8_t salt_len; /* the kernel calls the first bytes of the nonce its salt */
} ciphers[TLS_CIPHERS] = {[TLS_AES_128_GCM] = {TLS_CIPHER_AES_GCM_128, 4},
                          [TLS_AES_256_GCM] = {TLS_CIPHER_AES_GCM_256, 4},
                          [TLS_CHACHA20_POLY1305] = {TLS_CIPHER_CHACHA20_POLY1305, 0}};

/* The kernel has a struct for each cipher. They differ only in the lengths of their members. */
static bool give(int fd, enum tls_cipher cipher, int option, const struct tls_direction *d)
{
    const struct tls_crypto_info head = {.version = TLS_1_3_VERSION,
                                         .cipher_type = ciphers[cipher].type};
    const uint64_t number = htobe64(d->records);
    const size_t salt_len = ciphers[cipher].salt_len;
    uint8_t info[sizeof head + TLS_IV_BYTES + TLS_KEY_MAX + NUMBER_BYTES];
    uint8_t *end = mempcpy(info, &head, sizeof head);
    end = mempcpy(end, d->iv + salt_len, TLS_IV_BYTES - salt_len);
    end = mempcpy(end, d->key, tls_key_bytes(cipher));
    end = mempcpy(end, d->iv, salt_len);
    end = mempcpy(end, &number, NUMBER_BYTES);
    bool ok = setsockopt(fd, SOL_TLS, option, info, (socklen_t)(end - info)) == 0;
    OPENSSL_cleanse(info, sizeof info);
    return ok;
}

/* Until it has keys, the module passes all bytes as they are. */
static bool attach_module(int fd)
{
    return setsockopt(fd, SOL_TCP, TCP_ULP, "tls", sizeof "tls") == 0;
}

dun_err tls_kernel_hand_over(int fd, const struct tls_keys *keys)
{
    if (!attach_module(fd) || !give(fd, keys->cipher, TLS_RX, &keys->in)) return DUN_E_DENIED;
    return give(fd, keys->cipher, TLS_TX, &keys->out) ? DUN_OK : DUN_E_IO;
}

bool tls_kernel_available(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return false;
    bool available = !attach_module(fd) && errno == ENOTCONN; /* without the module: ENOENT */
    close(fd);
    return available;
}
