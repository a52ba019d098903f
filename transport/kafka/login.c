/* transport/kafka/login.c: see the header. */
#include "transport/kafka/login.h"

#include "base/alloc.h"
#include "base/clock.h"
#include "base/text_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

enum {
    TOKEN_MAX = 64 * 1024,
    /* Tokens may be opaque, so their real expiry is unknown. librdkafka asks for the next one after
     * four fifths of this time, and keeps its connections. */
    TOKEN_LIFE_MS = 5000,
    WHY_MAX = 400
};

/* Returns the token within @text, without the white space around it; or NULL, with @why. */
static const char *read_token(const char *path, struct dun_buf *text, char *why, size_t why_size)
{
    if (path == NULL) {
        snprintf(why, why_size,
                 "kafka.librdkafka: OAUTHBEARER has no source of tokens; write "
                 "kafka.oauth_token_file: PATH, or sasl.oauthbearer.method: oidc");
        return NULL;
    }
    int error = dun_text_file_read(open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK), TOKEN_MAX, text);
    while (error == 0 && text->len > 0 && isspace(text->data[text->len - 1]))
        text->data[--text->len] = '\0';
    const char *token = (const char *)text->data;
    if (error == 0 && text->len > 0) return token + strspn(token, " \t\r\n");
    snprintf(why, why_size, "kafka.oauth_token_file: %.200s: %s; write a token there", path,
             error == 0 ? "empty" : dun_text_file_error(error));
    return NULL;
}

/* The user's sasl.oauthbearer.extensions, as "a=1,b=2". */
struct extensions {
    char *text;
    const char **words; /* names and values in turns; they point into the text */
    size_t count;
};

static struct extensions split_extensions(const struct kafka_options *o)
{
    const char *setting = conf_setting(o, CONF_EXTENSIONS);
    struct extensions x = {.text = dun_strdup(setting != NULL ? setting : "")};
    char *rest = NULL;
    x.words = dun_calloc(strlen(x.text) + 1, sizeof *x.words);
    for (char *name = strtok_r(x.text, ", ", &rest); name != NULL;
         name = strtok_r(NULL, ", ", &rest)) {
        char *value = name + strcspn(name, "=");
        if (*value == '=') *value++ = '\0';
        x.words[x.count++] = name;
        x.words[x.count++] = value;
    }
    return x;
}

static void free_extensions(struct extensions *x)
{
    dun_free(x->text);
    dun_free(x->words);
}

/* Source: RFC 7628, section 3.1. librdkafka refuses others only when it gets a token. */
static bool is_extension(const char *name, const char *value)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    if (*value == '\0') return false; /* the RFC allows that, but Kafka does not */
    while (*value >= ' ' && *value <= '~')
        value++;
    return *value == '\0' && name[0] != '\0' && name[strspn(name, letters)] == '\0' &&
           strcmp(name, "auth") != 0;
}

static bool check_extensions(const struct kafka_options *o, char *why, size_t why_size)
{
    struct extensions x = split_extensions(o);
    size_t i = 0;
    while (i < x.count && is_extension(x.words[i], x.words[i + 1]))
        i += 2;
    if (i < x.count)
        snprintf(
            why, why_size,
            "kafka.librdkafka." CONF_EXTENSIONS ": entry %zu cannot be sent; write "
            "NAME=VALUE,... in ASCII, with names of letters, none called auth, and no empty value",
            i / 2 + 1);
    free_extensions(&x);
    return i == x.count;
}

bool kafka_login_check(const struct kafka_options *o, char *why, size_t why_size)
{
    if (conf_uses_sasl(o, "AWS_MSK_IAM")) {
        snprintf(why, why_size,
                 "kafka.librdkafka: only Java clients have AWS_MSK_IAM; write sasl.mechanisms: "
                 "OAUTHBEARER, with a signed token in kafka.oauth_token_file, or SCRAM-SHA-512");
        return false;
    }
    if (!conf_needs_token(o)) {
        if (o->token_file == NULL) return true;
        snprintf(why, why_size,
                 "kafka.oauth_token_file: it is not used; under kafka.librdkafka write "
                 "security.protocol: sasl_ssl, sasl.mechanisms: OAUTHBEARER, and no other source "
                 "of tokens");
        return false;
    }
    struct dun_buf text = {};
    bool ok = read_token(o->token_file, &text, why, why_size) != NULL &&
              check_extensions(o, why, why_size);
    dun_text_file_wipe(&text);
    return ok;
}

static bool set_token(rd_kafka_t *rk, const struct kafka_options *o, const char *token, char *why,
                      size_t why_size)
{
    struct extensions x = split_extensions(o);
    int64_t until_ms = (int64_t)dun_clock_wall_ms() + TOKEN_LIFE_MS;
    rd_kafka_resp_err_t e = rd_kafka_oauthbearer_set_token(rk, token, until_ms, "dunlin", x.words,
                                                           x.count, why, why_size);
    free_extensions(&x);
    return e == RD_KAFKA_RESP_ERR_NO_ERROR;
}

void kafka_login_refresh(rd_kafka_t *rk, const struct kafka_options *o)
{
    char why[WHY_MAX];
    struct dun_buf text = {};
    const char *token = read_token(o->token_file, &text, why, sizeof why);
    if (token == NULL || !set_token(rk, o, token, why, sizeof why))
        rd_kafka_oauthbearer_set_token_failure(rk, why);
    dun_text_file_wipe(&text);
}
