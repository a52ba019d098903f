/* transport/tls/tls_records.h: the records of a TLS 1.3 connection after its handshake (RFC 8446,
 * 5), without I/O.
 * Why our own: OpenSSL needs 13 KB for an idle connection, and 34 KB more for each that it writes
 * to. A fan-out then spends as long on cold memory as in the kernel. The libraries still do the
 * handshake and all cryptography; here is only the framing, KeyUpdate and the alerts.
 * (1) Each record is sealed once, with the next number. The caller sends all of it, or closes.
 * (2) No byte of a record is handed out before its tag is verified.
 * (3) The first error ends the input for good.
 * (4) The records that we send have no padding.
 * (5) A KeyUpdate goes before the next record once a key is due (tls_keys.h). If that is the client's
 *     key, it asks the client for an update too.
 * Threads: a connection belongs to one thread, whose connections share OpenSSL's state. */
#ifndef DUN_TRANSPORT_TLS_TLS_RECORDS_H
#define DUN_TRANSPORT_TLS_TLS_RECORDS_H

#include "base/err.h"
#include "base/slice.h"
#include "transport/tls/tls_keys.h"

enum {
    TLS_HEADER_BYTES = 5,
    TLS_TRAILER_BYTES = 1 + 16, /* the inner type and the tag */
    TLS_UPDATE_BYTES = 5,       /* of a KeyUpdate message */
    TLS_TEXT_MAX = 16 * 1024,
    TLS_RECORD_MAX = TLS_HEADER_BYTES + TLS_TEXT_MAX + 256,
    TLS_UPDATES_MAX = 32 /* KeyUpdates in one call; each costs three HMACs */
};

/* To start, set the keys and zero the rest. */
struct tls_records {
    struct tls_keys keys;
    dun_err end;                                  /* of the input; DUN_OK: it goes on */
    uint8_t alert;                                /* that tells the client why; 0 is close_notify */
    uint8_t update[TLS_UPDATE_BYTES], update_len; /* a KeyUpdate may come in parts */
    bool owes_update;                             /* the client has asked for one */
    bool asked_update;                            /* we have, and the client's is still to come */
};

/* A record is sealed where its text lies. A KeyUpdate may go before it. */
struct tls_output {
    uint8_t before[2 * TLS_HEADER_BYTES + TLS_UPDATE_BYTES + TLS_TRAILER_BYTES];
    uint8_t text[TLS_TEXT_MAX + TLS_TRAILER_BYTES];
};

/* Opens the whole records among the @len @bytes, and moves their *@text_len bytes of data to the
 * start. The bytes from *@used on are the beginning of a record, and unchanged.
 * The data is valid also if r->end is now set: DUN_E_CLOSED after close_notify, else DUN_E_IO. */
void tls_records_open(struct tls_records *r, uint8_t *bytes, size_t len, size_t *used,
                      size_t *text_len);

/* Seals the first @len bytes of out->text, at most TLS_TEXT_MAX. Returns the part of @out to send.
 * It is empty if OpenSSL has failed; then nothing more may be sealed. */
struct dun_slice tls_records_seal(struct tls_records *r, struct tls_output *out, size_t len);
/* Likewise for the last record: the alert. Empty also after a fatal one of the client. */
struct dun_slice tls_records_goodbye(struct tls_records *r, struct tls_output *out);

#endif
