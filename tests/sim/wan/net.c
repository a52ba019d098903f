/* tests/sim/wan/net.c: see the header. */
#include "tests/sim/wan/net.h"

#include "base/alloc.h"

enum {
    UNACKED_MS = 5000,   /* as LINK_UNACKED_MS */
    REDIAL_MS = 2000,    /* a connection is new for so long, or moving after its last byte */
    OVERHEAD = 150,      /* the seal of a packet, and the headers of TCP/IP */
    DIAL_QUEUE_MAX = 64, /* as LINK_DOWN_QUEUE_MAX */
    BYTES_PER_MBIT = 125 /* in a millisecond */
};

struct wan_connection {
    struct dun_list_node node;
    uint32_t from, to;
    uint32_t dial_left_ms; /* 0: it is established */
    uint32_t count;        /* packets that it was given */
    uint64_t written;      /* bytes of the first packet in the queue */
    uint32_t age_ms, stalled_ms;
    enum node_plane plane;
    bool closed, forgotten;
    struct dun_slist queue;
};

void wan_packet_free(struct wan_packet *p)
{
    dun_blob_unref(p->bytes);
    dun_free(p);
}

static struct wan_packet *pop_packet(struct dun_slist *list)
{
    return DUN_ITEM(dun_slist_pop(list), struct wan_packet, node);
}

static struct wan_packet *due_packet(const struct dun_slist *list, uint64_t now_ms)
{
    struct wan_packet *p = DUN_ITEM(dun_slist_first(list), struct wan_packet, node);
    return p != NULL && p->at_ms <= now_ms ? p : NULL;
}

static void append_packet(struct dun_slist *list, struct wan_packet packet)
{
    struct wan_packet *p = dun_malloc(sizeof *p);
    *p = packet;
    dun_slist_append(list, &p->node);
}

static void drop_packets(struct dun_slist *list)
{
    while (!dun_slist_empty(list))
        wan_packet_free(pop_packet(list));
}

static void destroy_connection(struct wan_connection *c)
{
    drop_packets(&c->queue);
    dun_list_remove(&c->node);
    dun_free(c);
}

void wan_net_deinit(struct wan_net *n)
{
    DUN_LIST_EACH_SAFE (c, &n->connections, struct wan_connection, node)
        destroy_connection(c);
    for (uint32_t from = 0; from < WAN_HOSTS; from++)
        for (uint32_t to = 0; to < WAN_HOSTS; to++)
            drop_packets(&n->arriving[from][to]);
}

static uint32_t trip_ms(const struct wan_net *n, uint32_t from, uint32_t to)
{
    return from == WAN_EDGE || to == WAN_EDGE ? n->link.trip_ms : 0;
}

void wan_net_send(struct wan_net *n, struct wan_packet packet)
{
    struct wan_connection **c = &n->current[packet.from][packet.to][packet.plane];
    if (*c == NULL) {
        *c = dun_malloc(sizeof **c);
        **c = (struct wan_connection){.from = packet.from,
                                      .to = packet.to,
                                      .plane = packet.plane,
                                      .dial_left_ms = 2 * trip_ms(n, packet.from, packet.to) + 2};
        dun_list_append(&n->connections, &(*c)->node);
    }
    if (packet.to == WAN_EDGE && packet.plane == NODE_REPLICATION)
        n->down_bytes += packet.bytes->len;
    if ((*c)->count++ >= DIAL_QUEUE_MAX && (*c)->dial_left_ms != 0)
        dun_blob_unref(packet.bytes);
    else
        append_packet(&(*c)->queue, packet);
}

void wan_net_hang_up(struct wan_net *n, uint32_t from, uint32_t to, enum node_plane plane)
{
    struct wan_connection *c = n->current[from][to][plane];
    if (c == NULL) return;
    n->current[from][to][plane] = NULL;
    c->closed = true;
    if (c->dial_left_ms != 0) destroy_connection(c);
}

void wan_net_redial(struct wan_net *n, uint32_t from, uint32_t to)
{
    const struct wan_connection *c = n->current[from][to][NODE_REPLICATION];
    if (c == NULL || c->age_ms < REDIAL_MS) return;
    if (c->written == 0 || c->stalled_ms >= REDIAL_MS)
        wan_net_hang_up(n, from, to, NODE_REPLICATION);
}

