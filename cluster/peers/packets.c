/* cluster/peers/packets.c: packs the groups' frames into packets, and checks incoming headers. */
#include "cluster/peers/peers.h"

#include "base/assert.h"
#include "cluster/schedule.h"

struct label packets_label(const struct peers *peers)
{
    struct label l = {LABEL_PACKET, LABEL_ADRIFT, peers->shared->cluster,
                      peers->local->cluster_name_hash};
    /* Trust sees_history only once we have joined the gossip. Until then we probe nobody, so the
     * members that we know may be long dead. */
    if ((peers->sees_history && swim_joined(peers->swim)) || peers->local->state.ready)
        l.standing = LABEL_SEES_HISTORY;
    if (groups_have_history(peers->groups)) l.standing = LABEL_HAS_HISTORY;
    return l;
}

void packets_send(struct peers *peers, enum node_plane plane, const char *addr, const char *to_name,
                  struct dun_slice head, struct dun_slice body)
{
    struct label l = packets_label(peers);
    effects_packet(peers->effects, plane, addr, to_name, dun_id_is_none(l.cluster) ? NULL : &l,
                   head, body);
}

static void write_header(struct peers *peers, uint32_t to)
{
    DUN_ASSERT(to < peers->shared->replicas.count);
    DUN_ASSERT(to != peers->shared->replicas.self);
    const struct vsr_shared *shared = peers->shared;
    struct flow *flow = &peers->shared->outbox.flows[to];
    struct wire_header h = {.group_count = peers->groups->count,
                            .flags =
                                disks_flags(peers) | (shared->contact ? WIRE_CONTACT : 0u) |
                                (replica_in(peers->groups->wanted_slots, to) ? WIRE_WANTED : 0u) |
                                (peers->local->config.wants_together ? WIRE_TOGETHER : 0U) |
                                (shared->draining ? WIRE_DRAINING : 0U),
                            .id = shared->replicas.ids[shared->replicas.self],
                            .wall_ms = shared->wall_ms,
                            .sent_ms = shared->now_ms,
                            .echo_ms = peers->contacts[to].sent_ms,
                            .to_boot = shared->boots[to],
                            .order = ++peers->packet_order,
                            .sent_bytes = flow->sent,
                            .taken_bytes = flow->received};
    flow->reported = flow->received;
    for (uint32_t i = 0; i < shared->replicas.count; i++)
        if (shared->fresh[i] || shared->usable[i])
            h.heard[h.heard_count++] = shared->replicas.tags[i] << 1 | shared->usable[i];
    wire_write_header(local_scratch(peers->local), &h);
}

/* Peers whose configuration files list different voters must not found a cluster together. */
static bool lists_differ(const struct peers *peers, const struct contact *p)
{
    return p->cluster_hash != peers->local->file_hash && p->cluster_hash != 0 &&
           peers->local->file_hash != 0 && !p->has_history && !peers->shared->has_view;
}

static void send_frames(struct peers *peers, uint32_t to, struct dun_slice frames)
{
    DUN_ASSERT(to != peers->shared->replicas.self);
    const struct contact *p = &peers->contacts[to];
    peers->shared->outbox.flows[to].sent += frames.len;
    if (p->addr[0] == '\0' || !swim_joined(peers->swim)) return;
    if (lists_differ(peers, p) || p->shunned) return;
    write_header(peers, to);
    packets_send(peers, NODE_REPLICATION, p->addr, peers->shared->replicas.names[to],
                 dun_buf_view(&peers->local->scratch), frames);
}

void packets_flush_full(struct peers *peers)
{
    struct outbox *o = &peers->shared->outbox;
    for (uint32_t i = 0; i < o->cut_count; i++)
        send_frames(peers, o->cuts[i].to, outbox_cut_frames(o, i));
    outbox_cuts_done(o);
}

void packets_flush_all(struct peers *peers)
{
    DUN_ASSERT(peers->shared->outbox.cut_count == 0);
    struct outbox *o = &peers->shared->outbox;
    for (uint32_t i = 0; i < peers->shared->replicas.count; i++) {
        struct contact *p = &peers->contacts[i];
        if (i == peers->shared->replicas.self) continue;
        if (p->hello_due && peers->shared->now_ms - p->hello_ms >= NODE_TICK_MS) {
            p->hello_due = false;
            p->hello_ms = peers->shared->now_ms;
            wire_write_hello(outbox_frames(o, i));
        }
        if (o->frames[i].len == 0 && !flow_owes(&o->flows[i])) continue;
        send_frames(peers, i, dun_buf_view(&o->frames[i]));
        outbox_clear(o, i);
    }
}

/* ---- incoming ---- */

bool packets_want_us(struct dun_slice packet)
{
    struct mp_reader r = mp_reader(packet);
    struct wire_header h;
    return wire_read_header(&r, &h) == DUN_OK && (h.flags & WIRE_WANTED) != 0;
}

/* Records the sender's boot and id. On an error, the caller must drop the packet. */
static dun_err check_sender(struct peers *peers, uint32_t from, uint64_t from_boot,
                            const struct wire_header *h)
{
    struct vsr_shared *shared = peers->shared;
    struct contact *p = &peers->contacts[from];
    if (h->group_count != peers->groups->count) {
        p->absence = "other_voters";
        if (dun_log_due(&p->warned, shared->now_ms, CONTACT_WARN_MS))
            dun_log(shared->log, DUN_LOG_ERROR,
                    "cluster_mismatch peer=%s why=\"it has another number of groups\" "
                    "remedy=\"give all peers the same\"",
                    shared->replicas.names[from]);
        return DUN_E_CONFLICT;
    }
    if (p->shunned) return DUN_E_STALE;
    if (lists_differ(peers, p)) return DUN_E_CONFLICT;
    contact_set_boot(peers, from, from_boot);
    if (from_boot != shared->boots[from] || !contact_set_id(peers, from, h->id, h->order))
        return DUN_E_STALE;
    /* Valid boot ids are even. */
    if (h->to_boot % 2 == 0) contact_set_boot(peers, shared->replicas.self, h->to_boot);
    if ((h->flags & WIRE_WANTED) != 0) peers->wanted_ms = groups_stamp(peers->groups);
    return DUN_OK;
}

dun_err packets_read_header(struct peers *peers, uint32_t from, uint64_t from_boot,
                            struct mp_reader *r, struct wire_header *h)
{
    const struct replicas *replicas = &peers->shared->replicas;
    DUN_ASSERT(replica_in(replicas->used, from));
    DUN_ASSERT(from != replicas->self);
    dun_err e = wire_read_header(r, h);
    if (e == DUN_E_VERSION && !peers->contacts[from].shunned)
        contact_note_other_version(peers, replicas->names[from]);
    if (e == DUN_OK) e = check_sender(peers, from, from_boot, h);
    if (e != DUN_OK) return e;
    if (h->to_boot == peers->shared->boots[replicas->self]) {
        contact_note_header(peers, from, h);
        disks_note_header(&peers->contacts[from], h);
    } else {
        peers->contacts[from].hello_due = true; /* so that the sender learns our boot id */
    }
    return DUN_OK;
}
