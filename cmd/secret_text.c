/* cmd/secret_text.c: see the header. */
#include "cmd/secret_text.h"

#include "base/assert.h"
#include "base/text.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define BOM "\xef\xbb\xbf"

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static bool is_line_end(char c)
{
    return c == '\n' || c == '\r';
}

static bool starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static bool ends_with(const char *text, const char *end)
{
    size_t len = strlen(text);
    return len >= strlen(end) && strcmp(text + len - strlen(end), end) == 0;
}

char *secret_text_trim(char *text)
{
    for (size_t n = strlen(text); n > 0 && is_line_end(text[n - 1]); n--)
        text[n - 1] = '\0';
    return starts_with(text, BOM) ? text + strlen(BOM) : text;
}

char *secret_text_trim_blank_lines(char *text)
{
    for (size_t n = strlen(text); n > 0 && (is_blank(text[n - 1]) || is_line_end(text[n - 1])); n--)
        if (is_line_end(text[n - 1])) text[n - 1] = '\0';
    for (char *p = text; is_blank(*p) || is_line_end(*p); p++)
        if (is_line_end(*p)) text = p + 1;
    return text;
}

/* Web pages, chats and word processors put these into what is copied from them. */
static bool has_invisible_character(const char *secret)
{
    static const char *const characters[] = {"\u00a0", "\u00ad", "\u200b", "\u200e", "\u200f",
                                             "\u2028", "\u202f", "\u2060", BOM};
    for (size_t i = 0; i < DUN_COUNT(characters); i++)
        if (strstr(secret, characters[i]) != NULL) return true;
    for (const char *p = secret; *p != '\0'; p++)
        if (((unsigned char)*p < ' ' && !is_blank(*p) && !is_line_end(*p)) || *p == '\x7f')
            return true;
    return false;
}

static bool is_quoted(const char *secret)
{
    static const char *const quotes[][2] = {
        {"\"", "\""}, {"'", "'"}, {"`", "`"}, {"\u201c", "\u201d"}, {"\u2018", "\u2019"}};
    for (size_t i = 0; i < DUN_COUNT(quotes); i++)
        if (starts_with(secret, quotes[i][0]) &&
            ends_with(secret + strlen(quotes[i][0]), quotes[i][1]))
            return true;
    return false;
}

const char *secret_text_doubt(const char *secret)
{
    size_t len = strlen(secret);
    while (len > 0 && is_line_end(secret[len - 1]))
        len--;
    if (len == 0) return NULL;
    if (is_blank(secret[len - 1])) return "ends with a blank";
    if (is_blank(secret[0])) return "begins with a blank";
    if (is_quoted(secret)) return "has quotes around it";
    if (starts_with(secret, "DUNLIN_") && strchr(secret, '=') != NULL)
        return "begins with the name of a variable";
    return has_invisible_character(secret) ? "has an invisible character" : NULL;
}

/* ---- a secret in the place of another value ---- */

#define LOWER_CASE "abcdefghijklmnopqrstuvwxyz"
#define UPPER_CASE "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define DIGITS "0123456789"

enum { RANDOM_BYTES_MIN = 16, RANDOM_CHANGES_MIN = 4, TEXT_MAX = 1024 };

/* Counts where letters and digits meet, and where a capital follows a small letter. */
static size_t count_changes(const char *text, size_t len)
{
    size_t changes = 0;
    for (size_t i = 1; i < len; i++) {
        int before = (unsigned char)text[i - 1], here = (unsigned char)text[i];
        changes += (isalpha(before) && isdigit(here)) || (isdigit(before) && isalpha(here)) ||
                   (islower(before) && isupper(here));
    }
    return changes;
}

/* Host names and addresses mix letters and digits too, so only their single parts are judged. */
static bool looks_random(const char *text)
{
    for (const char *p = text; *p != '\0';) {
        size_t len = strspn(p, LOWER_CASE UPPER_CASE DIGITS), changes = count_changes(p, len);
        bool has_digit = strcspn(p, DIGITS) < len;
        if (len >= RANDOM_BYTES_MIN && changes >= (has_digit ? 1 : RANDOM_CHANGES_MIN)) return true;
        p += len > 0 ? len : 1;
    }
    bool is_address = strchr(text, ':') != NULL || strchr(text, '.') != strrchr(text, '.');
    return !is_address && strlen(text) >= RANDOM_BYTES_MIN &&
           count_changes(text, strlen(text)) >= RANDOM_CHANGES_MIN;
}

/* In PEM, or as a JSON Web Key. */
static bool has_private_key(const char *text)
{
    return strstr(text, "PRIVATE KEY") != NULL ||
           (strstr(text, "\"kty\"") != NULL &&
            (strstr(text, "\"d\"") != NULL || strstr(text, "\"k\"") != NULL));
}

/* Returns the length of a start such as "Authorization:" or "api.key=", or 0 if there is none. */
static size_t secret_label(const char *text)
{
    char name[TEXT_MAX];
    size_t len = strspn(text, LOWER_CASE UPPER_CASE DIGITS "_.-");
    if (text[len] == '\0' || strchr(":= ", text[len]) == NULL || text[len + 1] == '\0') return 0;
    (void)snprintf(name, sizeof name, "%.*s", (int)len, text);
    return fnmatch("*@(key|secret|passw|token|authorization|bearer|cookie)*", name,
                   FNM_EXTMATCH | FNM_CASEFOLD) == 0
               ? len + 1
               : 0;
}

static bool is_url(const char *text)
{
    return strstr(text, "://") != NULL || fnmatch("[!@]*:*@*", text, 0) == 0;
}

const char *secret_text_shown(const char *value, char out[SECRET_TEXT_SHOWN_SIZE])
{
    char text[TEXT_MAX];
    size_t label = secret_label(value);
    if (label != 0 && strncmp(value + label, "//", 2) != 0)
        (void)snprintf(text, sizeof text, "%.*s***", (int)label, value);
    else if (is_url(value))
        (void)dun_text_url(dun_slice_str(value), text, sizeof text);
    else
        (void)snprintf(text, sizeof text, "%s", value);
    bool is_file = strchr(text, '/') != NULL && secret_text_is_path(text);
    bool hides = has_private_key(value) || (looks_random(text) && !is_file);
    struct dun_slice start =
        dun_text_start(dun_slice_str(hides ? "***" : text), SECRET_TEXT_SHOWN_SIZE - 1);
    (void)snprintf(out, SECRET_TEXT_SHOWN_SIZE, "%.*s", (int)start.len, (const char *)start.data);
    return out;
}

bool secret_text_is_within(const char *value)
{
    const char *scheme_end = strstr(value, "://");
    return has_private_key(value) || (scheme_end != NULL && strpbrk(scheme_end, "?@") != NULL);
}

bool secret_text_is_path(const char *path)
{
    char top[TEXT_MAX];
    size_t slashes = strspn(path, "/"), top_len = slashes + strcspn(path + slashes, "/");
    (void)snprintf(top, sizeof top, "%.*s", (int)top_len, path);
    if (top_len > slashes && access(top, F_OK) == 0) return true;
    if (strpbrk(path, UPPER_CASE ":=+\n") != NULL || looks_random(path)) return false;
    return strchr(path, '/') != NULL ||
           fnmatch("+([!.]).@(key|pem|crt|txt|secret|token|jwt|pass*|pw|acl|conf|y?(a)ml|json)",
                   path, FNM_EXTMATCH) == 0;
}
