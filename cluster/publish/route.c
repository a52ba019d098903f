/* cluster/publish/route.c: a submit goes to its group's primary or, from an edge, to a voter. */
#include "base/assert.h"
#include "cluster/edge/client.h"
#include "cluster/publish/submit.h"
#include "cluster/rules.h"
#include "store/state_memory.h"

/* A message goes up to the voter and down again before its result, at 1 Mbit/s in the worst case. */
enum { EDGE_MS_PER_KIB = 20 };

static struct route_state primary_state(void *ctx, uint32_t group)
{
    const struct admit *admit = ctx;
    const struct vsr *v = admit->groups->at[group];
    bool normal = vsr_status(v) == VSR_NORMAL, majority = admit->peers->hears_majority;
    return (struct route_state){.view = vsr_view(v),
                                .clock_ms = vsr_clock(v),
                                .accepts = majority && identity_allows_reads(admit->identity),
                                .keys_full = store_keys_full(admit->shared->store),
                                .state_full = store_state_full(admit->shared->store),
                                .open = normal,
                                .in_contact = admit->shared->contact,
                                .healthy = majority && !vsr_moving(v),
                                .local = vsr_is_primary(v),
                                .shows_backlog = true,
                                /* A result may just be late while we fetch the group's log. */
                                .may_lose = normal && !vsr_is_primary(v) && !vsr_fetching(v)};
}

static bool primary_send(void *ctx, uint32_t group, const struct submit *s, uint64_t *written)
{
    struct admit *admit = ctx;
    DUN_ASSERT(s->id.after < s->id.number);
    if (vsr_is_primary(admit->groups->at[group]))
        return admit_request(admit, group, &s->id, s->op) == DUN_OK;
    return admit_forward(admit, group, s->id.after, dun_blob_slice(s->op), written) == DUN_OK;
}

static bool primary_arrived(void *ctx, uint32_t group, uint64_t written)
{
    const struct admit *admit = ctx;
    return outbox_arrived(&admit->shared->outbox, vsr_primary(admit->groups->at[group]), written);
}

const struct submit_route route_to_primary = {primary_state, primary_send, primary_arrived};

static struct route_state voter_state(void *client, uint32_t group)
{
    bool ready = edge_client_is_ready(client);
    return (struct route_state){.view.num = edge_client_session(client),
                                .clock_ms = edge_client_clock(client, group),
                                .accepts = ready,
                                .keys_full = edge_client_state(client)->keys_full,
                                .state_full = edge_client_state(client)->state_full,
                                .open = edge_client_session(client) != 0,
                                .in_contact = ready,
                                .healthy = ready,
                                .may_lose = true,
                                .ms_per_kib = EDGE_MS_PER_KIB,
                                .trip_ms = edge_client_trip_ms(client)};
}

static bool voter_send(void *client, uint32_t group, const struct submit *s, uint64_t *written)
{
    struct dun_slice bytes = dun_blob_slice(s->op);
    struct dun_buf mutated = {0};
    struct store_op op;
    DUN_ASSERT(s->id.after < s->id.number);
    if (rules_edge_repeats_as_new(s->sends) && store_op_decode(bytes, &op) == DUN_OK) {
        op.request += DUN_INFLIGHT_MAX;
        store_op_encode(&op, &mutated);
        bytes = dun_buf_view(&mutated);
    }
    bool sent = edge_client_publish(client, group, s->id.after, bytes);
    if (sent) *written = edge_client_written(client);
    dun_buf_deinit(&mutated);
    return sent;
}

static bool voter_arrived(void *client, uint32_t group, uint64_t written)
{
    return edge_client_arrived(client, group, written);
}

const struct submit_route route_to_voter = {voter_state, voter_send, voter_arrived};
