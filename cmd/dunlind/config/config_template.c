/* cmd/dunlind/config/config_template.c: see the header. */
#include "cmd/dunlind/config/config_template.h"

#include "base/assert.h"
#include "cmd/dunlind/config/config.h"

#include <stdio.h>
#include <string.h>

/* These bound the search from each opening mark, so the work is linear in the value's length. */
enum { PLACEHOLDER_MAX = 256, LEAD_MAX = 8 };

#define CAPITALS "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define LETTERS CAPITALS "abcdefghijklmnopqrstuvwxyz"
#define DIGITS "0123456789"

/* Jinja, Go and Mustache; Jinja's statements; ERB; shells and Terraform. */
static const struct {
    const char *open, *close;
} marks[] = {{"{{", "}}"}, {"{%", "%}"}, {"<%", "%>"}, {"${", "}"}};

/* Forms that are placeholders only if they are a whole secret, with what may stand between. */
static const struct {
    const char *open, *close, *inner;
} whole_marks[] = {{"$(", ")", LETTERS DIGITS "_-./ "}, {"%{", "}", LETTERS DIGITS "_-.:'() "},
                   {"#{", "}", LETTERS DIGITS "_-.: "}, {"<", ">", LETTERS DIGITS "_-.:/# "},
                   {"$", "", CAPITALS DIGITS "_"},      {"%", "%", CAPITALS DIGITS "_"},
                   {"@", "@", CAPITALS DIGITS "_"},     {"__", "__", CAPITALS DIGITS "_"}};

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

static bool starts_name(const char *p)
{
    return *p != '\0' && strchr(LETTERS "_", *p) != NULL;
}

/* In a channel template, ${key} is a dollar and the record's key, and {{ is one brace. */
static bool is_channel_syntax(const char *p)
{
    if (*p == '$') p++;
    return starts_with(p, "{key}") || starts_with(p, "{topic}") || starts_with(p, "{header:") ||
           (starts_with(p, "{{") && p[2] != ' ');
}

/* The length of the placeholder that starts at @p; 0: none does. */
static size_t placeholder_at(const char *p, bool channel)
{
    if (channel && is_channel_syntax(p)) return 0;
    for (size_t i = 0; i < DUN_COUNT(marks); i++) {
        if (!starts_with(p, marks[i].open)) continue;
        const char *name = p + strlen(marks[i].open);
        while (name < p + LEAD_MAX && *name != '\0' && strchr(" \t-=.${@", *name) != NULL)
            name++;
        if (!starts_name(name)) return 0;
        size_t close_len = strlen(marks[i].close);
        const char *close = memmem(name, strnlen(name, PLACEHOLDER_MAX), marks[i].close, close_len);
        return close == NULL ? 0 : (size_t)(close - p) + close_len;
    }
    return 0;
}

bool template_occurs(const char *value, bool channel)
{
    for (const char *p = value; *p != '\0'; p++)
        if (placeholder_at(p, channel) > 0) return true;
    return false;
}

bool template_is_marked(const char *secret)
{
    size_t first = placeholder_at(secret, false);
    /* The rest may be the second brace of ${{ name }}. */
    return first > 0 && first + strspn(secret + first, "}") == strlen(secret);
}

bool template_is_all(const char *secret)
{
    size_t len = strlen(secret);
    if (template_is_marked(secret)) return true;
    for (size_t i = 0; i < DUN_COUNT(whole_marks); i++) {
        size_t open = strlen(whole_marks[i].open), close = strlen(whole_marks[i].close);
        if (len > open + close && starts_with(secret, whole_marks[i].open) &&
            starts_name(secret + open) && strcmp(secret + len - close, whole_marks[i].close) == 0 &&
            strspn(secret + open, whole_marks[i].inner) >= len - open - close)
            return true;
    }
    return false;
}

bool template_is_accident(const char *secret)
{
    size_t rest = 0;
    bool symbol = false;
    for (const char *p = secret; *p != '\0';) {
        size_t len = placeholder_at(p, false);
        /* No random secret has so long a name between ${ and }. */
        if (len > CONFIG_SECRET_MIN && starts_with(p, "${") &&
            strspn(p + 2, LETTERS DIGITS "_") == len - strlen("${}"))
            return false;
        if (len == 0) {
            symbol |= strchr(LETTERS DIGITS "-_.:/=,{} \r\n", *p) == NULL;
            rest++;
        }
        p += len == 0 ? 1 : len;
    }
    return symbol && rest >= CONFIG_SECRET_MIN;
}

/* The NAME of the ${NAME} at @p; empty: something else stands there. */
static struct dun_slice variable_at(const char *p)
{
    if (!starts_with(p, "${") || !starts_name(p + 2)) return dun_slice("", 0);
    size_t len = strspn(p + 2, LETTERS DIGITS "_");
    return dun_slice(p + 2, p[2 + len] == '}' ? len : 0);
}

static dun_err add_variable(struct template_expansion *x, struct dun_slice name)
{
    for (char *const *v = x->variables; *v != NULL; v++) {
        if (strncmp(*v, (const char *)name.data, name.len) != 0 || (*v)[name.len] != '=') continue;
        dun_buf_str(&x->text, *v + name.len + 1);
        return DUN_OK;
    }
    (void)snprintf(x->why, sizeof x->why,
                   "the variable %.*s is not set; set it, or write $${ for a literal ${",
                   (int)(name.len < CONFIG_VARIABLE_MAX ? name.len : CONFIG_VARIABLE_MAX),
                   (const char *)name.data);
    return DUN_E_CONFIG;
}

static dun_err refuse(struct template_expansion *x, const char *why)
{
    (void)snprintf(x->why, sizeof x->why, "%s", why);
    return DUN_E_CONFIG;
}

dun_err template_expand(struct template_expansion *x, const char *value)
{
    size_t max = strlen(value) + CONFIG_SECRET_MAX;
    for (const char *p = value; *p != '\0';) {
        bool own = x->channel && is_channel_syntax(starts_with(p, "$$") ? p + 1 : p);
        struct dun_slice name = own ? dun_slice("", 0) : variable_at(p);
        if (!own && starts_with(p, "$${")) {
            dun_buf_str(&x->text, "${");
            x->escaped = true;
            p += strlen("$${");
        } else if (name.len > 0) {
            if (add_variable(x, name) != DUN_OK) return DUN_E_CONFIG;
            p += strlen("${}") + name.len;
        } else if (placeholder_at(p, x->channel) == 0) {
            dun_buf_byte(&x->text, (uint8_t)*p++);
        } else {
            return refuse(x, *p == '$' ? "only ${NAME} is expanded, without a default or blanks; "
                                         "write that, or $${ for a literal ${"
                                       : "this " TEMPLATE_UNRENDERED);
        }
        if (x->text.len > max)
            return refuse(x, "its variables hold more than 64 KiB; shorten them");
    }
    dun_buf_byte(&x->text, '\0');
    return DUN_OK;
}
