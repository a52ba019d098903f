/* transport/kafka/login.c: see the header. */
#include "transport/kafka/login.h"

#include "base/alloc.h"
#include "base/clock.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <sodium.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

enum {
    TOKEN_MAX = 64 * 1024,
    /* Tokens may be opaque, so their real expiry is unknown. librdkafka asks for the next one after
     * four fifths of this time, and keeps its connections. */
    TOKEN_LIFE_MS = 5000,
    EXTENSIONS_MAX = 16,
    WHY_MAX = 400
};

static bool setting_begins(const struct kafka_options *o, const char *name, const char *prefix)
{
    const char *value = conf_setting(o, name);
    return value != NULL && strncasecmp(value, prefix, strlen(prefix)) == 0;
}

bool login_uses(const struct kafka_options *o, const char *prefix)
{
    return setting_begins(o, "security.protocol", "sasl") &&
           (setting_begins(o, "sasl.mechanisms", prefix) ||
            setting_begins(o, "sasl.mechanism", prefix));
}

bool login_needs_token(const struct kafka_options *o)
{
    static const char unsecured[] = "enable.sasl.oauthbearer.unsecure.jwt";
    return login_uses(o, "OAUTHBEARER") && !setting_begins(o, "sasl.oauthbearer.method", "oidc") &&
           !setting_begins(o, unsecured, "t") && !setting_begins(o, unsecured, "1");
}

/* Reads the token into @token, without the white space at its end. */
static bool read_token(const char *path, char token[TOKEN_MAX + 1], char *why, size_t why_size)
{
    if (path == NULL) {
        snprintf(why, why_size,
                 "kafka.librdkafka: OAUTHBEARER has no source of tokens; write "
                 "kafka.oauth_token_file: PATH, or sasl.oauthbearer.method: oidc");
        return false;
    }
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t len = fd < 0 ? -1 : read(fd, token, TOKEN_MAX + 1);
    const char *fault = len < 0 ? strerror(errno) : len > TOKEN_MAX ? "over 64 KiB" : NULL;
    if (fd >= 0) close(fd);
    while (fault == NULL && len > 0 && isspace((unsigned char)token[len - 1]))
        len--;
    if (fault == NULL && len == 0) fault = "empty";
    if (fault != NULL) {
        snprintf(why, why_size, "kafka.oauth_token_file: %.200s: %s; write a token there", path,
                 fault);
        return false;
    }
    token[len] = '\0';
    return true;
}

static void free_token(char *token)
{
    sodium_memzero(token, TOKEN_MAX + 1);
    dun_free(token);
}

bool login_check(const struct kafka_options *o, char *why, size_t why_size)
{
    if (login_uses(o, "AWS_MSK_IAM")) {
        snprintf(why, why_size,
                 "kafka.librdkafka: only Java clients have AWS_MSK_IAM; write sasl.mechanisms: "
                 "OAUTHBEARER, with a signed token in kafka.oauth_token_file, or SCRAM-SHA-512");
        return false;
    }
    if (!login_needs_token(o)) {
        if (o->token_file == NULL) return true;
        snprintf(why, why_size,
                 "kafka.oauth_token_file: it is not used; under kafka.librdkafka write "
                 "security.protocol: sasl_ssl, sasl.mechanisms: OAUTHBEARER, and no other source "
                 "of tokens");
        return false;
    }
    char *token = dun_malloc(TOKEN_MAX + 1);
    bool ok = read_token(o->token_file, token, why, why_size);
    free_token(token);
    return ok;
}

/* Splits "a=1,b=2" in place into names and values, in turns. Returns the number of both. */
static size_t split_extensions(char *text, const char *out[2 * EXTENSIONS_MAX])
{
    size_t count = 0;
    char *rest = NULL;
    for (char *name = strtok_r(text, ", ", &rest); name != NULL && count / 2 < EXTENSIONS_MAX;
         name = strtok_r(NULL, ", ", &rest)) {
        char *value = name + strcspn(name, "=");
        if (*value == '=') *value++ = '\0';
        out[count++] = name;
        out[count++] = value;
    }
    return count;
}

static bool set_token(rd_kafka_t *rk, const struct kafka_options *o, const char *token, char *why,
                      size_t why_size)
{
    const char *setting = conf_setting(o, "sasl.oauthbearer.extensions");
    const char *extensions[2 * EXTENSIONS_MAX];
    char *text = dun_strdup(setting != NULL ? setting : "");
    size_t count = split_extensions(text, extensions);
    int64_t until_ms = (int64_t)dun_clock_wall_ms() + TOKEN_LIFE_MS;
    rd_kafka_resp_err_t e = rd_kafka_oauthbearer_set_token(rk, token, until_ms, "dunlin",
                                                           extensions, count, why, why_size);
    dun_free(text);
    return e == RD_KAFKA_RESP_ERR_NO_ERROR;
}

void login_refresh(rd_kafka_t *rk, const struct kafka_options *o)
{
    char why[WHY_MAX];
    char *token = dun_malloc(TOKEN_MAX + 1);
    if (!read_token(o->token_file, token, why, sizeof why) ||
        !set_token(rk, o, token, why, sizeof why))
        rd_kafka_oauthbearer_set_token_failure(rk, why);
    free_token(token);
}
