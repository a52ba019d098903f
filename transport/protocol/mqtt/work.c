/* transport/protocol/mqtt/work.c: allocates and frees the state that only a busy connection has; see conn.h. */
#include "transport/protocol/mqtt/conn.h"

struct mqtt_work *mqtt_work(struct mqtt_conn *c)
{
    if (c->work != NULL) return c->work;
    c->work = dun_calloc(1, sizeof *c->work);
    c->work->conn = c;
    return c->work;
}

void mqtt_conn_trim(struct mqtt_conn *c)
{
    struct mqtt_work *w = c->work;
    if (w == NULL || w->verdict != NULL || w->hashing != NULL || w->takeover.len != 0 ||
        w->replies.len != 0 || w->skip_bytes != 0 || w->unreleased.count != 0 ||
        w->aliases != NULL || w->window_count != 0 || !dun_list_empty(&w->requests) ||
        !dun_list_empty(&w->unplaced) || !dun_list_empty(&w->failed) ||
        !dun_list_empty(&w->blocked) || !dun_list_empty(&w->ready) || w->line.count != 0 ||
        dun_list_linked(&w->in_unsaved))
        return;
    dun_buf_deinit(&w->replies);
    dun_free(w);
    c->work = NULL;
}
