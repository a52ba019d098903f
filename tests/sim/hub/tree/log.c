/* tests/sim/hub/tree/log.c: the operations of the tree's group, and the plain list of its messages.
 * An operation is committed when it is appended. Each peer applies it later, at its own pace. */
#include "store/internal_channels.h"
#include "tests/sim/hub/tree/model.h"
#include "tests/unit/transport/hub_fake.h"

enum { VALUE_TTL_MS = 3000 };

static uint32_t append(struct model *m, const struct store_op *op)
{
    DUN_ASSERT(m->op_count < OPS_MAX);
    m->ops[m->op_count] = (struct op){.bytes = fx_encode(op), .time_ms = ++m->wall_ms};
    return m->op_count++;
}

static uint32_t append_internal(struct model *m, const char *prefix, const char *data)
{
    char name[STORE_INTERNAL_NAME_MAX];
    struct store_op op = {.type = STORE_OP_PUBLISH};
    op.publish.channel = store_internal_name(prefix, m->group, FX_GROUPS, name);
    op.publish.data = dun_slice_str(data);
    return append(m, &op);
}

void log_init(struct model *m)
{
    _Static_assert((int)FIRST_EPOCH == (int)FX_EPOCH, "the stores begin with it");
    m->group = store_group_of(dun_slice_str("@t:"), FX_GROUPS);
    for (uint32_t i = 0;; i++) {
        snprintf(m->other_tree, sizeof m->other_tree, "@u%u:x", i);
        if (store_group_of(dun_slice_str(m->other_tree), FX_GROUPS) == m->group) break;
    }
    m->eras[0].head = 1;
    m->eras[0].messages[1].channel = NO_CHANNEL;
    log_barrier(m, (struct barrier_owner){0}); /* so that no message has the operation 0 */
}

void log_deinit(struct model *m)
{
    for (uint32_t i = 0; i < m->op_count; i++)
        dun_blob_unref(m->ops[i].bytes);
}

void log_barrier(struct model *m, struct barrier_owner owner)
{
    m->ops[append_internal(m, STORE_BARRIER_PREFIX, "0")].barrier = owner;
}

static void list_message(struct era *e, struct message message)
{
    uint32_t seq = ++e->head, channel = message.channel;
    message.next = 0;
    e->messages[seq] = message;
    if (channel == NO_CHANNEL) return;
    if (e->newest[channel] != 0) e->messages[e->newest[channel]].next = seq;
    e->newest[channel] = seq;
    if (message.kept) e->value[channel] = message.removed_op == 0 ? seq : 0;
    if (message.deletes) e->value[channel] = 0;
}

void log_publish(struct model *m, uint32_t channel)
{
    struct era *e = &m->eras[m->era];
    struct store_op op = {.type = STORE_OP_PUBLISH};
    struct dun_buf data = {0};
    char name[NAME_SIZE];
    if (e->head + 1 == SEQ_MAX) return;
    struct message message = {.channel = channel,
                              .op = m->op_count,
                              .kept = below(m, 100) < m->mix.kept_percent,
                              .tagged = one_in(m, 2)};
    if (channel != NO_CHANNEL) name_write(&m->channels[channel], name);
    dun_buf_printf(&data, "{\"op\":%u,\"pad\":\"%*s\"}", message.op, (int)below(m, m->mix.padding),
                   "");
    op.publish.channel = dun_slice_str(channel == NO_CHANNEL ? m->other_tree : name);
    op.publish.data = dun_buf_view(&data);
    op.publish.tags = dun_slice_str(message.tagged ? "{\"k\":\"v\"}" : "");
    op.publish.options.keep = message.kept;
    if (message.kept) op.publish.options.value_ttl_ms = STORE_TTL_ANNOUNCED + VALUE_TTL_MS;
    m->ops[append(m, &op)].channel = channel;
    dun_buf_deinit(&data);
    list_message(e, message);
}

