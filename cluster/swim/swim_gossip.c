/* cluster/swim/swim_gossip.c: dissemination of changes by piggyback.
 * Why: changes travel on packets that are sent anyway, the ones sent least often first, and each a
 * bounded number of times.
 * Source: SWIM (DSN 2002), sections 3.2 and 4.1; Lifeguard (2018), section IV-C.
 * (1) tx_left starts at the limit when a claim changes and only falls after.
 * (2) A member that we hold for suspect or dead learns so from every packet that we send to it. A
 *     member that knows an old state of ours gets the present one with our answer (Lifeguard's
 *     buddy system). Both come before other changes, and do not count as dissemination.
 * (3) gossip_count == members with tx_left > 0, and push_count likewise. swim_check() asserts it.
 * (4) A change is also pushed in packets of its own. In a large cluster that ends after
 *     SWIM_GOSSIP_PUSHES transmissions: all but e^-6 of the members then know it, and the probes
 *     carry it to the rest. Further pushes would load every member just when one has failed. */
#include "base/assert.h"
#include "cluster/swim/swim_internal.h"

uint32_t swim_gossip_limit(uint32_t n, uint32_t mult)
{
    uint32_t bits = 0; /* ceil(log2(n + 1)): the bits that n takes */
    for (uint32_t rest = n; rest != 0; rest >>= 1)
        bits++;
    return mult * bits;
}

void swim_gossip_cancel(struct swim *s, struct swim_node *n)
{
    if (n->tx_left == 0) return;
    DUN_ASSERT(s->gossip_count > 0);
    s->push_count -= n->push_left > 0;
    n->tx_left = n->push_left = 0;
    s->gossip_count--;
}

/* Is there a live member besides ourselves and @n? (@n learns of its own state as a buddy.) */
static bool others_live(const struct swim *s, const struct swim_node *n)
{
    uint32_t others = s->live_count - swim_up(s->self->claim.state) - swim_up(n->claim.state);
    return others > 0;
}

void swim_gossip_queue(struct swim *s, struct swim_node *n)
{
    /* While we join, the others already know what we learn from them, and we say nothing of
     * ourselves. */
    if (s->join != SWIM_JOIN_DONE) return;
    if (n != s->self && !others_live(s, n)) {
        swim_gossip_cancel(s, n);
        return;
    }
    if (n->tx_left == 0) s->gossip_count++;
    n->tx_left = swim_gossip_limit(s->live_count, s->config.retransmit_mult);
    DUN_ASSERT(n->tx_left > 0);
    if (n->push_left == 0) s->push_count++;
    bool pushes_all = swim_rings_hold_all(s) || n->tx_left < SWIM_GOSSIP_PUSHES;
    n->push_left = pushes_all ? n->tx_left : SWIM_GOSSIP_PUSHES;
}

/* false: no room, @b is as before. */
static bool add(struct dun_buf *b, size_t room, const struct swim_node *n)
{
    size_t before = b->len;
    swim_wire_write_entry(b, n, n->claim.state == SWIM_ALIVE);
    if (b->len <= room) return true;
    b->len = before;
    return false;
}

struct news {
    struct swim_node *node;
    uint32_t tx_left, index; /* of the same age the lower index: total, so a run replays */
};

/* Removes the change that was sent least often from @news and returns it. */
static struct swim_node *take_least_sent(struct news *news, uint32_t *count)
{
    DUN_ASSERT(*count > 0);
    uint32_t best = 0;
    for (uint32_t i = 1; i < *count; i++) {
        const struct news *x = &news[i], *y = &news[best];
        if (x->tx_left > y->tx_left || (x->tx_left == y->tx_left && x->index < y->index)) best = i;
    }
    struct swim_node *n = news[best].node;
    news[best] = news[--*count];
    return n;
}

/* Does not sort, and does not try all: when many members join at once, each of them is a change,
 * and a packet has room for a few. */
