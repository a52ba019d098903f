/* transport/protocol/identity.c: see the header. */
#include "transport/protocol/identity.h"

#include <sodium.h>

void identity_init(struct identity *who)
{
    *who = (struct identity){0};
    randombytes_buf(who->id, sizeof who->id);
    who->id[6] = (uint8_t)((who->id[6] & 0x0f) | 0x40); /* RFC 9562: version 4 */
    who->id[8] = (uint8_t)((who->id[8] & 0x3f) | 0x80);
}

void identity_deinit(struct identity *who)
{
    dun_blob_unref(who->user);
    dun_blob_unref(who->info);
}

void identity_grant(struct identity *who, const struct login_grant *grant)
{
    dun_blob_set(&who->user, grant->claims.sub);
    dun_blob_set(&who->info, grant->claims.info);
    who->expires_s = grant->expires_s;
}

dun_err identity_refresh(const struct hub *h, struct identity *who, struct dun_slice terms)
{
    struct dun_buf scratch = {0};
    struct jwt_claims claims;
    dun_err e = jwt_read_claims(terms, &scratch, &claims);
    if (e == DUN_OK) e = access_connection(h, ACCESS_API_REFRESH, &claims, &who->expires_s);
    if (e == DUN_OK && claims.info.len > 0) dun_blob_set(&who->info, claims.info);
    dun_buf_deinit(&scratch);
    return e;
}

static void write_uuid(const uint8_t id[IDENTITY_UUID_BYTES], char out[HUB_CLIENT_ID_MAX])
{
    static const char digits[] = "0123456789abcdef";
    size_t n = 0;
    for (size_t i = 0; i < IDENTITY_UUID_BYTES; i++) {
        if (i == 4 || i == 6 || i == 8 || i == 10) out[n++] = '-';
        out[n++] = digits[id[i] >> 4];
        out[n++] = digits[id[i] & 15];
    }
    out[n] = '\0';
}

void identity_tell(const struct identity *who, char id[HUB_CLIENT_ID_MAX], struct hub_client *out)
{
    write_uuid(who->id, id);
    *out = (struct hub_client){.user = dun_blob_text(who->user),
                               .id = dun_slice_str(id),
                               .conn_info = dun_blob_text(who->info)};
}
