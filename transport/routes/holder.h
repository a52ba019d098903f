/* transport/routes/holder.h: takes a route, keeps it, and notices that it is lost.
 * A holder gets no replies. It reads from the store what has counted, and after a refusal it claims the route
 * again, and goes on from the saved position. It saves every second, so the other voters take the route when
 * that stops. The clock decides only when they try, and store/sessions/route.h has what makes that safe. */
#ifndef DUN_TRANSPORT_ROUTES_HOLDER_H
#define DUN_TRANSPORT_ROUTES_HOLDER_H

#include "base/log.h"
#include "base/prng.h"
#include "transport/routes/seam.h"

struct route_peer {
    uint64_t cluster; /* stands for its id; 0: it has none yet */
    bool is_edge;
    bool may_hold; /* it is a voter that serves */
};

/* What a route needs of its peer. Any thread may call these. */
struct route_host {
    void *ctx;
    /* Returns the store with the read lock of @group, or NULL without a lock while it may not be read. */
    const struct store *(*lock)(void *ctx, uint32_t group);
    void (*unlock)(void *ctx, uint32_t group);
    /* Copies its arguments. The publish may be lost. */
    void (*submit)(void *ctx, const struct route_message *m, const struct store_publish_options *o);
    void (*reply)(void *ctx, uint64_t cookie, dun_err e); /* to hub_routes.publish */
    struct route_peer (*peer)(void *ctx);
    const char *name;
    uint32_t group_count;
    uint32_t import_window; /* operations that each import may have under way */
    uint64_t message_max;   /* store.max_message_size */
    const struct dun_log *log;
};

struct route_moment {
    uint64_t now_ms, wall_ms;
    bool may_hold, reaches_kafka;
};

enum { LOSS_CAUSES_MAX = 16, LOSS_PLACE_MAX = 64 };

/* The losses of one cause since its last line in the log. */
struct loss_cause {
    const char *why, *remedy;
    char place[LOSS_PLACE_MAX]; /* of the first */
    uint64_t count;
    struct dun_log_throttle throttle;
};

struct route_holder {
    const struct route *route;
    const struct route_host *host;
    struct route_key key;
    struct dun_prng prng;
    struct route_view view; /* as of the last holder_look() */
    bool holds;
    bool drops_backlog; /* its last claim does; see store_route_would_drop() */
    uint64_t conn;      /* also while it claims; otherwise 0 */
    uint64_t number;    /* of its last operation */
    uint64_t losses;    /* that it has yet to save */
    uint64_t started_wall_ms, changed_ms, claim_due_ms, saved_ms;
    struct loss_cause causes[LOSS_CAUSES_MAX];
};

enum holder_change { HOLDER_SAME, HOLDER_TOOK, HOLDER_LOST };

/* Borrows @r and @host. @seed must be random. */
void holder_init(struct route_holder *h, const struct route *r, const struct route_host *host,
                 uint64_t seed, uint64_t wall_ms);
/* Reads the route's state, and claims it if that is due. Call it several times a second. */
enum holder_change holder_look(struct route_holder *h, const struct route_moment *now);
/* Submits @m with the next number. */
void holder_submit(struct route_holder *h, const struct route_message *m,
                   struct store_publish_options o);
bool holder_save_is_due(const struct route_holder *h, const struct route_moment *now,
                        bool has_news);
/* Saves the `flags`, and the `seq` or the `window`, of @e. */
void holder_save(struct route_holder *h, const struct route_moment *now, struct session_entry e);
/* Counts a loss for the next save, and logs it, perhaps later with others of its cause. @why and @remedy are static. */
void holder_report_loss(struct route_holder *h, const struct route_moment *now, const char *where,
                        const char *why, const char *remedy);

#endif
