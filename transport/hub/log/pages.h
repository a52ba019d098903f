/* transport/hub/log/pages.h: holds the messages that cursors have fetched or collected, and are
 * about to send. A backfill and a round (in cursor/) decide what to fetch.
 * (1) A worker's pages of each kind take at most their budget plus one page. Beyond that the oldest are
 *     emptied, and their cursors read again. So a client that stops reading costs no memory for long.
 * (2) A worker's collectors together hold at most ROUND_BYTES_MAX.
 * (3) A pager has at most one request in flight. After a failure, the next tick lets it ask again. */
#ifndef DUN_TRANSPORT_HUB_LOG_PAGES_H
#define DUN_TRANSPORT_HUB_LOG_PAGES_H

#include "transport/hub/log/wait.h"

enum { BACKFILL_BYTES_MAX = 64 << 20, ROUND_BYTES_MAX = 32 << 20 };

/* A queue of messages. Cursors may share one that no longer changes. */
struct pages {
    struct pages_budget *budget;
    struct dun_list_node in_budget; /* while it holds messages */
    uint32_t refs;
    bool emptied;
    uint64_t epoch, from, to; /* it makes up for every message with from < seq <= to */
    size_t bytes;
    struct dun_slist encodings;
    uint32_t at, count, cap; /* messages before @at are not held any more */
    struct store_msg **msgs; /* one reference each */
};

void pages_init(struct hub *h);
void pages_tick(struct hub *h);
void pages_make_room(struct pages_budget *budget);

struct pages *pages_create(struct pages_budget *budget); /* with one reference */
void pages_unref(struct pages *p);                       /* NULL is fine */
void pages_append(struct pages *p, struct store_msg *m);
void pages_prepend(struct pages *p, struct store_msg *const *msgs, uint32_t count);
void pages_pop(struct pages *p); /* lets go of the message at p->at */
void pages_empty(struct pages *p);
/* Keeps only the newest message of each channel. None gives way to one after a hole, because a cursor
 * stops at the hole, and its client must have a position right before it. */
void pages_keep_newest(struct hub *h, struct pages *p);
/* Where the bytes of message @index in the encoding @by are kept for other cursors. NULL is there until
 * the caller has made them. */
struct dun_blob **pages_encoded(struct pages *p, const struct hub_encoding *by, uint32_t index);

/* Keeps the newest message of each channel among those that a log hands on, one after the other. */
struct collector;

/* Creates *@c if it is NULL. */
void collector_add(struct hub *h, struct collector **c, struct store_msg *m);
/* @m, which was added last, reaches the cursors by another way. */
void collector_leave_out(struct hub *h, struct collector *c, const struct store_msg *m);
/* Frees *@c, and sets it to NULL. Returns its messages in the order of their seqs, or NULL if *@c
 * is NULL. */
struct pages *collector_finish(struct hub *h, struct collector **c);

/* Fetches pages for one cursor. It is the first member of a backfill or a round, and has all that
 * these must release. */
struct pager {
    struct waiter waiter; /* pending while a page is on its way */
    struct dun_list_node in_retries;
    struct session *owner;
    void (*retry)(struct pager *p); /* it may ask again; see (3) */
    struct pages_budget *budget;
    struct pages *pages;       /* may be NULL, like the next two */
    struct store_msg *visited; /* the next page begins after the channel of this message */
    struct store_msg *held;    /* the next one to send; it waits to learn whether it is the last */
    bool news;                 /* the cursor's log has got more since the pages were made */
};

/* Allocates @size zeroed bytes that begin with the pager. The caller sets waiter.done and `retry`. */
struct pager *pager_create(struct session *owner, struct pages_budget *budget, size_t size);
void pager_destroy(struct pager *p);
/* Returns false if the page cannot be asked for now. */
bool pager_fetch(struct pager *p, const struct hub_channel *c, const struct log_range *range);
void pager_retry_later(struct pager *p);
/* The bytes for one page, such that all pagers of its kind take 1/@divisor of their budget. */
uint32_t pager_share(const struct pager *p, uint32_t divisor, uint32_t min, uint32_t max);

/* Does its cursor have to wait for the source? @p may be NULL. */
static inline bool pager_waits(const struct pager *p)
{
    return p != NULL && (wait_is_pending(&p->waiter) || dun_list_linked(&p->in_retries));
}

#endif