static uint32_t collect_news(struct swim *s, struct dun_buf *b, size_t room, const char *to_name)
{
    struct news news[DUN_PEERS_MAX];
    uint32_t count = 0, added = 0, misses = 0;
    for (uint32_t i = 0; i < s->node_count && count < s->gossip_count; i++) {
        struct swim_node *n = s->nodes[i];
        if (n->tx_left > 0) news[count++] = (struct news){n, n->tx_left, i};
    }
    while (count > 0 && misses < SWIM_GOSSIP_MISSES_MAX) {
        struct swim_node *n = take_least_sent(news, &count);
        if (strcmp(n->name, to_name) == 0) continue;
        if (n == s->self && s->send_self) continue; /* collect() has added it */
        if (!add(b, room, n)) {
            misses++;
            continue;
        }
        added++;
        if (--n->tx_left == 0) s->gossip_count--;
        if (n->push_left > 0 && --n->push_left == 0) s->push_count--;
    }
    return added;
}

static uint32_t collect(struct swim *s, struct dun_buf *b, size_t room, const char *to_name)
{
    uint32_t added = 0;
    const struct swim_node *to = swim_member_get(s, dun_slice_str(to_name));
    if (to != NULL && to != s->self && to->claim.state != SWIM_ALIVE) added += add(b, room, to);
    if (s->send_self && s->join == SWIM_JOIN_DONE) added += add(b, room, s->self);
    if (s->gossip_count > 0) added += collect_news(s, b, room, to_name);
    return added;
}

static bool carries_gossip(enum swim_packet_type type)
{
    switch (type) {
    case SWIM_PING:
    case SWIM_ACK:
    case SWIM_PING_REQ:
    case SWIM_GOSSIP: return true;
    case SWIM_NACK:
    case SWIM_PUSH_PULL:
    case SWIM_PUSH_PULL_REPLY:
    case SWIM_WHO:
    case SWIM_WHO_ACK: return false;
    }
    DUN_UNREACHABLE();
}

void swim_send(struct swim *s, const char *addr, const char *to_name, struct swim_packet *p)
{
    DUN_ASSERT(addr[0] != '\0');
    struct dun_buf entries = {0}, bytes = {0};
    p->from_addr = dun_slice_str(s->self->addr);
    if (carries_gossip(p->type)) {
        p->entry_count = collect(s, &entries, SWIM_PACKET_MAX - SWIM_HEADER_BYTES_MAX, to_name);
        p->entries = dun_buf_view(&entries);
    }
    if (p->type != SWIM_GOSSIP || p->entry_count > 0) {
        swim_wire_write(&bytes, p);
        if (carries_gossip(p->type)) DUN_ASSERT(bytes.len <= SWIM_PACKET_MAX);
        swim_out_packet(s, addr, to_name, bytes);
    }
    dun_buf_deinit(&entries);
}

void swim_gossip_warn(struct swim *s, const struct swim_node *n, const struct swim_entry *e)
{
    struct dun_buf entry = {0}, bytes = {0};
    struct swim_node accused = *n;
    accused.claim = e->claim;
    swim_copy(accused.origin, sizeof accused.origin, e->origin);
    swim_wire_write_entry(&entry, &accused, false);
    swim_wire_write(&bytes, &(struct swim_packet){.type = SWIM_GOSSIP,
                                                  .from_addr = dun_slice_str(s->self->addr),
                                                  .entry_count = 1,
                                                  .entries = dun_buf_view(&entry)});
    swim_out_packet(s, n->addr, n->name, bytes);
    dun_buf_deinit(&entry);
}

uint32_t swim_gossip_interval_ms(const struct swim *s)
{
    uint32_t third = s->config.probe_interval_ms / 3;
    return third == 0 ? 1 : third;
}

void swim_gossip_flush(struct swim *s)
{
    DUN_ASSERT(s->gossip_count <= s->node_count);
    if (s->push_count == 0 || s->now_ms < s->gossip_next_ms) return;
    if (s->join != SWIM_JOIN_DONE || s->self->claim.state == SWIM_LEFT) return;
    struct swim_node *to[SWIM_GOSSIP_FANOUT];
    uint32_t count = swim_member_pick(s, SWIM_AMONG_NEIGHBOURS, SWIM_GOSSIP_FANOUT, NULL, to);
    for (uint32_t i = 0; i < count; i++)
        swim_send(s, to[i]->addr, to[i]->name, &(struct swim_packet){.type = SWIM_GOSSIP});
    s->gossip_next_ms = s->now_ms + swim_gossip_interval_ms(s);
}
