/* transport/hub/bus/relay.c: see the header. */
#include "transport/hub/bus/relay.h"

#include <sodium.h>

/* Only the other peer can tell whether a key is right, so strangers could fill the link to it. Long
 * posts therefore share a budget. Short ones, such as pongs, are not held up by them. */
enum { SHORT_MAX = 1024, LONG_BYTES_A_SECOND = 8 << 20 };
enum { CONFIRM_MS = 5000 }; /* The SDKs give a command this long. */

static uint64_t hash_of(const struct hub *h, const uint8_t *key)
{
    return hub_hash(h, dun_slice(key, RELAY_KEY_BYTES));
}

struct relay *relay_create(struct session *s)
{
    struct relay *r = dun_calloc(1, sizeof *r);
    r->s = s;
    randombytes_buf(r->key, sizeof r->key);
    dun_map_insert(&s->hub->relays, &r->node, hash_of(s->hub, r->key));
    return r;
}

void relay_destroy(struct relay *r)
{
    if (r != NULL) dun_map_remove(&r->s->hub->relays, &r->node);
    dun_free(r);
}

static bool has_key(const struct dun_map_node *node, const void *key)
{
    return sodium_memcmp(DUN_CONTAINER(node, struct relay, node)->key, key, RELAY_KEY_BYTES) == 0;
}

struct session *relay_find(const struct hub *h, const uint8_t key[RELAY_KEY_BYTES])
{
    struct dun_map_node *n = dun_map_find(&h->relays, hash_of(h, key), has_key, key);
    return n == NULL ? NULL : DUN_CONTAINER(n, struct relay, node)->s;
}

bool relay_read_key(struct dun_slice text, uint8_t key[RELAY_KEY_BYTES])
{
    return text.len == 2 * RELAY_KEY_BYTES &&
           sodium_hex2bin(key, RELAY_KEY_BYTES, (const char *)text.data, text.len, NULL, NULL,
                          NULL) == 0;
}

/* false: the session is not at this worker. */
static bool post_here(struct hub *h, const uint8_t *key, struct dun_slice commands)
{
    struct session *s = relay_find(h, key);
    if (s != NULL) session_post(s, commands);
    return s != NULL;
}

static bool spend(struct hub *h, size_t bytes)
{
    return bytes <= SHORT_MAX || dun_rate_window_take(&h->relayed, (uint32_t)session_now_s(h),
                                                      bytes, LONG_BYTES_A_SECOND);
}

dun_err relay_send(struct hub *h, struct dun_slice peer, const uint8_t key[RELAY_KEY_BYTES],
                   struct dun_slice commands)
{
    struct dun_buf b = {0};
    if (commands.len > RELAY_COMMANDS_MAX) return DUN_E_TOO_BIG;
    if (post_here(h, key, commands)) return DUN_OK;
    const struct hub_member *to = h->ops.member(h->ops.ctx, peer);
    if (to == NULL) return DUN_E_UNKNOWN;
    if (!spend(h, commands.len)) return DUN_E_OVERLOADED;
    bus_begin(&b, BUS_RELAY);
    mp_write_bytes(&b, dun_slice(key, RELAY_KEY_BYTES));
    mp_write_bytes(&b, commands);
    dun_err e = bus_send(h, to->name, &b);
    dun_buf_deinit(&b);
    return e;
}

bool relay_confirm(struct session *s, struct dun_slice peer, const uint8_t key[RELAY_KEY_BYTES],
                   request_handler done)
{
    struct hub *h = s->hub;
    struct dun_buf b = {0};
    const struct hub_member *to =
        relay_find(h, key) == NULL ? h->ops.member(h->ops.ctx, peer) : NULL;
    if (to == NULL) return false;
    bus_begin(&b, BUS_RELAY_ASK);
    mp_write_bytes(&b, dun_slice(key, RELAY_KEY_BYTES));
    mp_write_uint(&b, request_begin(s, BUS_RELAY_TAKEN, CONFIRM_MS, done));
    bus_cast(h, to->name, &b);
    dun_buf_deinit(&b);
    return true;
}

/* The bus keeps the order, so no command that was sent before the question is still on its way. */
static void on_ask(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    struct dun_buf b = {0};
    struct dun_slice key = mp_read_bytes(r, RELAY_KEY_BYTES);
    uint64_t id = mp_read_uint(r);
    if (!mp_at_end(r) || key.len != RELAY_KEY_BYTES || relay_find(h, key.data) == NULL) return;
    bus_begin(&b, BUS_RELAY_TAKEN);
    mp_write_uint(&b, id);
    bus_cast(h, from_peer, &b);
    dun_buf_deinit(&b);
}

static void on_taken(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    (void)from_peer;
    struct session *s = request_find(h, BUS_RELAY_TAKEN, mp_read_uint(r));
    if (s != NULL && mp_at_end(r)) request_complete(s);
}

static void on_commands(struct hub *h, const char *from_peer, struct mp_reader *r)
{
    (void)from_peer;
    struct dun_slice key = mp_read_bytes(r, RELAY_KEY_BYTES);
    struct dun_slice commands = mp_read_bytes(r, RELAY_COMMANDS_MAX);
    if (mp_at_end(r) && key.len == RELAY_KEY_BYTES) post_here(h, key.data, commands);
}

void relay_listen(struct hub *h)
{
    bus_listen(h, BUS_RELAY, on_commands);
    bus_listen(h, BUS_RELAY_ASK, on_ask);
    bus_listen(h, BUS_RELAY_TAKEN, on_taken);
}
