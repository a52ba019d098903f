/* transport/presence/join.c: see the header. */
#include "transport/presence/join.h"

#include "transport/hub/bus/bus.h"
#include "transport/hub/cursor/send.h"
#include "transport/hub/options.h"
#include "transport/presence/freshness.h"
#include "transport/presence/query.h"
#include "transport/presence/row.h"

enum {
    PUSH_SIZE = 256,          /* of a join or leave, usually */
    JOIN_OUT_MAX = 256 * 1024 /* a client with more unsent bytes misses joins and leaves */
};

/* Pushes to the subscribers of this worker, but not to @except. */
static void push(struct hub *h, struct dun_slice channel, const struct hub_client *who, bool joined,
                 const struct session *except)
{
    struct hub_channel *c = hub_find(h, channel);
    struct hub_encoded encoded = {0};
    bool pushed = false;
    for (struct sub *sub = sub_first_with_joins(c); sub != NULL; sub = sub_next_with_joins(sub)) {
        struct session *s = sub->owner;
        if (!join_is_present(sub) || s == except || s->out_bytes > JOIN_OUT_MAX ||
            s->encoding->joined == NULL)
            continue;
        struct dun_blob **blob = hub_encoded(&encoded, s->encoding, false);
        if (*blob == NULL) {
            struct dun_buf b = {0};
            dun_blob_begin(&b, PUSH_SIZE);
            s->encoding->joined(s->encoding, channel, who, joined, &b);
            *blob = dun_blob_take(&b);
        }
        freshness_push(sub, *blob);
        pushed = true;
    }
    if (pushed) query_outdate(h, channel);
    hub_encoded_deinit(&encoded);
}

static void cast_join(struct hub *h, const char *to_name, struct dun_slice channel,
                      const struct hub_client *who, bool joined)
{
    struct dun_buf b = {0};
    bus_begin(&b, joined ? BUS_JOIN : BUS_LEAVE);
    mp_write_bytes(&b, channel);
    row_write_client(&b, who);
    bus_cast(h, to_name, &b);
    dun_buf_deinit(&b);
}

void join_tell_all(const struct sub *sub, const struct hub_client *who, bool joined)
{
    struct hub *h = sub->owner->hub;
    struct dun_slice channel = hub_channel_name(sub->channel);
    push(h, channel, who, joined, joined ? NULL : sub->owner);
    cast_join(h, NULL, channel, who, joined);
}

void join_tell_peer(struct hub *h, struct dun_slice channel, const struct hub_client *who,
                    bool joined)
{
    push(h, channel, who, joined, NULL);
    cast_join(h, h->options->name, channel, who, joined);
}

static void on_announcement(struct hub *h, bool joined, struct mp_reader *r)
{
    struct dun_slice channel = mp_read_bytes(r, DUN_CHANNEL_MAX);
    struct hub_client who = row_read_client(r);
    if (mp_at_end(r) && row_client_ok(&who)) push(h, channel, &who, joined, NULL);
}

void join_on_join(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    (void)from_peer;
    on_announcement(h, true, r);
}

void join_on_leave(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    (void)from_peer;
    on_announcement(h, false, r);
}
