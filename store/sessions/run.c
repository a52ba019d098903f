/* store/sessions/run.c: see the header. */
#include "store/sessions/run.h"

enum { NOTICES_BYTES = 32 << 10 };

static void add_publish(struct session_run *run, struct dun_slice op, struct dun_slice user,
                        uint64_t since_ms)
{
    mp_write_bytes(run->publishes, op);
    mp_write_bytes(run->publishes, user);
    mp_write_uint(run->publishes, since_ms);
}

void session_publish(struct session_run *run, struct dun_slice channel, struct dun_slice data,
                     struct dun_slice tags)
{
    struct dun_buf bytes = {0};
    struct store_op op = {.type = STORE_OP_PUBLISH,
                          .publish = {.channel = channel, .data = data, .tags = tags}};
    store_op_encode(&op, &bytes);
    add_publish(run, dun_buf_view(&bytes), dun_slice("", 0), 0);
    dun_buf_deinit(&bytes);
}

void session_flush_notices(struct session_run *run)
{
    if (run->notices.len == 0) return;
    session_publish(run, dun_slice(run->channel, run->channel_len), dun_buf_view(&run->notices),
                    dun_slice("", 0));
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

void session_publish_will(struct session_run *run, struct session_record *r, uint64_t since_ms)
{
    if (r->will == NULL) return;
    add_publish(run, dun_blob_slice(r->will), session_key_of(r).user, since_ms);
    session_set_will(run->table, r, dun_slice("", 0));
}
