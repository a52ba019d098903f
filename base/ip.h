/* base/ip.h: numeric IP addresses in one form, 16 bytes.
 * Why: an IPv4 client is the same client whether its address came from an IPv4 socket, from an IPv6
 * one, or as text. So IPv4 is kept as ::ffff:a.b.c.d, and printed as a.b.c.d. */
#ifndef DUN_BASE_IP_H
#define DUN_BASE_IP_H

#include "base/err.h"
#include "base/slice.h"

enum { DUN_IP_TEXT_MAX = 45 /* without the NUL */ };

struct dun_ip {
    uint8_t at[16]; /* network order; all zeros: unknown */
};

struct dun_ip dun_ip_v4(const uint8_t at[4]);
/* @v6: which of the two notations @text is in. Errors: DUN_E_MALFORMED. */
dun_err dun_ip_parse(struct dun_slice text, bool v6, struct dun_ip *out) DUN_MUST_USE;
bool dun_ip_is_v4(const struct dun_ip *ip);
/* Returns @out. */
const char *dun_ip_print(const struct dun_ip *ip, char out[DUN_IP_TEXT_MAX + 1]);
bool dun_ip_is_loopback(const struct dun_ip *ip);

#endif
