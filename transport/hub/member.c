/* transport/hub/member.c: see the header. */
#include "transport/hub/member.h"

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

struct hub_tree hub_member_tree(const struct hub_member *members, uint32_t count)
{
    struct hub_tree tree = {0};
    for (uint32_t i = 0; i < count; i++) {
        const struct hub_member *m = &members[i];
        if (!hub_member_live(m)) continue;
        if (m->edge) {
            tree.edges++;
            if (m->ready) tree.ready_sum += dun_name_hash(m->name);
        } else if (tree.replicas < DUN_REPLICAS_MAX) {
            tree.replica_at[tree.replicas++] = (uint16_t)i;
        }
    }
    return tree;
}
