/* transport/hub/client.h: the one header of the hub that a client protocol includes.
 * A protocol parses bytes, calls the functions below, and translates their errors into its own codes.
 * It decides no rights and sees no cursor; scripts/check_deps keeps it so.
 * tests/unit/transport/hub/test_line_protocol.c is a small protocol to begin with. */
#ifndef DUN_TRANSPORT_HUB_CLIENT_H
#define DUN_TRANSPORT_HUB_CLIENT_H

/* 1. Implement a struct protocol for the events of a connection, and a struct hub_encoding for the bytes
 * of a message. Take a connection over with session_become(), write with session_out_*(), and set its
 * deadline with session_arm(). transport/protocol/ws.h adds WebSocket. */
#include "transport/hub/conn/warn.h"
#include "transport/hub/cursor/shown.h"
#include "transport/hub/options.h"
#include "transport/hub/protocol.h"
#include "transport/hub/session.h"

/* 2. Log in with login_decide(). On LOGIN_WAIT, call backend_begin_body() and backend_ask(), and decide
 * again with what backend_read_verdict() returns. On a grant, call session_settle(). A later token
 * goes through token_verify_renewal(), mistakes_check_claims(), acl_keeps() and access_connection().
 * After a reload, review() asks signers_is_withdrawn(), and calls access_review(). */
#include "transport/hub/access/acl.h"
#include "transport/hub/access/login.h"
#include "transport/hub/access/mistakes.h"
#include "transport/hub/access/origins.h"
#include "transport/hub/access/signers.h"
#include "transport/hub/access/token.h"
#include "transport/hub/conn/backend.h"

/* 3. Subscribe with access_decide(), sub_create() and sub_start(). The hub calls started(), and then
 * sends the messages itself. To bound what a client has not acknowledged, limit messages with
 * precede(), may_send() and sub_wake(), or bytes with probe() and flow_confirm(). To give a client
 * one order across its cursors in a tree, implement struct protocol_order. */
#include "transport/hub/access/access.h"
#include "transport/hub/conn/flow.h"
#include "transport/hub/cursor/order.h"
#include "transport/hub/cursor/sub.h"
#include "transport/hub/log/expiry.h"

/* The reason to give if sub_create() finds no room. It fits into a WebSocket's close frame. */
#define BUDGET_REFUSAL                                                                       \
    "too many channels: this edge has no room for more of yours; unsubscribe from some, or " \
    "retry later or at another peer"

/* 4. Publish with publish_submit(). The hub calls replied(). */
#include "transport/hub/publish/publish.h"

/* 5. If the protocol needs them: relay_create() takes commands that come by another connection, and
 * relay_confirm() waits for their arrival. history_ask() reads a channel for which
 * hub_log_has_history() holds. */
#include "transport/hub/bus/relay.h"
#include "transport/hub/log/history.h"
#include "transport/hub/log/log.h"

#endif
