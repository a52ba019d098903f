/* transport/protocol/mqtt/acl_file.c: see the header. */
#include "transport/protocol/mqtt/acl_file.h"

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
    struct dun_slice rest = without_blanks(line);
    if (rest.len == 0 || rest.data[0] == '#') return NULL;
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
    return mqtt_acl_add(acl, &rule);
}

static bool contains(struct dun_slice text, const char *part)
{
    return text.len != 0 && memmem(text.data, text.len, part, strlen(part)) != NULL;
}

const char *mqtt_acl_doubt_line(struct dun_slice line)
{
    struct dun_slice rest = without_blanks(line), keyword = take_word(&rest);
    if (dun_slice_starts(keyword, "#")) return NULL;
    if (contains(line, "\xc2\xa0")) return "a no-break space ends no word; write a plain space";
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
