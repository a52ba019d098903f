/* transport/kafka/names.h: which channel a record goes to, and which records a channel has.
 * Why: a client names a channel, and the peer must find its partition without asking Kafka. So a
 * template has to work in both directions.
 *
 * A template is text with {topic}, {key} and {header:NAME} in it; {{ and }} are braces.
 * "{topic}:{key}" makes "orders:4711". If it ends in "/{key}", a record without a key goes to the
 * channel without these two: "/{topic}/{key}" makes "/prices/EUR" and "/prices".
 *
 * names_compile() refuses a template unless all this holds for its channels:
 * (1) All records of a channel come from one topic.
 * (2) If the template has {key}, they also have the same key, and so come from one partition, or
 *     none of them has a key.
 * (3) All channels of a rule are in its namespace, so rules of different namespaces share none.
 *     Hence a template begins with text or {topic}.
 * For (1) and (2), one can tell where each value ends: the character that separates a topic or a
 * header from the next value never occurs in it. A header that contains it makes no channel. */
#ifndef DUN_TRANSPORT_KAFKA_NAMES_H
#define DUN_TRANSPORT_KAFKA_NAMES_H

#include "base/limits.h"
#include "transport/kafka/kafka.h"

/* For the entries of kafka.topics. */
#define NAMES_DEFAULT "/{topic}/{key}"

enum { NAMES_PARTS_MAX = 16, NAMES_TEXT_MAX = 512, NAMES_TOPIC_MAX = 249 };

enum names_type { NAMES_TEXT, NAMES_TOPIC, NAMES_KEY, NAMES_HEADER };

struct names_part {
    enum names_type type;
    uint16_t at, len;  /* its text, or the header's name, in names.text */
    uint8_t separator; /* the value may not contain it; 0: it may contain anything */
};

struct names_form {
    struct names_part parts[NAMES_PARTS_MAX];
    uint32_t count; /* 0: there are no such channels */
    uint32_t
        open; /* this part is what the others leave of a channel's name; count: there is none */
};

/* A compiled template. It may be copied, and lives no longer than its rule. */
struct names {
    struct names_form keyed, keyless; /* for records with and without a key */
    struct dun_slice topic;           /* the rule's only one; empty: {topic} tells */
    struct kafka_key key;
    bool encode_keys;
    bool colons; /* values may contain ':' without changing the namespace */
    char text[NAMES_TEXT_MAX];
};

/* Compiles the template of @r. Uses channel, topic, ns, key, encode_keys and out of it.
 * Errors: DUN_E_CONFIG; @why says what is wrong, at which character, and what to write instead. */
dun_err names_compile(struct names *n, const struct kafka_rule *r, char *why,
                      size_t why_size) DUN_MUST_USE;
/* The same for the configuration, which only wants to know whether names_compile() will succeed. */
dun_err names_check(const struct kafka_rule *r, char *why, size_t why_size) DUN_MUST_USE;

/* The headers of a record. find() returns the last one called @name; false: there is none, or it
 * has no value. */
struct names_headers {
    bool (*find)(void *ctx, const char *name, struct dun_slice *value);
    void *ctx;
};

enum names_result {
    NAMES_OK,
    NAMES_BAD_KEY, /* the template needs one; it has another format; or it is no text, and encode_keys is off */
    NAMES_BAD_HEADER, /* missing, no text, or it contains its separator */
    NAMES_TOO_LONG    /* more than DUN_CHANNEL_MAX bytes */
};
enum kafka_drop names_drop(enum names_result result); /* not for NAMES_OK */

struct names_channel {
    size_t len;
    uint8_t text[DUN_CHANNEL_MAX];
};

/* Names the channel of a record. Its key, as key_to_text() gives it, must be UTF-8 without NUL, and without ':' where that would
 * put the channel into another namespace. With encode_keys, any other key becomes '~' and its bytes
 * in base64url, and so does a key that begins with '~'.
 * @key      data == NULL: the record has none. A key may be empty
 * @headers  may be NULL if the template has no {header:NAME} */
enum names_result names_write(const struct names *n, struct dun_slice topic, struct dun_slice key,
                              const struct names_headers *headers,
                              struct names_channel *out) DUN_MUST_USE;

struct names_source {
    struct dun_slice topic;
    struct dun_slice key; /* data == NULL: the records may be in any partition, because they have no
                           * key, or the template has no {key} */
};

/* The reverse. false: names_write() never makes @channel. Whether the rule reads that topic, only
 * the caller knows.
 * @room  for a decoded key; @out borrows from it, from @channel and from the rule */
bool names_read(const struct names *n, struct dun_slice channel, uint8_t room[DUN_CHANNEL_MAX],
                struct names_source *out);

enum names_reach { NAMES_NO_TOPIC, NAMES_ONE_TOPIC, NAMES_ANY_TOPIC };

/* Which topics may have channels whose names begin with @stem. Sets *@topic if that is one; it borrows
 * from @stem or from the rule. */
enum names_reach names_read_stem(const struct names *n, struct dun_slice stem,
                                 struct dun_slice *topic);

#endif
