/* cluster/label.c: see the header. */
#include "cluster/label.h"

#include "base/name.h"

void label_write(struct dun_buf *b, const struct label *l)
{
    mp_write_uint(b, LABEL_MAGIC);
    mp_write_uint(b, l->kind);
    mp_write_uint(b, l->standing);
    mp_write_uint(b, l->cluster.hi);
    mp_write_uint(b, l->cluster.lo);
    mp_write_uint(b, l->name_hash);
}

dun_err label_take(struct dun_slice *packet, struct label *out)
{
    *out = (struct label){0};
    if (!label_is_there(*packet)) return DUN_OK;
    struct mp_reader r = mp_reader(*packet);
    (void)mp_read_uint(&r);
    uint64_t kind = mp_read_uint(&r);
    uint64_t standing = mp_read_uint(&r);
    struct dun_id cluster = {.hi = mp_read_uint(&r)};
    cluster.lo = mp_read_uint(&r);
    uint64_t name_hash = mp_read_uint(&r);
    if (!mp_ok(&r) || kind >= LABEL_KIND_COUNT || standing >= LABEL_STANDING_COUNT ||
        (kind == LABEL_PACKET && dun_id_is_none(cluster)))
        return DUN_E_MALFORMED;
    *out = (struct label){(enum label_kind)kind, (enum label_standing)standing, cluster, name_hash};
    *packet = dun_slice(r.p, (size_t)(r.end - r.p));
    return DUN_OK;
}

struct dun_id label_cluster_of(struct dun_slice packet)
{
    struct label l;
    return label_take(&packet, &l) == DUN_OK ? l.cluster : (struct dun_id){0, 0};
}

void label_write_notice(struct dun_buf *b, const struct label_notice *n)
{
    mp_write_uint(b, n->token);
    mp_write_bytes(b, dun_slice_str(n->addr));
    mp_write_bytes(b, dun_slice_str(n->name));
    mp_write_bytes(b, dun_slice_str(n->voters));
    mp_write_uint(b, n->messages);
    mp_write_bool(b, n->lists_recipient);
}

static void read_text(struct mp_reader *r, char *to, size_t size)
{
    struct dun_slice text = mp_read_bytes(r, size - 1);
    for (size_t i = 0; i < text.len; i++) {
        r->failed |=
            text.data[i] <= ' ' || text.data[i] > '~' || strchr("\"\\", text.data[i]) != NULL;
        to[i] = (char)text.data[i];
    }
    to[text.len] = '\0';
}

dun_err label_read_notice(struct dun_slice bytes, struct label_notice *out)
{
    struct mp_reader r = mp_reader(bytes);
    uint64_t token = mp_read_uint(&r);
    out->token = (uint32_t)token;
    read_text(&r, out->addr, sizeof out->addr);
    read_text(&r, out->name, sizeof out->name);
    read_text(&r, out->voters, sizeof out->voters);
    out->messages = mp_read_uint(&r);
    out->lists_recipient = mp_read_bool(&r);
    /* A later release may add fields. */
    return mp_ok(&r) && token <= UINT32_MAX && out->addr[0] != '\0' ? DUN_OK : DUN_E_MALFORMED;
}

uint64_t label_name_hash(const char *name)
{
    return name == NULL || name[0] == '\0' ? 0 : dun_name_hash(name) | 1;
}
