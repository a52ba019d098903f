/* store/pattern/part.c: see the header.
 * A name is "+:", a letter for its kind, the partition in two hexadecimal digits, and the pattern. The
 * edges and voters of all releases must agree on this. */
#include "store/pattern/part.h"

#include "base/assert.h"

enum { KIND_LAYOUT = 'l', KIND_ALL = 'a', KIND_HIDES_HASH = 'h', EPOCH_SIZE = 8 };

const struct store_namespace part_namespace = {
    .name = "+", .history_size = 32768, .history_ttl_ms = 30000, .history_meta_ttl_ms = 60000};

static const char digits[] = "0123456789abcdef";

struct dun_slice part_name(const struct part *p, uint8_t out[DUN_CHANNEL_MAX])
{
    DUN_ASSERT(p->index < PARTS_MAX && p->pattern.len <= PATTERN_IN_FEED_MAX);
    uint8_t kind = p->is_layout ? KIND_LAYOUT : p->hides_hash ? KIND_HIDES_HASH : KIND_ALL;
    const uint8_t prefix[PART_PREFIX_LEN] = {'+', ':', kind, (uint8_t)digits[p->index >> 4],
                                             (uint8_t)digits[p->index & 15]};
    memcpy(out, prefix, sizeof prefix);
    memcpy(out + sizeof prefix, p->pattern.data, p->pattern.len);
    return dun_slice(out, sizeof prefix + p->pattern.len);
}

bool part_parse(struct dun_slice name, struct part *out)
{
    if (!part_is_name(name)) return false;
    uint8_t kind = name.data[2];
    const char *high = memchr(digits, name.data[3], PARTS_MAX >> 4);
    const char *low = memchr(digits, name.data[4], sizeof digits - 1);
    if (high == NULL || low == NULL) return false;
    *out =
        (struct part){.pattern = dun_slice(name.data + PART_PREFIX_LEN, name.len - PART_PREFIX_LEN),
                      .index = (uint32_t)((high - digits) << 4 | (low - digits)),
                      .hides_hash = kind == KIND_HIDES_HASH,
                      .is_layout = kind == KIND_LAYOUT};
    bool known = out->is_layout ? out->index == 0 : out->hides_hash || kind == KIND_ALL;
    return known && pattern_kind_in_feed(out->pattern) == PATTERN_VALID;
}

static bool has_hash(struct dun_slice channel)
{
    return memchr(channel.data, '#', channel.len) != NULL;
}

bool part_matches(const struct part *p, struct dun_slice channel)
{
    return !(p->hides_hash && has_hash(channel)) && pattern_matches(p->pattern, channel);
}

/* ---- layouts ---- */

struct store_msg *part_layout_message(struct dun_slice name, const struct part_layout *l)
{
    struct dun_buf b = {0};
    DUN_ASSERT(l->count != 0 && l->count <= DUN_COUNT(l->epochs));
    store_msg_begin(&b, name, (size_t)l->count * EPOCH_SIZE);
    for (uint32_t i = 0; i < l->count * EPOCH_SIZE; i++)
        dun_buf_byte(&b, (uint8_t)(l->epochs[i / EPOCH_SIZE] >> i % EPOCH_SIZE * 8));
    struct store_msg *m = store_msg_take(&b);
    m->epoch = l->epochs[0];
    m->seq = 1;
    return m;
}

bool part_layout_read(const struct store_msg *m, struct part_layout *out)
{
    size_t count = m->data.len / EPOCH_SIZE;
    if (count == 0 || count > DUN_COUNT(out->epochs) || m->data.len % EPOCH_SIZE != 0) return false;
    *out = (struct part_layout){.count = (uint32_t)count};
    for (size_t i = 0; i < m->data.len; i++)
        out->epochs[i / EPOCH_SIZE] |= (uint64_t)m->data.data[i] << i % EPOCH_SIZE * 8;
    return true;
}

/* ---- sets ---- */

void part_set_deinit(struct part_set *set)
{
    pattern_trie_deinit(&set->tries[false]);
    pattern_trie_deinit(&set->tries[true]);
}

void part_set_add(struct part_set *set, const struct store *store, const struct part *p, void *item)
{
    set->tries[p->hides_hash].store = store;
    pattern_trie_add(&set->tries[p->hides_hash], p->pattern, item);
}

void part_set_remove(struct part_set *set, const struct part *p)
{
    pattern_trie_remove(&set->tries[p->hides_hash], p->pattern);
}

static bool has_any(const struct part_set *set, bool hides_hash)
{
    return set->tries[hides_hash].nodes.count != 0;
}

void *part_set_find(const struct part_set *set, const struct part *p)
{
    if (!has_any(set, p->hides_hash)) return NULL;
    return pattern_trie_find(&set->tries[p->hides_hash], p->pattern);
}

void part_set_match(const struct part_set *set, struct dun_slice channel,
                    void (*each)(void *arg, void *item), void *arg)
{
    if (has_any(set, false)) pattern_trie_match(&set->tries[false], channel, each, arg);
    if (has_any(set, true) && !has_hash(channel))
        pattern_trie_match(&set->tries[true], channel, each, arg);
}
