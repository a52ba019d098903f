/* tests/protobuf/say.c: says how the server reads commands, for compare.py.
 * Input: messages, each behind its length (4 bytes, little-endian). Output: a line for each:
 * "malformed", "bad", or the id, the type, and the members that are not empty, as NAME=VALUE; texts
 * and bytes in hexadecimal. */
#include "base/assert.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/payload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void say(const char *name, struct dun_slice bytes)
{
    if (bytes.len == 0) return;
    printf(" %s=", name);
    for (size_t i = 0; i < bytes.len; i++)
        printf("%02x", bytes.data[i]);
}

static void say_payload(struct dun_slice data)
{
    say("data", payload_bytes(data));
}

static void say_number(const char *name, int64_t v)
{
    if (v != 0) printf(" %s=%" PRId64, name, v);
}

static void say_subscribe(const struct cmd_subscribe *q)
{
    say("channel", q->channel);
    say("token", q->token);
    say_number("recover", q->recover);
    say("epoch", q->epoch);
    if (q->offset != 0) printf(" offset=%" PRIu64, q->offset);
    say_payload(q->data);
    say_number("positioned", q->positioned);
    say_number("recoverable", q->recoverable);
    say_number("join_leave", q->join_leave);
    say("delta", q->delta);
    say_number("flag", q->flag);
    say_number("type", q->type);
}

static void say_history(const struct cmd_history *q)
{
    say("channel", q->channel);
    say_number("limit", q->limit);
    say_number("has_since", q->has_since);
    if (q->since_offset != 0) printf(" since_offset=%" PRIu64, q->since_offset);
    say("since_epoch", q->since_epoch);
    say_number("reverse", q->reverse);
}

static void say_request(const struct cmd *c)
{
    switch (c->type) {
    case CMD_CONNECT:
        say("token", c->connect.token);
        say_payload(c->connect.data);
        say("name", c->connect.name);
        say("version", c->connect.version);
        return;
    case CMD_SUBSCRIBE: say_subscribe(&c->subscribe); return;
    case CMD_UNSUBSCRIBE:
    case CMD_PRESENCE:
    case CMD_PRESENCE_STATS: say("channel", c->presence.channel); return;
    case CMD_PUBLISH:
        say("channel", c->publish.channel);
        say_payload(c->publish.data);
        return;
    case CMD_HISTORY: say_history(&c->history); return;
    case CMD_SEND: say_payload(c->send.data); return;
    case CMD_RPC:
        say_payload(c->rpc.data);
        say("method", c->rpc.method);
        return;
    case CMD_REFRESH:
    case CMD_SUB_REFRESH:
        say("channel", c->refresh.channel);
        say("token", c->refresh.token);
        return;
    case CMD_PING:
    case CMD_PONG: return;
    case CMD_TYPE_COUNT: break;
    }
    DUN_UNREACHABLE();
}

static void say_command(struct dun_slice message)
{
    struct dun_buf framed = {0}, scratch = {0};
    struct cmd c;
    size_t len = message.len;
    for (; len >= 0x80; len >>= 7)
        dun_buf_byte(&framed, (uint8_t)(len | 0x80));
    dun_buf_byte(&framed, (uint8_t)len);
    dun_buf_slice(&framed, message);
    if (cmd_pb_decode(dun_buf_view(&framed), &scratch, &c) != DUN_OK) {
        printf("malformed");
    } else if (c.bad_value) {
        printf("bad");
    } else {
        printf("%" PRIu32 " %s", c.id, c.type == CMD_PONG ? "pong" : cmd_type_name(c.type));
        say_request(&c);
    }
    putchar('\n');
    dun_buf_deinit(&framed);
    dun_buf_deinit(&scratch);
}

int main(void)
{
    uint8_t head[4];
    while (fread(head, 1, sizeof head, stdin) == sizeof head) {
        size_t len = head[0] | (size_t)head[1] << 8 | (size_t)head[2] << 16 | (size_t)head[3] << 24;
        uint8_t *message =
            malloc(len + 1); /* exactly its size but for one byte, as 0 may give NULL */
        if (message == NULL || fread(message, 1, len, stdin) != len) return 1;
        say_command(dun_slice(message, len));
        free(message);
    }
    return 0;
}
