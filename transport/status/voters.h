/* transport/status/voters.h: an operator's request to change the voters, and its result. */
#ifndef DUN_TRANSPORT_STATUS_VOTERS_H
#define DUN_TRANSPORT_STATUS_VOTERS_H

#include "cluster/change.h"

struct hub_change {
    struct change asked;
    struct change_verdict verdict;
};

#endif
