/* cmd/dunlind/config/config_keys.h: the tables of keys, for code that walks over all of them. */
#ifndef DUN_CMD_DUNLIND_CONFIG_KEYS_H
#define DUN_CMD_DUNLIND_CONFIG_KEYS_H

#include "cmd/dunlind/config/config.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A WORD is one of several; its value is a uint32_t, the word's place among them. The value of
 * USERS is a struct config_users, and that of ROUTES a struct config_routes. */
enum kind { TEXT, ADDRESS, LIST, MAP, USERS, ROUTES, BOOL, LEVEL, WORD, DURATION, SIZE, COUNT };

enum key_flag {
    KEY_LIVE = 1,   /* a reload applies it; all other keys need a restart */
    KEY_SECRET = 2, /* never printed; after a TEXT, the next row is its KEY_FILE */
    KEY_FILE = 4,   /* names the file that holds the secret of the row before */
    KEY_LINES = 8,  /* key material with a parser of its own, which may have several lines */
    KEY_KAFKA = 16, /* refused by a build without Kafka; as an option it is in struct config_feed */
    KEY_ONE = 32,   /* a LIST whose only entry may be written without brackets */
    KEY_PASSWORDS = 64,    /* a MAP with some secret entries; see config_kafka_is_secret() */
    KEY_TLS = 128,         /* KEY_LIVE does not hold for a reload that would turn TLS on or off */
    KEY_CLUSTER = 256,     /* nor for one that would add the first cluster key or remove the last */
    KEY_CHANNEL = 512,     /* a channel template, with braces of its own */
    KEY_SIGNS = 1024,      /* a secret that keeps its final line ends; see config_token.c */
    KEY_SLOW = 2048,       /* a DURATION that may be "slow", which is HUB_CONFLATION_SLOW */
    KEY_PATH = 4096,       /* names files, as a KEY_FILE does, but these hold no secret */
    KEY_TREE = 1 << 17,    /* an option in struct config_tree */
    KEY_MQTT = 1 << 18,    /* needs mqtt.namespace; KEY_LIVE holds only while that stays the same */
    KEY_HISTORY = 1 << 16, /* an option that a reload applies, unless the namespace is Kafka's */
    KEY_HEADERS = 1 << 14, /* a MAP of HTTP headers: names have any case, and values any length */
};

struct key {
    const char *name;
    enum kind kind;
    size_t offset;         /* in struct config; of an option, see config_option_at() */
    uint64_t min, max;     /* of the number; LIST: most entries */
    const char *zero_word; /* written for 0 in a COUNT, such as "auto"; ADDRESS: for no address;
                            * WORD: all words, as "in, out, both" */
    uint32_t flags;        /* enum key_flag */
    const char *preset;    /* the default; NULL: zero, unset, or config_finish() derives it */
};

struct key_table {
    const struct key *at;
    uint32_t count;
};

/* The keys of a section need not be adjacent. */
extern const struct key_table config_keys;
extern const struct key_table config_options; /* of a namespace; a COUNT is a uint32_t there */

#ifdef DUN_KAFKA
enum { CONFIG_HAS_KAFKA = 1 };
#else
enum { CONFIG_HAS_KAFKA = 0 }; /* its keys are refused, and not printed */
#endif

/* Returns the key @name, or the one that holds it, or NULL. */
const struct key *config_find_key(const char *name);
/* Writes a number in the unit of this key; @out has room for CONFIG_NUMBER_MAX. */
void config_number_text(const struct key *k, uint64_t v, char *out);
/* Of a value without pointers. @narrow: it is of a namespace. */
size_t config_size_of(const struct key *k, bool narrow);
/* The word at @place of "in, out, both". */
struct dun_slice config_word(const char *words, uint32_t place);
/* @key with its section: "api.key", "kafka.librdkafka.sasl.password". */
bool config_is_secret(const char *key);
/* Adds a fault if @value is too easy to guess for the secret @key. */
void config_check_secret(struct config *c, const char *key, const char *value,
                         const struct config_source *at);
/* Frees what the value of @k at @at owns. The caller then overwrites it. */
void config_free_value(const struct key *k, void *at);
void config_free_pair(struct config_pair p);
/* Removes the value and the source of the TEXT or LIST at @index of config_keys. */
void config_unset(struct config *c, uint32_t index);

/* Is it a key or an option for Kafka? These options of a namespace are in its struct config_feed,
 * all others in struct hub_namespace, except for KEY_TREE. */
bool config_is_kafka(const struct key *k);
/* The value of the option @k in the namespace at @place. */
const void *config_option_at(const struct config *c, uint32_t place, const struct key *k);

#endif
