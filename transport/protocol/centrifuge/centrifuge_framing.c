/* transport/protocol/centrifuge/centrifuge_framing.c: see the header. */
#include "transport/protocol/centrifuge/centrifuge_framing.h"

#include "base/assert.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/fossil.h"
#include "transport/codec/payload.h"
#include "transport/codec/sse.h"
#include "transport/protocol/convert.h"
#include "transport/protocol/resume.h"
#include "transport/protocol/ws.h"

void centrifuge_framing_wrap(const struct centrifuge_framing *f, struct dun_slice replies,
                             struct dun_buf *out)
{
    struct dun_slice line, none = dun_slice("", 0);
    DUN_ASSERT(!centrifuge_framing_is_ws(f));
    if (f->carrier == CENTRIFUGE_STREAM) {
        dun_buf_slice(out, replies);
        dun_buf_str(out, f->codec->between);
        return;
    }
    while (cmd_json_next(&replies, &line))
        sse_write_event(out, none, none, line);
}

static void encode_push(const struct centrifuge_encoding *e, const struct cmd_push *p,
                        struct dun_buf *out)
{
    const struct centrifuge_framing *f = e->framing;
    if (centrifuge_framing_is_ws(f)) {
        size_t start = proto_ws_begin_message(out);
        f->codec->write_push(out, p);
        proto_ws_end_message(out, start, f->codec->binary ? WS_BINARY : WS_TEXT,
                             f->carrier == CENTRIFUGE_WS_DEFLATE);
        return;
    }
    struct dun_buf push = {0};
    f->codec->write_push(&push, p);
    centrifuge_framing_wrap(f, dun_buf_view(&push), out);
    dun_buf_deinit(&push);
}

static void write_joined(const struct hub_encoding *by, struct dun_slice channel,
                         const struct hub_client *who, bool joined, struct dun_buf *out)
{
    struct cmd_push p = {.type = joined ? CMD_PUSH_JOIN : CMD_PUSH_LEAVE,
                         .channel = channel,
                         .info = convert_client(who)};
    encode_push(DUN_CONTAINER(by, const struct centrifuge_encoding, hub), &p, out);
}

static void write_publication(const struct hub_encoding *by, const struct store_msg *stored,
                              const struct store_msg *before, struct dun_slice epoch, bool history,
                              uint64_t time_ms, struct dun_buf *out)
{
    const struct centrifuge_encoding *e = DUN_CONTAINER(by, const struct centrifuge_encoding, hub);
    const struct store_msg *m = shown_message(stored, !e->framing->codec->binary);
    struct cmd_push p = {.type = CMD_PUSH_PUBLICATION,
                         .channel = dun_slice(m->channel, m->channel_len),
                         .publication = convert_publication(m, history, time_ms)};
    struct dun_buf delta = {0};
    p.publication.epoch = epoch;
    bool suits = e->framing->codec->binary || !payload_is_binary(m->data);
    p.publication.as_text = e->style != CENTRIFUGE_WHOLE;
    if (suits && e->style == CENTRIFUGE_CHANGES &&
        fossil_write(payload_bytes(before->data), payload_bytes(m->data), &delta)) {
        p.publication.delta = true;
        p.publication.data = dun_buf_view(&delta);
    }
    if (suits) encode_push(e, &p, out);
    dun_buf_deinit(&delta);
    shown_release(stored, m);
}

/* The client knows the epoch from the answer to its subscribe. */
static void write_message(const struct hub_encoding *by, const struct hub *h,
                          const struct store_msg *m, const struct store_msg *before, uint64_t epoch,
                          bool history, struct dun_buf *out)
{
    (void)epoch;
    write_publication(by, m, before, dun_slice("", 0), history, hub_msg_time_ms(h, m), out);
}

/* Such a message is Kafka's, so it has the time of day. */
static void write_with_epoch(const struct hub_encoding *by, const struct store_msg *m,
                             struct dun_slice epoch, struct dun_buf *out)
{
    write_publication(by, m, NULL, epoch, true, m->time_ms, out);
}

/* Each encoding needs an address of its own, by which sessions share the bytes of a message. */
#define FRAMING(i, name, codec, carrier, precede)                           \
    [i] = {name,                                                            \
           codec,                                                           \
           carrier,                                                         \
           {{write_message, write_joined, precede, NULL, write_with_epoch}, \
            &framings[i],                                                   \
            CENTRIFUGE_WHOLE},                                              \
           {{write_message, NULL, precede, &framings[i].changes.hub, NULL}, \
            &framings[i],                                                   \
            CENTRIFUGE_TEXTS},                                              \
           {{write_message, NULL, precede, NULL, NULL}, &framings[i], CENTRIFUGE_CHANGES}}
static const struct centrifuge_framing framings[11] = {
    FRAMING(0, "websocket", &cmd_json, CENTRIFUGE_WS, NULL),
    FRAMING(1, "websocket", &cmd_json, CENTRIFUGE_WS_DEFLATE, NULL),
    FRAMING(2, "websocket", &cmd_pb, CENTRIFUGE_WS, NULL),
    FRAMING(3, "websocket", &cmd_pb, CENTRIFUGE_WS_DEFLATE, NULL),
    FRAMING(4, "sse", &cmd_json, CENTRIFUGE_SSE, NULL),
    FRAMING(5, "http_stream", &cmd_json, CENTRIFUGE_STREAM, NULL),
    FRAMING(6, "http_stream", &cmd_pb, CENTRIFUGE_STREAM, NULL),
    FRAMING(7, "uni_websocket", &cmd_json_one_way, CENTRIFUGE_WS, NULL),
    FRAMING(8, "uni_websocket", &cmd_json_one_way, CENTRIFUGE_WS_DEFLATE, NULL),
    FRAMING(9, "uni_sse", &cmd_json_one_way, CENTRIFUGE_SSE, resume_send_id),
    FRAMING(10, "uni_http_stream", &cmd_json_one_way, CENTRIFUGE_STREAM, NULL),
};
#undef FRAMING

const struct centrifuge_framing *centrifuge_framing(const struct cmd_codec *codec,
                                                    enum centrifuge_carrier carrier)
{
    for (size_t i = 0; i < DUN_COUNT(framings); i++)
        if (framings[i].codec == codec && framings[i].carrier == carrier) return &framings[i];
    DUN_UNREACHABLE();
}
