/* tests/fuzz/fuzz_pattern.c: the names of trees, their channels and their patterns.
 * Claims: pattern_contains(), the trie and a walk agree with a plain matcher. A pattern matches every
 * channel that a pattern within it matches. A walk reports the loss of a matching channel that was
 * dropped, wherever its mark has moved.
 * The input is three lines: a pattern, a second pattern, and a channel. */
#include "store/pattern.h"
#include "store/pattern_trie.h"
#include "store/tree.h"
#include "store/tree_walk.h"
#include "tests/fuzz/fuzz.h"

static struct dun_slice take_line(struct fuzz_in *in)
{
    size_t len = 0;
    while (len < in->len && len < DUN_CHANNEL_MAX && in->p[len] != '\n')
        len++;
    struct dun_slice line = fuzz_copy(fuzz_take(in, len));
    (void)fuzz_u8(in);
    return line;
}

static bool can_be_read(struct dun_slice name)
{
    enum pattern_kind kind = pattern_kind_of(name);
    if (kind > PATTERN_VALID) fuzz_read(dun_slice_str(pattern_mistake_text(kind)));
    return pattern_in_tree(name) && kind <= PATTERN_VALID;
}

/* Goes byte by byte, where the store goes level by level. */
static bool plainly_matches(struct dun_slice pattern, struct dun_slice channel)
{
    size_t root_len = pattern_root_len(pattern), at = 0;
    for (size_t i = 0; i < pattern.len; i++) {
        uint8_t want = pattern.data[i];
        bool wild = i >= root_len && (want == '+' || want == '#');
        if (wild && i == root_len && at < channel.len && channel.data[at] == '$') return false;
        if (wild && want == '#') return true;
        while (wild && at < channel.len && channel.data[at] != '/')
            at++;
        if (wild) continue;
        if (at == channel.len)
            return i >= root_len && want == '/' && i + 2 == pattern.len &&
                   pattern.data[i + 1] == '#';
        if (channel.data[at++] != want) return false;
    }
    return at == channel.len;
}

static void count_match(void *count, void *item)
{
    (void)item;
    ++*(uint32_t *)count;
}

static void check_trie(const struct store *s, struct dun_slice pattern, struct dun_slice channel,
                       bool matches)
{
    struct pattern_trie trie = {.store = s};
    uint32_t count = 0;
    pattern_trie_add(&trie, pattern, &trie);
    pattern_trie_match(&trie, channel, count_match, &count);
    DUN_ASSERT(count == matches);
    pattern_trie_remove(&trie, pattern);
    pattern_trie_deinit(&trie);
}

static void apply(struct store *s, const struct store_op *op)
{
    struct dun_buf b = {0};
    struct store_result result;
    store_op_encode(op, &b);
    struct dun_blob *blob = dun_blob_copy(b.data, b.len);
    store_apply(s, 0, 1, blob, &result);
    dun_blob_unref(blob);
    dun_buf_deinit(&b);
}

/* Returns the number of messages, or -1 for a loss. */
static int walk(const struct store *s, struct dun_slice pattern)
{
    struct log_range all = {.after = TREE_FIRST_SEQ, .last = UINT64_MAX, .count_max = 2};
    struct tree_walk *w = tree_walk_create(pattern, &all);
    for (uint64_t work = 0; !tree_walk_step(w, s, 0, &work);)
        continue;
    struct log_page page = tree_walk_page(w);
    tree_walk_destroy(w);
    return page.position.first_seq > all.after + 1 ? -1 : (int)page.count;
}

static void check_store(struct dun_slice pattern, struct dun_slice channel, bool matches)
{
    static const struct store_namespace spaces[] = {
        {.name = ""}, {.name = "@t", .history_size = 4, .history_ttl_ms = 60000}};
    struct store_config c = {
        .group_count = 1, .namespaces = spaces, .namespace_count = 2, .max_memory = 1 << 20};
    struct store *s = NULL;
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    check_trie(s, pattern, channel, matches);
    apply(s, &(struct store_op){.type = STORE_OP_PUBLISH,
                                .publish = {.channel = channel, .data = dun_slice_str("1")}});
    DUN_ASSERT(walk(s, pattern) == (!matches ? 0 : dun_slice_starts(channel, "@t:") ? 1 : -1));
    for (const struct store_channel *only;
         !tree_is_root_mark(only = store_channel_of(dun_list_first(&s->groups[0].order)));) {
        apply(s, &(struct store_op){
                     .type = STORE_OP_DROP,
                     .drop = {.until_ms = 1, .count = 1, .channels = {store_channel_name(only)}}});
        int found = walk(s, pattern);
        DUN_ASSERT(found == -1 || (found == 0 && !matches));
    }
    store_check(s, 0);
    store_destroy(s);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in in = {data, size};
    struct dun_slice outer = take_line(&in), inner = take_line(&in), channel = take_line(&in);
    bool contains = pattern_contains(outer, inner), has_inner = can_be_read(inner);
    DUN_ASSERT((pattern_compare(outer, inner) < 0) == (pattern_compare(inner, outer) > 0));
    if (can_be_read(outer) && can_be_read(channel) && !pattern_is(channel)) {
        bool matches = plainly_matches(outer, channel);
        DUN_ASSERT(pattern_contains(outer, channel) == matches);
        if (has_inner && contains && plainly_matches(inner, channel)) DUN_ASSERT(matches);
        check_store(outer, channel, matches);
    }
    fuzz_copy_free(outer);
    fuzz_copy_free(inner);
    fuzz_copy_free(channel);
    return 0;
}
