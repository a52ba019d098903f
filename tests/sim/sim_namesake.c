/* tests/sim/sim_namesake.c: a machine freezes, another one starts under its name, and the first
 * thaws with all that it knew. Both run until one of them notices, and stops. That machine comes back
 * under the name that is free. */
#include "sim.h"

enum { THAW_MS_MAX = 6000 };

static void rename_peer(struct sim *s, struct sim_peer *p, uint32_t name)
{
    p->renamed_us = s->now_us;
    p->name_index = name;
    p->name = s->names[name];
}

void sim_namesake_begin(struct sim *s, uint32_t index)
{
    struct sim_peer *frozen = &s->peers[index], *spare = NULL;
    for (uint32_t i = 0; i < s->o.voters; i++) {
        if (s->peers[i].replaced) return;
        if (i != index && !s->peers[i].up && !s->peers[i].keeps_id) spare = &s->peers[i];
    }
    if (spare == NULL || frozen->paused || !s->formed || !sim_fault_may_go_down(s, index)) return;
    if (!s->o.loss_profile && !sim_change_may_go(s, index)) return; /* its files will not count */
    SIM_COVER(s, NAMESAKES);
    for (uint32_t i = 0; i < s->o.voters; i++)
        s->two_replaced |= s->peers[i].paused && s->peers[i].has_namesake;
    sim_peer_pause(s, index);
    sim_push(s, s->now_us + sim_fault_span_us(s, THAW_MS_MAX), SIM_EV_RESUME, index, 0);
    frozen->replaced = s->gave_up = true;
    s->free_name = spare->name_index;
    sim_disk_erase(spare);
    rename_peer(s, spare, frozen->name_index);
    sim_peer_start(s, spare->index, sim_peer_boot_next(s, spare->index));
    frozen->has_namesake = spare->has_namesake = true;
    sim_loss_check_seats(s);
}

void sim_namesake_gone(struct sim *s, struct sim_peer *p)
{
    for (uint32_t i = 0; i < s->o.voters && p->has_namesake; i++) {
        struct sim_peer *other = &s->peers[i];
        if (other == p || other->name_index != p->name_index) continue;
        /* The frozen machine has outlived its namesake, and an era may have begun without it. */
        s->forked |= other->replaced && other->had[0].member && sim_config_outcast(s, other);
        other->replaced = p->replaced = false;
        rename_peer(s, p, s->free_name);
    }
    p->has_namesake = false;
}

void sim_namesake_stops(struct sim *s, struct sim_peer *p)
{
    SIM_TRACE(s, "%s stops for its namesake", p->name);
    sim_peer_crash(s, p->index, true);
    sim_push(s, s->now_us + sim_fault_span_us(s, s->o.down_ms_max), SIM_EV_START, p->index, 0);
}
