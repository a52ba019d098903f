/* store/sessions/run.c: see the header. */
#include "store/sessions/run.h"

enum { NOTICES_BYTES = 32 << 10 };

void session_flush_notices(struct session_run *run)
{
    struct dun_buf bytes = {0};
    if (run->notices.len == 0) return;
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = dun_slice(run->channel, run->channel_len),
                                      .data = dun_buf_view(&run->notices)}};
    store_op_encode(&op, &bytes);
    mp_write_bytes(run->publishes, dun_buf_view(&bytes));
    mp_write_bytes(run->publishes, dun_slice("", 0));
    dun_buf_deinit(&bytes);
    dun_buf_deinit(&run->notices);
}

void session_notify(struct session_run *run, const struct session_record *r,
                    struct session_entry notice)
{
    char name[DUN_CHANNEL_MAX];
    struct dun_slice channel = session_channel(session_key_of(r).root, r->owner->worker, name);
    if (run->notices.len >= NOTICES_BYTES ||
        !dun_slice_eq(channel, dun_slice(run->channel, run->channel_len)))
        session_flush_notices(run);
    memcpy(run->channel, channel.data, channel.len);
    run->channel_len = channel.len;
    notice.conn = r->by_conn.hash;
    session_entry_write(&run->notices, &notice);
}

void session_publish_will(struct session_run *run, struct session_record *r)
{
    if (r->will == NULL) return;
    mp_write_bytes(run->publishes, dun_blob_slice(r->will));
    mp_write_bytes(run->publishes, session_key_of(r).user);
    session_set_will(run->table, r, dun_slice("", 0));
}
