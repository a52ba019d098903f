/* cluster/swim/swim_out.c: the bounded results of a step and what did not fit.
 * Why: a caller gets plain arrays of fixed size; a step that produces more
 * (leaving a large cluster) hands the rest out at the next tick, due at once.
 * (1) Events are never dropped: packets are refused before the queue of events
 *     can outgrow its bound. Packets may be dropped: SWIM expects loss.
 * (2) What was given lives until the next step. */
#include "base/alloc.h"
#include "base/assert.h"
#include "cluster/swim/swim_internal.h"

static void packets_free(struct dun_slist *packets)
{
    while (!dun_slist_empty(packets)) {
        struct swim_queued_packet *p =
            DUN_ITEM(dun_slist_pop(packets), struct swim_queued_packet, link);
        dun_buf_deinit(&p->bytes);
        dun_free(p);
    }
}

static void events_free(struct dun_slist *events)
{
    while (!dun_slist_empty(events))
        dun_free(DUN_ITEM(dun_slist_pop(events), struct swim_queued_event, link));
}

void swim_out_deinit(struct swim *s)
{
    packets_free(&s->packets);
    packets_free(&s->packets_given);
    events_free(&s->events);
    events_free(&s->events_given);
}

void swim_out_clear(struct swim *s)
{
    packets_free(&s->packets_given);
    events_free(&s->events_given);
    s->out.packet_count = 0;
    s->out.event_count = 0;
}

struct swim_member swim_view(const struct swim *s, const struct swim_node *n)
{
    return (struct swim_member){
        .name = n->name,
        .addr = n->addr,
        .meta = dun_slice(n->meta, n->meta_len),
        .boot = n->claim.boot,
        .incarnation = n->claim.incarnation,
        .state = n->claim.state,
        .trip_ms = swim_trip_guess_ms(s, n),
    };
}

void swim_out_fill(struct swim *s)
{
    DUN_ASSERT(s->out.packet_count == 0 && s->out.event_count == 0);
    while (!dun_slist_empty(&s->packets) && s->out.packet_count < SWIM_OUT_PACKETS_MAX) {
        struct swim_queued_packet *p =
            DUN_ITEM(dun_slist_pop(&s->packets), struct swim_queued_packet, link);
        s->packets_queued--;
        dun_slist_prepend(&s->packets_given, &p->link);
        uint32_t i = s->out.packet_count++;
        s->out.packets[i].addr = p->addr;
        s->out.packets[i].to_name = p->to_name;
        s->out.packets[i].bytes = dun_buf_view(&p->bytes);
    }
    while (!dun_slist_empty(&s->events) && s->out.event_count < SWIM_OUT_EVENTS_MAX) {
        struct swim_queued_event *e =
            DUN_ITEM(dun_slist_pop(&s->events), struct swim_queued_event, link);
        s->events_queued--;
        dun_slist_prepend(&s->events_given, &e->link);
        uint32_t i = s->out.event_count++;
        s->out.events[i].type = e->type;
        s->out.events[i].member = swim_view(s, &e->node);
    }
}

void swim_out_event(struct swim *s, enum swim_event_type type, const struct swim_node *n)
{
    struct swim_queued_event *e = dun_malloc(sizeof *e);
    e->link = (struct dun_slist_node){0};
    e->type = type;
    e->node = *n;
    dun_slist_append(&s->events, &e->link);
    s->events_queued++;
}

void swim_out_packet(struct swim *s, const char *addr, const char *to_name, struct dun_buf bytes)
{
    if (s->packets_queued >= SWIM_PACKETS_QUEUED_MAX) {
        dun_buf_deinit(&bytes);
        return;
    }
    struct swim_queued_packet *p = dun_malloc(sizeof *p);
    p->link = (struct dun_slist_node){0};
    swim_copy(p->addr, sizeof p->addr, dun_slice_str(addr));
    swim_copy(p->to_name, sizeof p->to_name, dun_slice_str(to_name));
    p->bytes = bytes;
    dun_slist_append(&s->packets, &p->link);
    s->packets_queued++;
}
