/* store/defrag.c: see the header. */
#include "store/defrag.h"

#include "base/arena.h"
#include "store/backlog/backlog.h"
#include "store/group.h"
#include "store/pattern/tree_blocks.h"
#include "store/retention/retention.h"

enum {
    PACE =
        8, /* A closed region has at most about so many bytes of messages for each byte of holes. */
    TICK_BYTES = 128 << 10
};

/* A message, and the places in which the store has it. */
struct move {
    struct store *store;
    uint32_t group;
    struct store_channel *channel;
    struct store_msg *msg;
    bool in_history, is_value;
    struct msg_entry *owed; /* NULL if no backlog has it */
};

static unsigned count_places(const struct move *move)
{
    /* The history and the backlogs share one reference. */
    return (unsigned)(move->in_history || move->owed != NULL) + (unsigned)move->is_value;
}

/* An owed message can outlive its channel. */
static struct msg_entry *find_owed(const struct move *move, struct dun_slice name)
{
    const struct store *s = move->store;
    const struct backlogs *all = s->groups[move->group].backlogs;
    const struct store_namespace *ns =
        all != NULL ? store_namespace_find(s->namespaces, s->namespace_count, name) : NULL;
    if (ns == NULL) return NULL;
    struct msg_entry *e =
        msg_set_find(backlogs_messages(all, (uint32_t)(ns - s->namespaces)), move->msg->seq);
    return e != NULL && e->msg == move->msg ? e : NULL;
}

/* The message may belong to a reader or to a group that is aside, so none of its pointers is followed. */
static bool claim_message(void *ctx, void *block, void *holder)
{
    struct move *move = ctx;
    struct dun_blob *body = block;
    struct store_msg *m = move->msg = holder != NULL ? holder : (void *)body->data;
    struct dun_slice name = dun_slice(m->channel, m->channel_len);
    if (atomic_load(&body->refs) != 1 || name.len == 0 || name.len > DUN_CHANNEL_MAX) return false;
    move->group = store_group_of(name, move->store->replicated_count);
    const struct store_group *g = &move->store->groups[move->group];
    move->channel = store_group_find(g, store_name_hash(move->store, name), name);
    move->in_history = move->channel != NULL && m->owner == move->channel;
    move->is_value = move->channel != NULL && store_value_of(&g->values, move->channel) == m;
    move->owed = find_owed(move, name);
    return count_places(move) != 0;
}

static void replace_in_history(struct store_group *g, struct store_msg *m, struct store_msg *clone)
{
    struct store_channel *c = clone->owner = m->owner;
    struct store_share *h = &g->shares[c->ns];
    store_channel_replace(c, clone);
    dun_list_insert_after(&m->fifo, &clone->fifo);
    if (c->in_tree) tree_blocks_remove(&g->blocks, &h->msgs, m);
    dun_list_remove(&m->fifo);
    m->owner = NULL;
    DUN_LIST_EACH (w, &g->walks, struct store_walk, link)
        if (w->next[c->ns] == m) w->next[c->ns] = clone;
    for (size_t cut = 0; cut < STORE_CUTS; cut++)
        if (h->cuts[cut] == m) h->cuts[cut] = clone;
}

static void move_message(const struct move *move)
{
    struct store_group *g = &move->store->groups[move->group];
    struct store_msg *clone = store_msg_clone(move->msg);
    if (move->in_history) replace_in_history(g, move->msg, clone);
    if (move->is_value) store_value_replace(&g->values, move->channel, clone);
    if (move->owed != NULL) backlogs_replace(g->backlogs, move->owed, clone);
    atomic_store_explicit(&clone->refs, count_places(move), memory_order_relaxed);
    atomic_store_explicit(&move->msg->refs, 1, memory_order_relaxed);
    store_msg_unref(move->msg);
}

static void move_messages(struct store *s, size_t budget)
{
    for (struct move move = {.store = s}; dun_arena_offer(&budget, claim_message, &move);) {
        /* Under the guard, no reader can take a first reference. */
        struct store_use before = store_group_enter(s, move.group);
        if (atomic_load(&move.msg->refs) == count_places(&move)) move_message(&move);
        store_group_leave(s, move.group, before);
    }
}

void store_defrag_after(struct store *s, const struct store_msg *m)
{
    if (m != NULL) move_messages(s, PACE * store_msg_cost(m));
}

void store_defrag_tick(struct store *s, uint32_t group)
{
    if (s->total.channels == 0) return; /* An edge has only its cache, which spares no messages. */
    if (group == 0) dun_arena_tick();
    move_messages(s, TICK_BYTES);
}