void wan_net_forget(struct wan_net *n, uint32_t host)
{
    DUN_LIST_EACH (c, &n->connections, struct wan_connection, node)
        c->forgotten |= c->dial_left_ms == 0 && (c->from == host || c->to == host);
}

/* The side that has dialled learns of it at @at_ms. */
static void break_connection(struct wan_net *n, struct wan_connection *c, uint64_t at_ms)
{
    struct wan_packet news = {.from = c->to, .to = c->from, .plane = c->plane, .at_ms = at_ms};
    if (!c->closed) n->current[c->from][c->to][c->plane] = NULL;
    if (!c->closed && c->dial_left_ms == 0) append_packet(&n->arriving[c->to][c->from], news);
    destroy_connection(c);
}

void wan_net_reset(struct wan_net *n, uint32_t host, uint64_t now_ms)
{
    n->greets[host] = false;
    for (uint32_t other = 0; other < WAN_HOSTS; other++) {
        drop_packets(&n->arriving[other][host]);
        wan_net_hang_up(n, host, other, NODE_GOSSIP);
        wan_net_hang_up(n, host, other, NODE_REPLICATION);
    }
    DUN_LIST_EACH_SAFE (c, &n->connections, struct wan_connection, node)
        if (c->to == host && !c->forgotten)
            break_connection(n, c, now_ms + trip_ms(n, c->from, host) / 2);
}

static bool has_output(const struct wan_connection *c, uint64_t now_ms)
{
    return due_packet(&c->queue, now_ms) != NULL && c->dial_left_ms == 0;
}

static bool is_sending(const struct wan_net *n, const struct wan_connection *c, uint64_t now_ms)
{
    return has_output(c, now_ms) && !c->forgotten && !n->cut[c->from][c->to];
}

static void transmit(struct wan_net *n, struct wan_connection *c, uint64_t bytes, uint64_t now_ms)
{
    c->written += bytes;
    c->stalled_ms = 0;
    for (struct wan_packet *p; (p = due_packet(&c->queue, now_ms)) != NULL;) {
        if (c->written < p->bytes->len + OVERHEAD) return;
        c->written -= p->bytes->len + OVERHEAD;
        p->at_ms = now_ms + trip_ms(n, c->from, c->to) / 2;
        dun_slist_append(&n->arriving[c->from][c->to], &pop_packet(&c->queue)->node);
    }
    c->written = 0;
}

static uint64_t share_of(uint32_t mbit, uint32_t senders)
{
    return mbit == 0 || senders == 0 ? UINT32_MAX : mbit * BYTES_PER_MBIT / senders;
}

void wan_net_run_one_ms(struct wan_net *n, uint64_t now_ms)
{
    uint32_t down = 0, up = 0;
    DUN_LIST_EACH (c, &n->connections, struct wan_connection, node) {
        if (c->dial_left_ms != 0 && n->greets[c->to] && !n->cut[c->from][c->to]) c->dial_left_ms--;
        c->age_ms += c->dial_left_ms == 0;
        if (!is_sending(n, c, now_ms)) continue;
        down += c->to == WAN_EDGE;
        up += c->from == WAN_EDGE;
    }
    DUN_LIST_EACH_SAFE (c, &n->connections, struct wan_connection, node) {
        if (!is_sending(n, c, now_ms))
            c->stalled_ms += has_output(c, now_ms);
        else if (c->to == WAN_EDGE)
            transmit(n, c, share_of(n->link.down_mbit, down), now_ms);
        else
            transmit(n, c, share_of(c->from == WAN_EDGE ? n->link.up_mbit : 0, up), now_ms);
        if (c->stalled_ms >= UNACKED_MS || (c->closed && dun_slist_empty(&c->queue)))
            break_connection(n, c, now_ms);
    }
}

struct wan_packet *wan_net_take(struct wan_net *n, uint32_t from, uint32_t to, uint64_t now_ms)
{
    struct dun_slist *list = &n->arriving[from][to];
    return due_packet(list, now_ms) == NULL ? NULL : pop_packet(list);
}
