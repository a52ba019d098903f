/* transport/protocol/mqtt/acl_file.c: see the header. */
#include "transport/protocol/mqtt/acl_file.h"

#include "transport/codec/utf8.h"
#include "transport/hub/client.h"
#include "transport/protocol/mqtt/user_name.h"

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || (byte >= '\t' && byte <= '\r');
}

static struct dun_slice without_blanks(struct dun_slice text)
{
    while (text.len != 0 && is_blank(text.data[0]))
        text = dun_slice(text.data + 1, text.len - 1);
    while (text.len != 0 && is_blank(text.data[text.len - 1]))
        text.len--;
    return text;
}

static const uint8_t *find(struct dun_slice text, const char *part)
{
    return text.len == 0 ? NULL : memmem(text.data, text.len, part, strlen(part));
}

static bool contains(struct dun_slice text, const char *part)
{
    return find(text, part) != NULL;
}

static struct dun_slice from(struct dun_slice text, const uint8_t *start)
{
    return dun_slice(start, text.len - (size_t)(start - text.data));
}

/* ---- flaws ---- */

/* Returns 0 at the end of the text, and at bytes that are no UTF-8. */
static uint32_t take_char(struct dun_slice *text)
{
    ucs4_t c;
    int len = text->len == 0 ? 0 : u8_mbtoucr(&c, text->data, text->len);
    if (len <= 0) return 0;
    *text = from(*text, text->data + len);
    return c;
}

/* These are Unicode's further controls and spaces, and what it calls default ignorable. */
static bool is_invisible(uint32_t c)
{
    static const uint32_t ranges[][2] = {
        {0x80, 0xa0},      {0xad, 0xad},     {0x34f, 0x34f},     {0x61c, 0x61c},
        {0x115f, 0x1160},  {0x1680, 0x1680}, {0x17b4, 0x17b5},   {0x180b, 0x180f},
        {0x2000, 0x200f},  {0x2028, 0x202f}, {0x205f, 0x206f},   {0x2800, 0x2800},
        {0x3000, 0x3000},  {0x3164, 0x3164}, {0xfe00, 0xfe0f},   {0xfeff, 0xfeff},
        {0xffa0, 0xffa0},  {0xfff0, 0xfffb}, {0x1bca0, 0x1bca3}, {0x1d173, 0x1d17a},
        {0xe0000, 0xe0fff}};
    for (size_t i = 0; i < DUN_COUNT(ranges) && c >= ranges[i][0]; i++)
        if (c <= ranges[i][1]) return true;
    return false;
}

/* Emoji and some scripts are spelled with variation selectors, joiners or the ideographic space. */
static bool is_spelling(uint32_t before, uint32_t c, uint32_t after)
{
    enum { FIRST_SUCH_SCRIPT = 0x600 };
    bool is_selector = (c >= 0xfe00 && c <= 0xfe0f) || (c >= 0x180b && c <= 0x180f) || c >= 0xe0020;
    bool is_link = c == 0x200c || c == 0x200d || c == 0x3000;
    return before >= FIRST_SUCH_SCRIPT && (is_selector || (is_link && after >= FIRST_SUCH_SCRIPT));
}

static bool has_invisible(struct dun_slice text)
{
    for (uint32_t before = 0, c = take_char(&text); c != 0;) {
        uint32_t after = take_char(&text);
        if (is_invisible(c) && !is_spelling(before, c, after)) return true;
        before = c;
        c = after;
    }
    return false;
}

static bool is_double_quote(uint32_t c)
{
    return c == '"' || c == 0xab || c == 0xbb || (c >= 0x201c && c <= 0x201f);
}

static bool is_quote(uint32_t c)
{
    return is_double_quote(c) || c == '\'' || c == '`' || (c >= 0x2018 && c <= 0x201b);
}

/* An apostrophe may begin or end a name, a name may quote a word, and " after a number means inches. */
static bool has_quotes(struct dun_slice text)
{
    uint32_t before = '/', doubles = 0;
    bool is_open = false, ends_in_quote = false;
    for (uint32_t c; (c = take_char(&text)) != 0; before = c) {
        if (is_open && is_quote(c) && (text.len == 0 || text.data[0] == '/')) return true;
        if (before == '/' && is_double_quote(c)) return true;
        is_open |= before == '/' && is_quote(c);
        doubles += is_double_quote(c);
        ends_in_quote = is_double_quote(c) && (before < '0' || before > '9');
    }
    return ends_in_quote && doubles == 1;
}

/* A name such as "Sensor #7" has no comment. */
static bool has_comment(struct dun_slice text)
{
    for (const uint8_t *at; (at = find(text, " #")) != NULL;) {
        text = from(text, at + 2);
        if (text.len == 0 || text.data[0] < '0' || text.data[0] > '9') return true;
    }
    return false;
}

