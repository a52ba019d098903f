/* transport/kafka/status.c: what the threads of this folder tell of themselves. */
#include "base/assert.h"
#include "transport/kafka/kafka.h"

const char *kafka_drop_text(enum kafka_drop drop)
{
    switch (drop) {
#define X(name, text) \
    case name: return text;
        KAFKA_DROP_MAP(X)
#undef X
    case KAFKA_DROPS: break;
    }
    DUN_UNREACHABLE();
}

const char *kafka_unread_text(enum kafka_unread reason)
{
    switch (reason) {
#define X(name, text) \
    case name: return text;
        KAFKA_UNREAD_MAP(X)
#undef X
    case KAFKA_UNREADS: break;
    }
    DUN_UNREACHABLE();
}
