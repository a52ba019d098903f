/* transport/codec/forwarded.c: see the header. */
#include "transport/codec/forwarded.h"

#include "base/assert.h"

static struct dun_slice trim_blanks(struct dun_slice s)
{
    while (s.len > 0 && (s.data[0] == ' ' || s.data[0] == '\t'))
        s = dun_slice(s.data + 1, s.len - 1);
    while (s.len > 0 && (s.data[s.len - 1] == ' ' || s.data[s.len - 1] == '\t'))
        s.len--;
    return s;
}

/* Takes what follows the last @separator outside quotes off *text, or all of it. An opening quote
 * follows "=", so a quote after a backslash does not open the string. */
static struct dun_slice take_last(struct dun_slice *text, uint8_t separator)
{
    bool quoted = false;
    size_t start = text->len;
    for (; start > 0 && (quoted || text->data[start - 1] != separator); start--) {
        bool escaped = quoted && start > 1 && text->data[start - 2] == '\\';
        if (text->data[start - 1] == '"' && !escaped) quoted = !quoted;
    }
    struct dun_slice last = dun_slice(text->data + start, text->len - start);
    text->len = start > 0 ? start - 1 : 0;
    return trim_blanks(last);
}

/* Nothing, ":443", or an obfuscated port such as ":_a". */
static bool is_port_suffix(struct dun_slice s)
{
    if (s.len == 0 || dun_slice_starts(s, ":_")) return true;
    for (size_t i = 1; i < s.len; i++)
        if (s.data[i] < '0' || s.data[i] > '9') return false;
    return s.data[0] == ':' && s.len >= strlen(":1") && s.len <= strlen(":65535");
}

static bool parse_v6(struct dun_slice text, struct dun_ip *out)
{
    return dun_ip_parse(dun_slice_take(&text, '%'), true, out) == DUN_OK; /* without its zone */
}

/* "192.0.2.1" or "[2001:db8::1]", each with or without a port, or "2001:db8::1". */
static bool parse_node(struct dun_slice node, struct dun_ip *out)
{
    if (node.len >= 2 && node.data[0] == '"' && node.data[node.len - 1] == '"')
        node = dun_slice(node.data + 1, node.len - 2);
    if (node.len == 0) return false;
    struct dun_slice rest = node;
    if (node.data[0] == '[') {
        rest = dun_slice(node.data + 1, node.len - 1);
        struct dun_slice host = dun_slice_take(&rest, ']');
        return host.len < node.len - 1 && is_port_suffix(rest) && parse_v6(host, out);
    }
    struct dun_slice host = dun_slice_take(&rest, ':');
    if (dun_ip_parse(host, false, out) != DUN_OK) return parse_v6(node, out);
    return is_port_suffix(dun_slice(node.data + host.len, node.len - host.len));
}

/* FORWARDED_CLIENT: *out is the address of this entry, which may yet be a proxy's. */
static enum forwarded_result read_entry(struct dun_slice entry, bool standard, struct dun_ip *out)
{
    struct dun_slice node = entry;
    uint32_t nodes = !standard;
    while (standard && entry.len > 0) {
        struct dun_slice value = take_last(&entry, ';');
        if (!http_same(dun_slice_take(&value, '='), "for")) continue;
        node = value;
        nodes++;
    }
    if (nodes == 0) return FORWARDED_ABSENT;
    return nodes == 1 && parse_node(node, out) ? FORWARDED_CLIENT : FORWARDED_HIDDEN;
}

/* Several lines of one name are one list, and its empty elements do not count (RFC 9110, 5.6.1.2).
 * An entry without "for" does count: the text before it may be the client's own. */
static enum forwarded_result walk_back(const struct http_headers *h, bool standard,
                                       const struct forwarded_trust *trust, struct dun_ip *out)
{
    enum forwarded_result so_far = FORWARDED_ABSENT;
    uint32_t hops = 0;
    for (size_t i = h->count; i-- > 0;) {
        if (!http_same(h->at[i].name, standard ? "Forwarded" : "X-Forwarded-For")) continue;
        for (struct dun_slice rest = h->at[i].value; rest.len > 0;) {
            struct dun_ip ip;
            struct dun_slice text = take_last(&rest, ',');
            if (text.len == 0) continue;
            if (hops++ == FORWARDED_HOPS_MAX) return so_far;
            enum forwarded_result entry = read_entry(text, standard, &ip);
            if (entry != FORWARDED_CLIENT) return entry == FORWARDED_ABSENT ? so_far : entry;
            *out = ip;
            if (!trust->is_proxy(trust->ctx, &ip)) return FORWARDED_CLIENT;
            so_far = FORWARDED_PROXY;
        }
    }
    return so_far;
}

struct reading {
    enum forwarded_result result;
    struct dun_ip ip;
};

/* In a chain, the nearest proxy may be the only one that writes the second header. That header then
 * names a proxy, which contradicts no client. */
static struct reading reconcile(struct reading a, struct reading b)
{
    struct reading most = a.result >= b.result ? a : b, least = a.result >= b.result ? b : a;
    bool same = a.result == b.result && memcmp(&a.ip, &b.ip, sizeof a.ip) == 0;
    if (same || least.result == FORWARDED_ABSENT) return most;
    if (most.result != FORWARDED_CLIENT) return (struct reading){.result = FORWARDED_HIDDEN};
    return least.result == FORWARDED_PROXY ? most : (struct reading){.result = FORWARDED_CONFLICT};
}

enum forwarded_result forwarded_client(const struct http_headers *h,
                                       const struct forwarded_trust *trust, struct dun_ip *out)
{
    struct reading x = {0}, standard = {0};
    if (trust->header == FORWARDED_AUTO || trust->header == FORWARDED_X)
        x.result = walk_back(h, false, trust, &x.ip);
    if (trust->header == FORWARDED_AUTO || trust->header == FORWARDED_STANDARD)
        standard.result = walk_back(h, true, trust, &standard.ip);
    struct reading both = reconcile(x, standard);
    if (both.result == FORWARDED_PROXY || both.result == FORWARDED_CLIENT) *out = both.ip;
    return both.result;
}

bool forwarded_is_relayed(const struct http_headers *h)
{
    static const char *const names[] = {"Forwarded",         "X-Forwarded-For", "X-Forwarded-Host",
                                        "X-Forwarded-Proto", "X-Real-IP",       "Via"};
    struct dun_slice value;
    for (size_t i = 0; i < DUN_COUNT(names); i++)
        if (http_find(h, names[i], &value)) return true;
    return false;
}