/* Its data names the operation, so that the oracle knows it also without an offset. */
void log_delete(struct model *m, uint32_t channel, bool if_expired)
{
    struct era *e = &m->eras[m->era];
    uint32_t value = e->value[channel];
    struct message message = {.channel = channel, .op = m->op_count, .deletes = true};
    struct store_op op = {
        .type = STORE_OP_PUBLISH, .origin_boot = 1, .request = if_expired ? 0 : message.op};
    char name[NAME_SIZE], data[NAME_SIZE];
    if (e->head + 1 == SEQ_MAX) return;
    name_write(&m->channels[channel], name);
    snprintf(data, sizeof data, "{\"op\":%u}", message.op);
    op.publish.channel = dun_slice_str(name);
    op.publish.data = dun_slice_str(data);
    op.publish.tags = dun_slice_str(STORE_DELETION_TAGS);
    m->ops[append(m, &op)].channel = channel;
    if (value != 0 &&
        (!if_expired || m->wall_ms - m->ops[e->messages[value].op].time_ms >= VALUE_TTL_MS))
        list_message(e, message);
}

void log_remove_history(struct model *m, uint32_t channel)
{
    struct era *e = &m->eras[m->era];
    char name[NAME_SIZE];
    name_write(&m->channels[channel], name);
    uint32_t op = append_internal(m, STORE_REMOVE_PREFIX, name);
    for (struct message *x = e->messages + 1; x <= e->messages + e->head; x++)
        if (x->channel == channel && x->removed_op == 0) x->removed_op = op;
    e->value[channel] = 0;
}

/* ---- drops ---- */

static void raise_mark_above(struct model *m, const struct name *dropped, uint32_t seq)
{
    struct name name = name_mark_above(dropped);
    size_t size = sizeof name.depth + (size_t)name.depth * sizeof name.levels[0];
    uint32_t i = 0;
    while (i < m->mark_count && memcmp(&m->marks[i].name, &name, size) != 0)
        i++;
    if (i == m->mark_count) m->marks[m->mark_count++] = (struct mark){name, 0};
    if (m->marks[i].seq < seq) m->marks[i].seq = seq;
}

/* A mark covers all that those below it do, so the model's list keeps the ones that have moved up. It
 * also keeps those of a drop that was lost with its era. Both only excuse more gaps. */
void log_drop(struct model *m, uint32_t count)
{
    const struct era *e = &m->eras[m->era];
    struct store_op op = {.type = STORE_OP_DROP, .drop.until_ms = m->wall_ms};
    char names[STORE_DROP_MAX][NAME_SIZE];
    for (; op.drop.count < count && op.drop.count < STORE_DROP_MAX; op.drop.count++) {
        uint32_t channel = below(m, m->channel_count);
        struct mark dropped = {m->channels[channel],
                               e->value[channel] == 0 ? e->newest[channel] : 0};
        if (m->mark_count != 0 && one_in(m, 30)) dropped = m->marks[below(m, m->mark_count)];
        raise_mark_above(m, &dropped.name, dropped.seq);
        name_write(&dropped.name, names[op.drop.count]);
        op.drop.channels[op.drop.count] = dun_slice_str(names[op.drop.count]);
    }
    append(m, &op);
}

/* ---- eras ---- */

/* Barriers stay in the log, as their owners would submit them again. */
void log_begin_era(struct model *m, uint32_t ops_kept)
{
    const struct era *old = &m->eras[m->era];
    struct era *e = &m->eras[++m->era];
    for (uint32_t seq = 1; seq <= old->head && old->messages[seq].op < ops_kept; seq++) {
        struct message message = old->messages[seq];
        if (message.removed_op >= ops_kept) message.removed_op = 0;
        list_message(e, message);
    }
    for (struct op *op = m->ops + ops_kept; op < m->ops + m->op_count; op++) {
        if (op->barrier.peer != NULL) continue;
        dun_blob_unref(op->bytes);
        op->bytes = NULL;
    }
    append(m, &(struct store_op){.type = STORE_OP_EPOCH, .epoch.epoch = FIRST_EPOCH + m->era});
}
