/* base/ip.c: see the header. */
#include "base/ip.h"

#include "base/assert.h"

#include <arpa/inet.h>

static const uint8_t v4_prefix[12] = {[10] = 0xff, [11] = 0xff};

struct dun_ip dun_ip_v4(const uint8_t at[4])
{
    struct dun_ip ip;
    memcpy(ip.at, v4_prefix, sizeof v4_prefix);
    memcpy(ip.at + sizeof v4_prefix, at, 4);
    return ip;
}

dun_err dun_ip_parse(struct dun_slice text, bool v6, struct dun_ip *out)
{
    char copy[DUN_IP_TEXT_MAX + 1];
    uint8_t at[16];
    if (text.len > DUN_IP_TEXT_MAX || memchr(text.data, '\0', text.len) != NULL)
        return DUN_E_MALFORMED;
    memcpy(copy, text.data, text.len);
    copy[text.len] = '\0';
    if (inet_pton(v6 ? AF_INET6 : AF_INET, copy, at) != 1) return DUN_E_MALFORMED;
    if (v6) {
        memcpy(out->at, at, sizeof out->at);
    } else {
        *out = dun_ip_v4(at);
    }
    return DUN_OK;
}

bool dun_ip_is_v4(const struct dun_ip *ip)
{
    return memcmp(ip->at, v4_prefix, sizeof v4_prefix) == 0;
}

const char *dun_ip_print(const struct dun_ip *ip, char out[DUN_IP_TEXT_MAX + 1])
{
    _Static_assert(DUN_IP_TEXT_MAX + 1 == INET6_ADDRSTRLEN, "");
    const char *text = dun_ip_is_v4(ip) ? inet_ntop(AF_INET, ip->at + 12, out, DUN_IP_TEXT_MAX + 1)
                                        : inet_ntop(AF_INET6, ip->at, out, DUN_IP_TEXT_MAX + 1);
    DUN_ASSERT(text != NULL);
    return out;
}

bool dun_ip_is_loopback(const struct dun_ip *ip)
{
    static const struct dun_ip v6 = {.at = {[15] = 1}};
    return dun_ip_is_v4(ip) ? ip->at[12] == 127 : memcmp(ip, &v6, sizeof v6) == 0;
}
