/* cmd/dunlind/config/config_check.c: see the header. */
#include "cmd/dunlind/config/config_check.h"

#include "cmd/dunlind/config/config_api.h"
#include "cmd/dunlind/config/config_backend.h"
#include "cmd/dunlind/config/config_listen.h"
#include "cmd/dunlind/config/config_tls.h"
#include "cmd/dunlind/config/config_token.h"

void config_check(struct config *c)
{
    config_finish(c);
    listen_check(c);
    tls_check(c);
    token_check(c);
    config_api_check(c);
    config_backend_check(c);
    config_backend_check_authority(c, "token.jwks_ca_file", c->jwks_ca_file);
}