const char *mqtt_acl_find_flaw(struct dun_slice text)
{
    if (without_blanks(text).len != text.len) return "begins or ends with a blank; remove that";
    if (has_invisible(text))
        return "has an invisible character, such as a no-break space; type it again";
    if (has_quotes(text)) return "has quotes, which count as a part of it; remove them";
    if (has_comment(text) || contains(text, " //") || contains(text, " /*") ||
        contains(text, " ;") || contains(text, "; "))
        return "has a comment, which counts as a part of it; give that a line of its own";
    return NULL;
}

/* ---- lines ---- */

static const char BOM[] = "\xef\xbb\xbf";

/* Returns @line without blanks, or nothing for a comment. In joined files, a byte order mark may begin any
 * line, or follow a comment whose file lacked its last line break. */
static struct dun_slice statement_of(struct dun_slice line)
{
    for (;;) {
        line = without_blanks(line);
        const uint8_t *mark = find(line, BOM);
        bool is_comment = dun_slice_starts(line, "#");
        if (mark == NULL) return is_comment ? dun_slice("", 0) : line;
        if (mark != line.data && !is_comment) return line;
        line = from(line, mark + strlen(BOM));
    }
}

/* As in Mosquitto, only a space ends a word. */
static struct dun_slice take_word(struct dun_slice *rest)
{
    struct dun_slice word = dun_slice_take(rest, ' ');
    *rest = without_blanks(*rest);
    return word;
}

static uint8_t access_of(struct dun_slice word)
{
    if (dun_slice_is(word, "read")) return MQTT_READ;
    if (dun_slice_is(word, "write")) return MQTT_WRITE;
    if (dun_slice_is(word, "readwrite")) return MQTT_READ | MQTT_WRITE;
    return dun_slice_is(word, "deny") ? MQTT_DENY : 0;
}

const char *mqtt_acl_read_line(struct mqtt_acl *acl, struct dun_slice line, struct dun_slice *user)
{
    struct dun_slice rest = statement_of(line);
    if (rest.len == 0) return NULL;
    if (contains(rest, BOM))
        return "this line has an invisible byte order mark; remove it, or break the line there if "
               "two files were joined";
    struct dun_slice keyword = take_word(&rest);
    if (dun_slice_is(keyword, "user")) {
        if (!mqtt_users_is_name(rest))
            return "write user NAME, with 1 to 255 bytes of UTF-8 without control characters";
        *user = rest;
        return NULL;
    }
    bool is_pattern = dun_slice_is(keyword, "pattern");
    if (!is_pattern && !dun_slice_is(keyword, "topic"))
        return "begin the line with user, topic or pattern and a space, or with # for a comment";
    struct dun_slice word = take_word(&rest);
    const struct mqtt_acl_rule rule = {.user = *user,
                                       .is_pattern = is_pattern,
                                       .access =
                                           rest.len == 0 ? MQTT_READ | MQTT_WRITE : access_of(word),
                                       .filter = rest.len == 0 ? word : rest,
                                       .user_mark = is_pattern ? "%u" : NULL,
                                       .client_mark = is_pattern ? "%c" : NULL};
    if (rule.access == 0)
        return "write read, write, readwrite or deny before the topic; a topic with spaces needs "
               "one of them";
    /* An invisible character after the word deny makes the whole rest a topic, which is granted. */
    bool may_deny = rule.access == MQTT_DENY || (rest.len == 0 && contains(word, "deny"));
    if (may_deny && mqtt_acl_find_flaw(rule.filter) != NULL)
        return "this denial can match nothing; write its topic without quotes and invisible "
               "characters, and give a comment a line of its own";
    return mqtt_acl_add(acl, &rule);
}

bool mqtt_acl_line_denies_user(struct dun_slice line)
{
    struct dun_slice rest = statement_of(line);
    return dun_slice_is(take_word(&rest), "topic") && access_of(take_word(&rest)) == MQTT_DENY &&
           rest.len != 0;
}

const char *mqtt_acl_doubt_line(struct dun_slice line)
{
    struct dun_slice rest = statement_of(line), keyword = take_word(&rest);
    if (contains(rest, "\xc2\xa0")) return "a no-break space ends no word; write a plain space";
    if (dun_slice_is(keyword, "user"))
        return contains(rest, " #")
                   ? "this comment is a part of the user's name; give it a line of its own"
                   : NULL;
    if (access_of(rest) != 0) return "this word is taken for the topic; write a topic after it";
    if (contains(rest, HUB_USER_MARK) || contains(rest, HUB_DEVICE_MARK))
        return "{user} and {client} are plain text here; write %u and %c, in a pattern";
    if (dun_slice_is(keyword, "topic") && (contains(rest, "%u") || contains(rest, "%c")))
        return "%u and %c are plain text after topic; begin the line with pattern";
    return NULL;
}
