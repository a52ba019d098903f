/* tests/fuzz/fuzz_pattern.c: the names of trees, their channels and their patterns, and patterns over feeds.
 * Claims: pattern_contains(), the trie and a walk agree with a plain matcher. A pattern matches every
 * channel that a pattern within it matches. A walk reports the loss of a matching channel that was
 * dropped, wherever its mark has moved.
 * A part's name, a layout and a position that are accepted are written back as they came.
 * The input is three lines: a pattern, a second pattern, and a channel. The first is also read as the name
 * of a part, and the whole input as a layout and as the epoch of a position. */
#include "store/pattern.h"
#include "store/pattern/part.h"
#include "store/pattern/pattern_trie.h"
#include "store/pattern/tree.h"
#include "store/pattern/tree_walk.h"
#include "tests/fuzz/fuzz.h"
#include "transport/hub/cursor/parts.h"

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

static struct store *create_store(void)
{
    static const struct store_namespace spaces[] = {
        {.name = ""}, {.name = "@t", .history_size = 4, .history_ttl_ms = 60000}};
    struct store_config c = {
        .group_count = 1, .namespaces = spaces, .namespace_count = 2, .max_memory = 1 << 20};
    struct store *s = NULL;
    dun_err e = store_create(&s, &c);
    DUN_ASSERT(e == DUN_OK);
    return s;
}

static void check_store(struct dun_slice pattern, struct dun_slice channel, bool matches)
{
    struct store *s = create_store();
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

/* ---- feeds ---- */

static void check_part(struct dun_slice name, struct dun_slice channel)
{
    uint8_t room[DUN_CHANNEL_MAX];
    struct part part;
    if (!part_parse(name, &part)) return;
    DUN_ASSERT(dun_slice_eq(part_name(&part, room), name));
    if (channel.len == 0) return;
    struct store *s = create_store();
    struct part_set set = {0};
    uint32_t count = 0;
    part_set_add(&set, s, &part, &set);
    part_set_match(&set, channel, count_match, &count);
    DUN_ASSERT(count == part_matches(&part, channel));
    part_set_remove(&set, &part);
    part_set_deinit(&set);
    store_destroy(s);
}

static void check_layout(struct dun_slice data)
{
    struct part_layout layout;
    if (!part_layout_read(&(struct store_msg){.data = data}, &layout)) return;
    struct store_msg *m = part_layout_message(dun_slice_str("+:l00k:+"), &layout);
    DUN_ASSERT(dun_slice_eq(m->data, data));
    store_msg_unref(m);
}

/* The fuzzer would hardly find the right sum, so this adds up the numbers after the first dot. */
static uint64_t sum_of(struct dun_slice epoch)
{
    uint64_t sum = 0, seq;
    (void)dun_slice_take(&epoch, '.');
    while (epoch.len != 0)
        if (sub_epoch_parse(dun_slice_take(&epoch, '.'), &seq))
            (void)__builtin_add_overflow(sum, seq, &sum);
    return sum;
}

static void check_position(struct dun_slice epoch)
{
    struct parts_position at;
    struct dun_buf text = {0};
    parts_read_position(epoch, sum_of(epoch), &at);
    if (at.count == 0) return;
    bool has_seqs = at.count > 1;
    DUN_ASSERT(at.epoch != 0 && at.count <= PARTS_MAX);
    dun_buf_printf(&text, "%llx", (unsigned long long)at.epoch);
    for (uint32_t i = 0; i < at.count; i++)
        dun_buf_printf(&text, ".%llx", (unsigned long long)at.seqs[i]);
    DUN_ASSERT(dun_slice_eq(dun_buf_view(&text), epoch));
    dun_buf_deinit(&text);
    parts_read_position(epoch, sum_of(epoch) ^ 1, &at);
    DUN_ASSERT(at.count == (has_seqs ? 0 : 1));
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
    check_part(outer, channel);
    check_layout(dun_slice(data, size));
    check_position(dun_slice(data, size));
    fuzz_copy_free(outer);
    fuzz_copy_free(inner);
    fuzz_copy_free(channel);
    return 0;
}
