/* store/sessions/table_stream.c: sessions in a group's stream and digest. The declarations are in table.h.
 *   SESSION  [root, user, client, connection, number, will, worker, boot, peer, retired] */
#include "store/sessions/table.h"

enum { SESSION_ELEMENTS = 10 };

void session_write(struct dun_buf *b, const struct session_record *r)
{
    struct session_key key = session_key_of(r);
    const struct session_owner *o = r->owner;
    mp_write_array(b, SESSION_ELEMENTS);
    mp_write_bytes(b, key.root);
    mp_write_bytes(b, key.user);
    mp_write_bytes(b, key.client);
    mp_write_uint(b, r->by_conn.hash);
    mp_write_uint(b, r->number);
    mp_write_bytes(b, dun_blob_text(r->will));
    mp_write_uint(b, o->worker);
    mp_write_uint(b, o->boot);
    mp_write_bytes(b, dun_slice_str(o->peer));
    mp_write_bool(b, o->retired);
}

static bool read_owner(struct mp_reader *in, struct session_table *t, struct session_record *r)
{
    uint64_t worker = mp_read_uint(in), boot = mp_read_uint(in);
    struct dun_slice peer = mp_read_bytes(in, DUN_NAME_MAX);
    bool retired = mp_read_bool(in);
    if (!mp_ok(in) || worker == 0 || !session_set_owner(t, r, worker, boot, peer)) return false;
    r->owner->retired = retired;
    return true;
}

bool session_read(struct mp_reader *in, struct session_table *t)
{
    struct session_key key;
    if (mp_read_array(in, SESSION_ELEMENTS) != SESSION_ELEMENTS) return false;
    key.root = mp_read_bytes(in, DUN_CHANNEL_MAX);
    key.user = mp_read_bytes(in, UINT16_MAX);
    key.client = mp_read_bytes(in, SESSION_CLIENT_MAX);
    uint64_t conn = mp_read_uint(in), number = mp_read_uint(in);
    struct dun_slice will = mp_read_bytes(in, DUN_PAYLOAD_MAX);
    if (!mp_ok(in) || !session_key_is_valid(key) || !session_will_is_valid(key.root, will) ||
        session_find(t, key) != NULL || session_of_conn(t, conn) != NULL)
        return false;
    struct session_record *r = session_add(t, key, conn);
    r->number = number;
    session_set_will(t, r, will);
    return read_owner(in, t, r);
}

uint64_t session_table_digest(const struct session_table *t)
{
    struct dun_buf b = {0};
    uint64_t sum = 0; /* the order of the records does not matter */
    if (t == NULL) return 0;
    DUN_MAP_EACH (r, &t->by_conn, const struct session_record, by_conn) {
        b.len = 0;
        session_write(&b, r);
        sum += store_fixed_hash(dun_buf_view(&b));
    }
    dun_buf_deinit(&b);
    return sum;
}
