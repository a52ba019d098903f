/* transport/status/identity_text.h: two clusters in words, for the log and the status alike. */
#ifndef DUN_TRANSPORT_STATUS_IDENTITY_TEXT_H
#define DUN_TRANSPORT_STATUS_IDENTITY_TEXT_H

#include "cluster/node.h"

enum { IDENTITY_TEXT_MAX = 2048 };

/* Describes the cluster of @n and the other one that it hears, without quotes. Returns @out. */
const char *identity_describe(const struct node_status *n, char out[IDENTITY_TEXT_MAX]);
const char *identity_remedy(const struct node_status *n); /* static */

#endif
