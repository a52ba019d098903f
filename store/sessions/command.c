/* store/sessions/command.c: see the header. */
#include "store/sessions/command.h"

#include "base/assert.h"
#include "store/internal_channels.h"

#include <inttypes.h>
#include <stdio.h>

enum { NUMBERS_MAX = 7, TEXTS_MAX = 4 };

#define AT(member) offsetof(struct session_entry, member)
/* Each list ends at its first 0, which is the offset of no field but the type. */
static const struct fields {
    uint8_t numbers[NUMBERS_MAX], texts[TEXTS_MAX];
} fields[SESSION_ENTRY_TYPES] = {
    [SESSION_ATTACH] = {{AT(worker), AT(flags), AT(expiry_s), AT(delay_s)},
                        {AT(peer), AT(user), AT(client), AT(will)}},
    [SESSION_DETACH] = {{AT(conn), AT(flags), AT(expiry_s), AT(sent_to)}, {0}},
    [SESSION_RETIRE] = {{AT(worker)}, {0}},
    [SESSION_REMOVE] = {{0}, {AT(user), AT(client)}},
    [SESSION_PRUNE] = {{AT(options), AT(expiry_s), AT(id)}, {AT(user)}},
    [SESSION_DUE] = {{AT(conn)}, {0}},
    [SESSION_SAVE] = {{AT(conn), AT(id), AT(flags), AT(seq)}, {0}},
    [SESSION_SAVE_SLOT] = {{AT(conn), AT(id), AT(flags), AT(seq), AT(sent_to), AT(slot), AT(lease)},
                           {0}},
    [SESSION_SUBSCRIBE] = {{AT(conn), AT(id), AT(flags), AT(seq), AT(options), AT(identifier)},
                           {AT(filter)}},
    [SESSION_UNSUBSCRIBE] = {{AT(id)}, {0}},
    [SESSION_RELEASE] = {{AT(id)}, {0}},
    [SESSION_TAKEN_OVER] = {{AT(conn)}, {0}},
    [SESSION_REMOVED] = {{AT(conn)}, {0}},
    [SESSION_UNRELEASED] = {{AT(conn), AT(id)}, {0}},
    [SESSION_RESUMED] = {{AT(conn), AT(flags), AT(seq), AT(sent_to)}, {0}},
    [SESSION_LENT] = {{AT(conn), AT(id), AT(slot), AT(lease), AT(seq), AT(sent_to)}, {0}},
    [SESSION_RECALLED] = {{AT(conn), AT(id), AT(slot)}, {0}},
    [SESSION_SAVE_WINDOW] = {{AT(conn), AT(id), AT(flags), AT(seq), AT(sent_to)}, {AT(window)}},
    [SESSION_WINDOW] = {{AT(conn), AT(id), AT(sent_to)}, {AT(window)}},
    [SESSION_SAVE_OFFERED] = {{AT(conn), AT(id), AT(flags), AT(seq), AT(slot), AT(lease)},
                              {AT(window)}},
    [SESSION_ADOPTED] = {{AT(conn), AT(id), AT(slot), AT(lease)}, {AT(window)}},
    [SESSION_BUSY] = {{AT(conn), AT(id), AT(options)}, {0}},
    [SESSION_REPLACE] = {{AT(worker), AT(flags), AT(expiry_s), AT(delay_s), AT(conn)},
                         {AT(peer), AT(user), AT(client), AT(will)}},
    [SESSION_LEAVE] = {{AT(conn), AT(flags), AT(expiry_s), AT(sent_to), AT(reason), AT(delay_s),
                        AT(ago_ms)},
                       {0}},
    [SESSION_ANNOUNCE] = {{0}, {AT(filter)}},
    [SESSION_ROUTE_CLAIM] = {{AT(conn), AT(id), AT(flags), AT(seq)},
                             {AT(peer), AT(client), AT(filter)}},
    [SESSION_ROUTE_SAVE] = {{AT(id), AT(flags), AT(seq)}, {AT(window)}},
    [SESSION_ROUTE_DROP] = {{AT(conn), AT(id)}, {AT(client)}},
};
#undef AT

void session_entry_write(struct dun_buf *b, const struct session_entry *e)
{
    const struct fields *f = &fields[e->type];
    const char *base = (const char *)e;
    mp_write_uint(b, e->type);
    for (size_t i = 0; i < NUMBERS_MAX && f->numbers[i] != 0; i++)
        mp_write_uint(b, *(const uint64_t *)(base + f->numbers[i]));
    for (size_t i = 0; i < TEXTS_MAX && f->texts[i] != 0; i++)
        mp_write_bytes(b, *(const struct dun_slice *)(base + f->texts[i]));
}

bool session_entry_read(struct mp_reader *r, struct session_entry *out)
{
    if (mp_at_end(r)) return false;
    uint64_t type = mp_read_uint(r);
    r->failed |= type == 0 || type >= SESSION_ENTRY_TYPES;
    if (r->failed) return false;
    const struct fields *f = &fields[type];
    char *base = (char *)out;
    *out = (struct session_entry){.type = (enum session_entry_type)type};
    for (size_t i = 0; i < NUMBERS_MAX && f->numbers[i] != 0; i++)
        *(uint64_t *)(base + f->numbers[i]) = mp_read_uint(r);
    for (size_t i = 0; i < TEXTS_MAX && f->texts[i] != 0; i++)
        *(struct dun_slice *)(base + f->texts[i]) = mp_read_bytes(r, DUN_PAYLOAD_MAX);
    return mp_ok(r);
}

void session_delivery_write(struct dun_buf *window, struct session_delivery d)
{
    mp_write_uint(window, d.offset);
    mp_write_uint(window, (uint64_t)d.packet_id << 1 | d.is_value);
}

bool session_delivery_read(struct mp_reader *window, struct session_delivery *out)
{
    if (mp_at_end(window)) return false;
    uint64_t offset = mp_read_uint(window), rest = mp_read_uint(window);
    window->failed |= offset == 0 || rest >> 1 > UINT16_MAX;
    *out = (struct session_delivery){offset, (uint16_t)(rest >> 1), (rest & 1) != 0};
    return mp_ok(window);
}

struct dun_slice session_channel(struct dun_slice root, uint64_t worker, char out[DUN_CHANNEL_MAX])
{
    DUN_ASSERT(root.len <= DUN_NAME_MAX + 1);
    memcpy(out, root.data, root.len);
    int n = snprintf(out + root.len, DUN_CHANNEL_MAX - root.len, "%s%" PRIx64, STORE_SESSION_BRANCH,
                     worker);
    return dun_slice(out, root.len + (size_t)n);
}
