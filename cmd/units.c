/* cmd/units.c: see the header. */
#include "cmd/units.h"

#include <string.h>
#include <strings.h>

enum { DIGITS_MAX = 18, MS_NS = 1000000 };

__extension__ typedef unsigned __int128 wide; /* holds DIGITS_MAX digits times any unit */

/* A decimal number and the word behind it. */
struct term {
    uint64_t digits, scale; /* its value is digits / scale */
    const char *unit;
    size_t unit_len;
};

static bool take_term(const char **text, struct term *out)
{
    const char *p = *text;
    int count = 0;
    bool fraction = false;
    *out = (struct term){.scale = 1};
    for (; (*p >= '0' && *p <= '9') || (*p == '.' && !fraction); p++) {
        if (*p == '.') {
            fraction = true;
            continue;
        }
        if (++count > DIGITS_MAX) return false;
        out->digits = out->digits * 10 + (uint64_t)(*p - '0');
        if (fraction) out->scale *= 10;
    }
    out->unit = p + strspn(p, " ");
    out->unit_len = strcspn(out->unit, "0123456789. ");
    *text = out->unit + out->unit_len + strspn(out->unit + out->unit_len, " ");
    return count > 0;
}

static bool is_zero(const char *text)
{
    return text[0] != '\0' && text[strspn(text, "0")] == '\0';
}

/* 0: it is no unit. Case matters, since M is a month to some. */
static uint64_t unit_ns(const struct term *t)
{
    static const uint64_t second = 1000ULL * MS_NS;
    const struct {
        const char *name;
        uint64_t ns;
    } units[] = {{"ns", 1},
                 {"us", 1000},
                 {"ms", MS_NS},
                 {"s", second},
                 {"sec", second},
                 {"m", 60 * second},
                 {"min", 60 * second},
                 {"h", 3600 * second},
                 {"d", 86400 * second},
                 {"w", 7 * 86400 * second}};
    for (size_t i = 0; i < sizeof units / sizeof units[0]; i++)
        if (strlen(units[i].name) == t->unit_len &&
            memcmp(units[i].name, t->unit, t->unit_len) == 0)
            return units[i].ns;
    return 0;
}

bool units_parse_duration(const char *text, uint64_t *ms)
{
    wide ns = 0;
    if (text[0] == '\0') return false;
    for (const char *rest = is_zero(text) ? "" : text; *rest != '\0';) {
        struct term t;
        if (!take_term(&rest, &t) || unit_ns(&t) == 0) return false;
        wide term_ns = (wide)t.digits * unit_ns(&t) / t.scale;
        if (term_ns == 0 && t.digits != 0) return false; /* it would be rounded to 0 */
        ns += term_ns;
        if (ns / MS_NS > INT64_MAX) return false;
    }
    if (ns % MS_NS != 0) return false;
    *ms = (uint64_t)(ns / MS_NS);
    return true;
}

/* 0: it is no unit. */
static uint64_t unit_bytes(const char *unit)
{
    static const char prefixes[] = "kKmMgGtT";
    if (strcasecmp(unit, "B") == 0) return 1;
    const char *prefix = unit[0] == '\0' ? NULL : strchr(prefixes, unit[0]);
    if (prefix == NULL) return 0;
    bool binary = unit[1] == 'i' || unit[1] == 'I';
    const char *rest = unit + 1 + binary;
    if (rest[0] != '\0' && strcasecmp(rest, "B") != 0) return 0;
    uint64_t bytes = 1;
    for (long i = 0; i <= (prefix - prefixes) / 2; i++)
        bytes *= binary ? 1024 : 1000;
    return bytes;
}

bool units_parse_size(const char *text, uint64_t *bytes)
{
    struct term t;
    const char *rest = text;
    if (!take_term(&rest, &t)) return false;
    uint64_t unit = is_zero(text) ? 1 : unit_bytes(t.unit);
    wide value = (wide)t.digits * unit / t.scale;
    if (unit == 0 || value > INT64_MAX) return false;
    *bytes = (uint64_t)value;
    return true;
}
