/* cmd/dunlin/top/top_screen.h: one picture of `dunlin top`, as lines of text. */
#ifndef DUN_CMD_DUNLIN_TOP_TOP_SCREEN_H
#define DUN_CMD_DUNLIN_TOP_TOP_SCREEN_H

#include "base/buf.h"

struct top_screen {
    struct dun_slice data;    /* a valid response of /dashboard/data */
    struct dun_slice busiest; /* the result of /dashboard/api/busiest; empty: see `no_busiest` */
    const char *no_busiest;   /* why there is none */
    uint32_t rows_max;        /* of each list: edges, channels and events */
};

void top_screen_write(const struct top_screen *s, struct dun_buf *out);
/* The escape sequence for the first line, which is the headline. */
const char *top_screen_colour(struct dun_slice data);

#endif
