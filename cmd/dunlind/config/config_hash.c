/* cmd/dunlind/config/config_hash.c: see the header. The hash is a sum over lines of text. */
#include "cmd/dunlind/config/config_hash.h"

#include "cmd/dunlind/config/config_keys.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>

static uint64_t hash_line(const char *ns, const char *option, const char *entry, const char *value)
{
    static const uint8_t fixed_key[crypto_shorthash_KEYBYTES]; /* zero: every peer must agree */
    uint8_t bytes[crypto_shorthash_BYTES];
    struct dun_buf line = {0};
    uint64_t hash = 0;
    dun_buf_printf(&line, "%s:%s:%s=", ns, option, entry);
    dun_buf_str(&line, value == NULL ? "" : value);
    crypto_shorthash(bytes, line.data, line.len, fixed_key);
    dun_buf_deinit(&line);
    for (size_t i = 0; i < sizeof bytes; i++)
        hash = hash << 8 | bytes[i];
    return hash;
}

static uint64_t number_at(const void *at, size_t size)
{
    if (size == sizeof(bool)) return *(const bool *)at;
    return size == sizeof(uint32_t) ? *(const uint32_t *)at : *(const uint64_t *)at;
}

/* 0 if the option is not set. */
static uint64_t hash_option(const char *ns, const struct key *k, const void *at)
{
    uint64_t sum = 0;
    if (k->kind == TEXT || k->kind == ADDRESS) {
        const char *text = *(char *const *)at;
        if (text != NULL) sum = hash_line(ns, k->name, "", text);
    } else if (k->kind == LIST) {
        const struct config_list *list = at;
        for (uint32_t i = 0; i < list->count; i++)
            sum += hash_line(ns, k->name, "", list->at[i]);
    } else if (k->kind == MAP) {
        const struct config_map *map = at;
        for (uint32_t i = 0; i < map->count; i++)
            sum += hash_line(ns, k->name, map->at[i].name, map->at[i].value);
    } else {
        char text[sizeof "18446744073709551615"];
        uint64_t number = number_at(at, config_size_of(k, true));
        (void)snprintf(text, sizeof text, "%" PRIu64, number);
        if (number != 0) sum = hash_line(ns, k->name, "", text);
    }
    return sum;
}

uint64_t config_namespaces_hash(const struct config *c)
{
    uint64_t sum = 0;
    for (uint32_t place = 0; place < c->namespace_count; place++) {
        const char *ns = c->namespaces[place].store.name;
        sum += hash_line(ns, "", "", "");
        for (uint32_t i = 0; i < config_options.count; i++) {
            const struct key *k = &config_options.at[i];
            sum += hash_option(ns, k, config_option_at(c, place, k));
        }
    }
    /* A peer that lacks this key lets clients publish there, so a difference must be reported. */
    if (c->mqtt.events_topic != NULL)
        sum += hash_line("", "events_topic", "", c->mqtt.events_topic);
    return sum == 0 ? 1 : sum;
}
