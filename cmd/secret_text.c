/* cmd/secret_text.c: see the header. */
#include "cmd/secret_text.h"

#include "base/assert.h"

#include <stdbool.h>
#include <string.h>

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
