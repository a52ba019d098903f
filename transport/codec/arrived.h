/* transport/codec/arrived.h: the input of a function that splits a batch into commands. */
#ifndef DUN_TRANSPORT_CODEC_ARRIVED_H
#define DUN_TRANSPORT_CODEC_ARRIVED_H

#include "base/slice.h"

/* What has arrived of a batch, and has not been taken yet. */
struct cmd_arrived {
    struct dun_slice bytes;
    size_t seen;        /* so many of them held no whole command at the previous call */
    size_t command_max; /* bytes of one command */
    bool last;          /* the batch ends here */
};

#endif
