/* transport/status/member.c: see the header. */
#include "transport/status/member.h"

#include "base/name.h"

#include <stdlib.h>
#include <string.h>

const char *hub_member_role(const struct hub_member *m)
{
    if (m->voter) return "voter";
    if (m->learner) return "learner";
    return m->edge ? "edge" : "none";
}

static int compare_name(const void *name, const void *member)
{
    return strcmp(name, ((const struct hub_member *)member)->name);
}

const struct hub_member *hub_member_find(const struct hub_member *sorted, uint32_t count,
                                         struct dun_slice name)
{
    char text[DUN_NAME_MAX + 1];
    if (name.len == 0 || name.len > DUN_NAME_MAX || memchr(name.data, 0, name.len) != NULL)
        return NULL;
    memcpy(text, name.data, name.len);
    text[name.len] = '\0';
    return count == 0 ? NULL : bsearch(text, sorted, count, sizeof *sorted, compare_name);
}

uint64_t hub_member_lingers(const struct hub_member *m, const struct hub_member *before,
                            bool was_ready, uint64_t until_ms)
{
    bool dead = m->state == SWIM_DEAD;
    if (m->state == SWIM_LEFT || (m->ready && !dead)) return 0;
    if (before == NULL || before->boot != m->boot) return m->ready ? until_ms : 0;
    if (before->lingers_until_ms == 0) return before->ready || m->ready ? until_ms : 0;
    bool has_just_died = dead && before->state != SWIM_DEAD;
    return has_just_died || !was_ready ? until_ms : before->lingers_until_ms;
}

struct hub_member_totals hub_member_totals(const struct hub_member *members, uint32_t count)
{
    struct hub_member_totals totals = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct hub_member *m = &members[i];
        if (m->lingers_until_ms > totals.lingers_until_ms)
            totals.lingers_until_ms = m->lingers_until_ms;
        if (!hub_member_live(m)) continue;
        if (m->edge) {
            totals.edges++;
            if (m->ready) totals.ready_sum += dun_name_hash(m->name);
        } else if (totals.replicas < DUN_REPLICAS_MAX) {
            totals.replica_at[totals.replicas++] = (uint16_t)i;
        }
    }
    return totals;
}
