/* transport/kafka/login.h: whether the SASL settings can work, and OAUTHBEARER tokens from a file.
 * Why a file: every cloud has its own way to get a token, and a sidecar or Kubernetes can write
 * any of them to a file. */
#ifndef DUN_TRANSPORT_KAFKA_LOGIN_H
#define DUN_TRANSPORT_KAFKA_LOGIN_H

#include "transport/kafka/conf.h"

/* Finds settings with which no login can succeed. false: @why says what to write instead. */
bool kafka_login_check(const struct kafka_options *o, char *why, size_t why_size) DUN_MUST_USE;

/* Reads the token file and hands the token to @rk, which asks again some seconds later. A failure
 * reaches the error callback of @rk. */
void kafka_login_refresh(rd_kafka_t *rk, const struct kafka_options *o);

#endif
