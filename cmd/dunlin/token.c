/* cmd/dunlin/token.c: connection and subscription tokens for tests and scripts.
 * In production the application's backend makes them. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/clock.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/jwt.h"
#include "transport/codec/utf8.h"

#include <stdio.h>

int dunlin_token(int argc, char **argv)
{
    const char *secret = NULL, *user = "", *channel = NULL;
    uint64_t exp_s = 3600;
    bool json = false;
    const struct args_opt opts[] = {
        {"secret", OPT_SECRET, "TEXT", "the server's token.hmac_secret; required", &secret, 0, 0},
        {"user", OPT_TEXT, "ID", "user id; empty = anonymous", &user, 0, 0},
        {"channel", OPT_TEXT, "NAME", "make a subscription token for this channel", &channel, 0, 0},
        {"exp", OPT_WHOLE_SECONDS, "TIME", "valid that long (1h); 0 = for ever", &exp_s, 0,
         100ull * 366 * 86400},
        {"json", OPT_FLAG, NULL, "print JSON", &json, 0, 0},
    };
    const struct args args = {
        .usage = "token [OPTION]...",
        .summary = "Makes a JWT signed with HS256.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
    };
    struct args_parsed p;
    int status;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (secret == NULL || secret[0] == '\0')
        return args_fail(EXIT_USAGE, "token: no secret; give the server's token.hmac_secret by "
                                     "--secret-file FILE or DUNLIN_TOKEN_HMAC_SECRET");
    if (!utf8_valid(dun_slice_str(user)) ||
        (channel != NULL && !utf8_valid(dun_slice_str(channel))))
        return args_fail(EXIT_USAGE, "token: --user and --channel must be UTF-8");
    struct dun_buf claims = {0}, token = {0};
    struct json_obj o = json_obj_begin(&claims);
    json_obj_str(&o, "sub", user);
    if (channel != NULL) json_obj_str(&o, "channel", channel);
    if (exp_s > 0) json_obj_u64(&o, "exp", dun_clock_wall_s() + exp_s);
    json_obj_end(&o);
    const struct jwt_key key = {.alg = JWT_HS256, .secret = dun_slice_str(secret)};
    jwt_sign(&token, &key, dun_buf_view(&claims));
    printf(json ? "{\"token\":\"%.*s\"}\n" : "%.*s\n", (int)token.len, (const char *)token.data);
    dun_buf_deinit(&claims);
    dun_buf_deinit(&token);
    return EXIT_FINE;
}
