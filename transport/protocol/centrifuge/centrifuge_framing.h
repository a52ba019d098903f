/* transport/protocol/centrifuge/centrifuge_framing.h: how replies and pushes look on the wire.
 * A framing is a codec, and a carrier that brings its bytes to the client. */
#ifndef DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_FRAMING_H
#define DUN_TRANSPORT_PROTOCOL_CENTRIFUGE_FRAMING_H

#include "transport/codec/centrifuge/cmd.h"
#include "transport/hub/client.h"

/* How a subscription gets its messages: as they are; or, if it takes changes, as texts, of which
 * each may be told as what has changed since the one before. */
enum centrifuge_style { CENTRIFUGE_WHOLE, CENTRIFUGE_TEXTS, CENTRIFUGE_CHANGES };

enum centrifuge_carrier {
    CENTRIFUGE_WS,
    CENTRIFUGE_WS_DEFLATE, /* messages are compressed if that pays */
    CENTRIFUGE_SSE,        /* Server-Sent Events, one for each reply or push; JSON only */
    CENTRIFUGE_STREAM      /* an endless HTTP body */
};

struct centrifuge_encoding {
    struct hub_encoding hub;
    const struct centrifuge_framing *framing;
    enum centrifuge_style style;
};

/* The client chooses one by its first request. */
struct centrifuge_framing {
    const char *transport; /* its name for people and backends, as in the address */
    const struct cmd_codec *codec;
    enum centrifuge_carrier carrier;
    struct centrifuge_encoding messages, texts, changes;
};

const struct centrifuge_framing *centrifuge_framing(const struct cmd_codec *codec,
                                                    enum centrifuge_carrier carrier);

static inline bool centrifuge_framing_is_ws(const struct centrifuge_framing *f)
{
    return f->carrier == CENTRIFUGE_WS || f->carrier == CENTRIFUGE_WS_DEFLATE;
}

/* Appends @replies, which the codec wrote, as a carrier other than WebSocket has them. */
void centrifuge_framing_wrap(const struct centrifuge_framing *f, struct dun_slice replies,
                             struct dun_buf *out);

#endif
