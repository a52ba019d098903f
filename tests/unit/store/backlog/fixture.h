/* tests/unit/store/backlog/fixture.h: stores with a tree, and the operations of its subscribers and publishers. */
#ifndef TESTS_UNIT_STORE_BACKLOG_FIXTURE_H
#define TESTS_UNIT_STORE_BACKLOG_FIXTURE_H

#include "tests/unit/store/fixture.h"

#include "store/backlog/report.h"
#include "store/internal_channels.h"
#include "store/sessions/command.h"
#include "tests/lib/owed.h"

enum { BX_TTL_MS = 3600000, BX_AGED_MS = 11000, BX_PAYLOAD = 500 };

/* Each operation goes to `store`, and then to `also`, unless that is NULL. */
struct bx {
    struct store *store;
    uint64_t now_ms, number;
    void (*also)(struct bx *x, const struct store_op *op);
};

static inline struct store *bx_store(struct store_namespace tree, uint64_t max_memory)
{
    struct store_namespace spaces[] = {{.history_size = 100000, .history_ttl_ms = BX_TTL_MS}, tree};
    struct store_config c = {.group_count = 1,
                             .namespaces = spaces,
                             .namespace_count = DUN_COUNT(spaces),
                             .max_memory = max_memory};
    struct store *s = fx_create(&c);
    store_set_current(s, true);
    (void)fx_epoch(s, 0, 5);
    return s;
}

static inline struct store_namespace bx_tree(uint32_t history_size)
{
    return (struct store_namespace){
        .name = "@t", .history_size = history_size, .history_ttl_ms = BX_TTL_MS};
}

static inline uint64_t bx_head(const struct bx *x)
{
    return store_tree_head(x->store, 0);
}

static inline void bx_apply(struct bx *x, const struct store_op *op)
{
    assert_int_equal(fx_apply(x->store, 0, x->now_ms, op).err, DUN_OK);
    if (x->also != NULL) x->also(x, op);
}

/* All subscriptions belong to one session. */
static inline void bx_command(struct bx *x, struct session_entry e)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_buf data = {0};
    struct store_op op = {.type = STORE_OP_PUBLISH};
    e.conn = 1;
    session_entry_write(&data, &e);
    op.publish.channel = session_channel(dun_slice_str("@t:"), 0, name);
    op.publish.data = dun_buf_view(&data);
    op.publish.options.fence = (struct store_fence){
        .conn = 1, .number = e.type >= SESSION_SUBSCRIBE ? ++x->number : 0, .has_commands = true};
    bx_apply(x, &op);
    dun_buf_deinit(&data);
}

static inline void bx_attach(struct bx *x)
{
    x->now_ms = 1000000;
    bx_command(x, (struct session_entry){.type = SESSION_ATTACH,
                                         .worker = 1,
                                         .expiry_s = 100000,
                                         .peer = dun_slice_str("n1"),
                                         .client = dun_slice_str("c")});
}

static inline void bx_subscribe(struct bx *x, uint64_t id, const char *filter, uint64_t qos,
                                uint64_t seq)
{
    bx_command(x, (struct session_entry){.type = SESSION_SUBSCRIBE,
                                         .id = id,
                                         .seq = seq,
                                         .options = qos,
                                         .filter = dun_slice_str(filter)});
}

static inline void bx_save(struct bx *x, uint64_t id, uint64_t seq)
{
    bx_command(x, (struct session_entry){.type = SESSION_SAVE, .id = id, .seq = seq});
}

static inline void bx_publish(struct bx *x, const char *channel, uint32_t count, bool is_reliable)
{
    static const char data[BX_PAYLOAD] = "1";
    struct store_op op = {.type = STORE_OP_PUBLISH};
    fx_publish_op(&op, channel, "");
    op.publish.data = dun_slice(data, sizeof data);
    if (!is_reliable) op.publish.tags = OWED_QOS_0;
    while (count-- != 0)
        bx_apply(x, &op);
}

static inline void bx_remove_history(struct bx *x, const char *channel)
{
    struct store_op op = {.type = STORE_OP_PUBLISH};
    fx_publish_op(&op, STORE_REMOVE_PREFIX "0", channel);
    bx_apply(x, &op);
}

static inline void bx_drop(struct bx *x, const char *channel)
{
    bx_apply(
        x, &(struct store_op){
               .type = STORE_OP_DROP,
               .drop = {.until_ms = x->now_ms, .count = 1, .channels = {dun_slice_str(channel)}}});
}

static inline void bx_wait(struct bx *x, uint64_t ms)
{
    x->now_ms += ms;
    store_trim(x->store, 0, x->now_ms);
}

static inline struct store_backlogs bx_report(const struct store *s)
{
    struct store_backlogs report;
    store_backlogs(s, &report);
    return report;
}

#endif
