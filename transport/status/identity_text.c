/* transport/status/identity_text.c: see the header. */
#include "transport/status/identity_text.h"

#include <inttypes.h>
#include <stdio.h>

static void add_age(struct dun_buf *b, uint64_t age_ms)
{
    uint64_t minutes = age_ms / 60000, hours = minutes / 60;
    if (hours >= 48)
        dun_buf_printf(b, "%" PRIu64 " days", hours / 24);
    else
        dun_buf_printf(b, "%" PRIu64 " %s", hours >= 2 ? hours : minutes, hours >= 2 ? "h" : "min");
}

static void add_cluster(struct dun_buf *b, struct dun_id id, uint64_t age_ms, const char *name,
                        const char *voters)
{
    char text[DUN_ID_TEXT_SIZE];
    if (dun_id_is_none(id)) {
        dun_buf_str(b, "a cluster without an id");
    } else {
        dun_buf_printf(b, "cluster %s, ", dun_id_text(id, text));
        add_age(b, age_ms);
        dun_buf_str(b, " old");
    }
    if (name[0] != '\0') dun_buf_printf(b, ", named %s", name);
    if (voters[0] != '\0') dun_buf_printf(b, ", with the voters %s", voters);
}

const char *identity_describe(const struct node_status *n, char out[IDENTITY_TEXT_MAX])
{
    const struct other_cluster *o = &n->identity.other;
    struct dun_buf b = {0}, voters = {0};
    for (uint32_t k = 0; k < n->change.names.count; k++)
        dun_buf_printf(&voters, "%s%s", k == 0 ? "" : ",", n->change.names.at[k]);
    dun_buf_byte(&voters, 0);
    dun_buf_str(&b, "this peer is in ");
    add_cluster(&b, n->identity.id, n->identity.age_ms, n->identity.name,
                (const char *)voters.data);
    if (!n->edge.cached)
        dun_buf_printf(&b, ", and holds %" PRIu64 " messages", n->identity.messages);
    dun_buf_printf(&b, "; %s", o->peer);
    if (o->notice.addr[0] != '\0') dun_buf_printf(&b, " at %s", o->notice.addr);
    dun_buf_str(&b, " is in ");
    add_cluster(&b, o->label.cluster, n->identity.other_age_ms, o->notice.name, o->notice.voters);
    if (o->notice.addr[0] != '\0' && o->label.standing == LABEL_HAS_HISTORY)
        dun_buf_printf(&b, ", and holds %" PRIu64 " messages", o->notice.messages);
    (void)snprintf(out, IDENTITY_TEXT_MAX, "%.*s", (int)b.len, (const char *)b.data);
    dun_buf_deinit(&b);
    dun_buf_deinit(&voters);
    return out;
}

const char *identity_remedy(const struct node_status *n)
{
    if (n->identity.stray)
        return "to keep this peer's history, stop the others, give each its own files back or run "
               "dunlin store reset on its directory, and start them; to take theirs, do that here, "
               "which without store.dir is just a restart; join should name voters";
    if (n->change.other_cluster[0] != '\0' && n->identity.other.peer[0] == '\0')
        return "stop all peers of the side that is to go; if they are to join the other, run "
               "dunlin store reset on each data directory, and start them again";
    if (n->change.other_cluster[0] != '\0')
        return "if that is another installation, correct join, and give each its cluster.name; "
               "else stop all peers of the cluster that is to go, run dunlin store reset on each "
               "data directory, and start them again";
    return "no data is shared; if it lasts, correct join or cluster.name, here or there";
}
