/* cmd/dunlind/config/config_tls.c: see the header. */
#include "cmd/dunlind/config/config_tls.h"

#include "base/assert.h"
#include "base/clock.h"

enum { SOON_DAYS = 14, WARNINGS_MAX = 3 /* for one file, which may be a bundle of hundreds */ };

_Static_assert((int)TLS_PAIRS_MAX <= (int)CONFIG_LIST_MAX, "each has a place in the lists");

/* On the client port only the API needs a certificate, so a wrong one does not end the handshake. */
const struct tls_profile tls_profiles[TLS_PROFILES] = {
    [TLS_CLIENT] = {"client", "\x08http/1.1\x08http/1.0", "api.client_ca", .is_strict = false},
    [TLS_MQTT] = {"mqtt", "\x04mqtt", "mqtt.client_ca", "mqtt.crl_file", .is_strict = true}};

static uint32_t key_count(const struct config *c)
{
    return c->tls_key_pem != NULL ? 1 : c->tls_keys.count;
}

dun_err tls_load(const struct config *c, struct tls_server *t, bool waits, char *why,
                 size_t why_size)
{
    struct tls_pair pairs[TLS_PAIRS_MAX];
    DUN_ASSERT(c->tls_certs.count == key_count(c));
    for (uint32_t i = 0; i < c->tls_certs.count; i++)
        pairs[i] = (struct tls_pair){
            c->tls_certs.at[i], c->tls_key_pem != NULL ? "client.tls.key_pem" : c->tls_keys.at[i],
            c->tls_key_pem};
    const struct tls_authorities trusted[TLS_PROFILES] = {
        [TLS_CLIENT] = {c->api_client_ca, NULL},
        [TLS_MQTT] = {c->mqtt.client_ca, c->mqtt.crl_file}};
    return tls_server_load(t, pairs, c->tls_certs.count, trusted, waits, why, why_size);
}

static struct tls_moment now(void)
{
    return (struct tls_moment){(int64_t)dun_clock_wall_s(), SOON_DAYS * 86400};
}

/* Returns whether it has warned. */
static bool warn_dates(struct config *c, const char *key, const struct tls_judgement *j,
                       const char *remedy)
{
    if (j->validity == TLS_VALID) return false;
    config_warn(c, config_source_of(c, key), "%s: %s; %s", key, j->text,
                j->validity == TLS_NOT_YET_VALID ? "check this host's clock" : remedy);
    return true;
}

/* Each of these authorities may have callers of its own. */
static void check_client_ca(struct config *c, const char *key, const char *path)
{
    struct tls_chain *all = tls_chain_of_authorities(path);
    struct tls_judgement j;
    uint32_t warnings = 0;
    for (uint32_t i = 0; warnings < WARNINGS_MAX && tls_chain_judge_authority(all, i, now(), &j);
         i++)
        warnings += warn_dates(c, key, &j, "renew it, or remove it if nobody needs it");
    tls_chain_destroy(all);
}

void tls_check_authorities(struct config *c, const char *key, const char *path)
{
    struct tls_chain *all = tls_chain_of_authorities(path);
    struct tls_judgement j = tls_chain_judge(all, now());
    warn_dates(c, key, &j, "renew it");
    tls_chain_destroy(all);
}

static void check_dates(struct config *c, struct tls_server *t)
{
    for (uint32_t i = 0; i < c->tls_certs.count; i++) {
        struct tls_judgement j = tls_server_judge(t, i, now());
        warn_dates(c, "client.tls.cert", &j, "renew it");
    }
    struct tls_stats stats;
    tls_server_stats(t, &stats);
    if (stats.outdated_key != NULL)
        config_warn(c, config_source_of(c, stats.outdated_key),
                    "%s: %s; it still applies, but make a new one with `openssl ca -gencrl`",
                    stats.outdated_key, stats.outdated);
}

void tls_check(struct config *c)
{
    char why[CONFIG_WHY_MAX];
    const struct config_source *cert = config_source_of(c, "client.tls.cert");
    const struct config_source *key =
        config_source_of(c, c->tls_key_pem != NULL ? "client.tls.key_pem" : "client.tls.key");
    if (c->mqtt.crl_file != NULL && c->mqtt.client_ca == NULL &&
        !config_source_of(c, "mqtt.client_ca")->refused)
        config_fault(
            c, config_source_of(c, "mqtt.crl_file"),
            "mqtt.crl_file: no client is asked for a certificate; set mqtt.client_ca to the "
            "authorities that have signed the lists");
    if (cert->refused || key->refused) return;
    if (c->tls_certs.count != key_count(c)) {
        config_fault(c, c->tls_certs.count > key_count(c) ? cert : key,
                     "client.tls: %u certificates and %u keys; name a key file for each "
                     "certificate, in the same order",
                     c->tls_certs.count, key_count(c));
        return;
    }
    if (c->tls_certs.count == 0 && c->api_client_ca != NULL)
        config_fault(c, config_source_of(c, "api.client_ca"),
                     "api.client_ca: clients can show a certificate only with TLS; set client.tls");
    if (c->tls_certs.count == 0) return;
    struct tls_server *t = tls_server_create(tls_profiles, TLS_PROFILES);
    if (tls_load(c, t, false, why, sizeof why) == DUN_OK)
        check_dates(c, t);
    else if (strstr(why, " of mqtt.client_ca ") != NULL)
        config_fault(c, config_source_of(c, "mqtt.client_ca"), "%s", why);
    else if (strstr(why, " of mqtt.crl_file ") != NULL)
        config_fault(c, config_source_of(c, "mqtt.crl_file"), "%s", why);
    else
        config_fault(c, cert, "client.tls: %s", why);
    tls_server_destroy(t);
    if (c->api_client_ca != NULL) check_client_ca(c, "api.client_ca", c->api_client_ca);
    if (c->mqtt.client_ca != NULL) check_client_ca(c, "mqtt.client_ca", c->mqtt.client_ca);
}
