/* store/sessions/events.c: see the header. */
#include "store/sessions/events.h"

#include "store/envelope.h"
#include "store/sessions/event_time.h"

#include <inttypes.h>

const char *session_reason_text(enum session_reason reason)
{
    static const char *const words[SESSION_REASONS] = {
        [SESSION_END_UNKNOWN] = "unknown",
        [SESSION_END_DISCONNECT] = "disconnect",
        [SESSION_END_CONNECTION_LOST] = "connection_lost",
        [SESSION_END_KEEP_ALIVE] = "keep_alive",
        [SESSION_END_TAKEN_OVER] = "taken_over",
        [SESSION_END_OPERATOR] = "operator",
        [SESSION_END_REFUSED] = "refused",
        [SESSION_END_LOGIN_EXPIRED] = "login_expired",
        [SESSION_END_PEER_STOPPED] = "peer_stopped",
        [SESSION_END_PEER_UNAVAILABLE] = "peer_unavailable",
        [SESSION_END_PEER_DIED] = "peer_died"};
    return words[reason];
}

static void write_member(struct dun_buf *b, const char *name, struct dun_slice text)
{
    dun_buf_printf(b, "\"%s\":\"", name);
    for (size_t i = 0; i < text.len; i++) {
        uint8_t byte = text.data[i];
        if (byte == '"' || byte == '\\') dun_buf_byte(b, '\\');
        if (byte < ' ')
            dun_buf_printf(b, "\\u%04x", byte);
        else
            dun_buf_byte(b, byte);
    }
    dun_buf_str(b, "\",");
}

/* @reason is NULL at the beginning. */
static void publish_event(struct session_run *run, const struct session_record *r,
                          const char *reason)
{
    struct session_key key = session_key_of(r);
    struct dun_buf b = {0};
    if (!r->has_events) return;
    dun_buf_byte(&b, '{');
    write_member(&b, "event", dun_slice_str(reason == NULL ? "connected" : "disconnected"));
    write_member(&b, "user", key.user);
    write_member(&b, "client_id", key.client);
    write_member(&b, "peer", dun_slice_str(r->owner->peer));
    if (reason != NULL) write_member(&b, "reason", dun_slice_str(reason));
    dun_buf_printf(&b, "\"time_ms\":%" PRIu64 "}",
                   event_time_ms(run->clock_ms, run->op->publish.info));
    size_t len = b.len;
    /* An export may make its key of the device. */
    store_envelope_write(&b, &(struct store_envelope){.flags = 2 | STORE_ENVELOPE_SENDER,
                                                      .user = key.user,
                                                      .client = key.client});
    session_publish(run, dun_blob_text(r->owner->events), dun_slice(b.data, len),
                    dun_slice(b.data + len, b.len - len));
    dun_buf_deinit(&b);
}

void session_announce_beginning(struct session_run *run, const struct session_record *r)
{
    publish_event(run, r, NULL);
}

void session_announce_end(struct session_run *run, const struct session_record *r,
                          enum session_reason reason)
{
    publish_event(run, r, session_reason_text(reason));
}
