/* store/sessions/table_stream.c: sessions in a group's stream and digest. The declarations are in table.h.
 * A SESSION record is an array that begins with its kind. Each follows those that it refers to.
 *   RECORD  root, user, client, connection, number, will, worker or 0, boot, peer, retired
 *   STATE   connection, epoch, sent to, left, expiry, will delay, [unreleased identifier, ...]
 *   SUB     a SUBSCRIBE entry (command.h), as bytes
 *   SHARE   a member's connection and id, and [seq, sent to, lease, recalled, holder's connection or 0,
 *           its id, ...]
 * The rest exist only from format level 3. The next five begin with a subscription's connection and id.
 *   WINDOW  sent to, deliveries
 *   BUSY    the counter, unless it is 0
 *   LEASE   slot, the first lease of this holder, unless that is the present one
 *   PENDING offset, packet identifier, stamp
 *   ORPHAN  offset, packet identifier; the subscription is any member
 *   GHOST   a connection of the owner
 *   EVENTS  connection, the channel of its events
 *   LEFT    connection, reason, will grace, will since; unless all three are 0
 *   ROUTE   the bytes of session_route_write() */
#include "store/sessions/route_table.h"
#include "store/sessions/rules.h"
#include "store/sessions/window.h"

enum kind {
    RECORD,
    STATE,
    SUB,
    SHARE,
    WINDOW,
    BUSY,
    LEASE,
    PENDING,
    ORPHAN,
    GHOST,
    EVENTS,
    LEFT,
    ROUTE,
    KINDS
};
enum { SLOT_ELEMENTS = 6, ELEMENTS_MAX = 11 };

static const uint32_t elements[KINDS] = {
    [RECORD] = 11, [STATE] = 8,  [SUB] = 2,   [SHARE] = 4,  [WINDOW] = 5, [BUSY] = 4, [LEASE] = 5,
    [PENDING] = 6, [ORPHAN] = 5, [GHOST] = 2, [EVENTS] = 3, [LEFT] = 5,   [ROUTE] = 2};

/* ---- writing ---- */

static struct dun_buf *begin(const struct session_sink *to, enum kind kind)
{
    struct dun_buf *b = to->next(to->ctx);
    mp_write_array(b, elements[kind]);
    mp_write_uint(b, kind);
    return b;
}

static void write_member(struct dun_buf *b, const struct session_sub *sub)
{
    mp_write_uint(b, sub != NULL ? sub->state->record->by_conn.hash : 0);
    mp_write_uint(b, sub != NULL ? sub->id : 0);
}

/* Begins a record about @sub, up to its first number. */
static struct dun_buf *begin_for_sub(const struct session_sink *to, enum kind kind,
                                     const struct session_sub *sub, uint64_t number)
{
    struct dun_buf *b = begin(to, kind);
    write_member(b, sub);
    mp_write_uint(b, number);
    return b;
}

static void write_pending(const struct session_sink *to, enum kind kind,
                          const struct session_sub *sub, const struct dun_list *list)
{
    DUN_LIST_EACH (p, list, const struct session_pending, link) {
        struct dun_buf *b = begin_for_sub(to, kind, sub, p->offset.key);
        mp_write_uint(b, p->packet_id);
        if (kind == PENDING) mp_write_uint(b, p->stamp);
    }
}

static void write_deliveries(const struct session_sink *to, const struct session_sub *sub)
{
    if (session_sub_has_window(sub))
        mp_write_bytes(begin_for_sub(to, WINDOW, sub, sub->window->sent_to),
                       session_window_entry(sub).window);
    if (sub->share == NULL || sub->member == NULL) return;
    if (sub->member->busy != 0) (void)begin_for_sub(to, BUSY, sub, sub->member->busy);
    for (uint32_t i = 0; i < SESSION_SLOTS; i++)
        write_pending(to, PENDING, sub, &sub->member->pending[i]);
}

static void write_record(struct dun_buf *b, const struct session_record *r)
{
    static const struct session_owner nobody;
    struct session_key key = session_key_of(r);
    const struct session_owner *o = r->owner != NULL ? r->owner : &nobody;
    mp_write_bytes(b, key.root);
    mp_write_bytes(b, key.user);
    mp_write_bytes(b, key.client);
    mp_write_uint(b, r->by_conn.hash);
    mp_write_uint(b, r->number);
    mp_write_bytes(b, dun_blob_text(r->will));
    mp_write_uint(b, o->worker);
    mp_write_uint(b, o->boot);
    mp_write_bytes(b, dun_slice_str(o->peer));
    mp_write_bool(b, o->retired);
}

static void write_state(const struct session_sink *to, const struct session_state *s)
{
    struct dun_buf *b = begin(to, STATE), entry = {0};
    mp_write_uint(b, s->record->by_conn.hash);
    mp_write_uint(b, s->epoch);
    mp_write_uint(b, s->sent_to);
    mp_write_uint(b, s->left_ms);
    mp_write_uint(b, s->expiry_s);
    mp_write_uint(b, s->will_delay_s);
    mp_write_array(b, s->unreleased.count);
    for (uint32_t i = 0; i < s->unreleased.count; i++)
        mp_write_uint(b, s->unreleased.at[i]);
    for (uint32_t i = 0; i < s->sub_count; i++, entry.len = 0) {
        struct session_entry e = session_sub_entry(s->subs[i]);
        e.conn = s->record->by_conn.hash;
        session_entry_write(&entry, &e);
        mp_write_bytes(begin(to, SUB), dun_buf_view(&entry));
        write_deliveries(to, s->subs[i]);
    }
    dun_buf_deinit(&entry);
}

static void write_events(struct dun_buf *b, const struct session_record *r)
{
    mp_write_uint(b, r->by_conn.hash);
    mp_write_bytes(b, dun_blob_text(r->owner->events));
}

static void write_departure(const struct session_sink *to, const struct session_state *s)
{
    if (s->left_reason == 0 && s->will_grace_s == 0 && s->will_since_ms == 0) return;
    struct dun_buf *b = begin(to, LEFT);
    mp_write_uint(b, s->record->by_conn.hash);
    mp_write_uint(b, s->left_reason);
    mp_write_uint(b, s->will_grace_s);
    mp_write_uint(b, s->will_since_ms);
}

static void write_share(const struct session_sink *to, const struct session_share *share)
{
    struct dun_buf *b = begin(to, SHARE);
    const struct session_sub *first = NULL; /* the order of the list differs between peers */
    DUN_LIST_EACH (sub, &share->members, const struct session_sub, in_share)
        if (first == NULL || session_member_precedes(sub, first)) first = sub;
    write_member(b, first);
    mp_write_array(b, SESSION_SLOTS * SLOT_ELEMENTS);
    for (const struct session_slot *s = share->slots; s < share->slots + SESSION_SLOTS; s++) {
        mp_write_uint(b, s->seq);
        mp_write_uint(b, s->sent_to);
        mp_write_uint(b, s->lease);
        mp_write_bool(b, s->is_recalled);
        write_member(b, s->holder);
    }
    for (uint32_t i = 0; i < SESSION_SLOTS; i++) {
        const struct session_slot *s = &share->slots[i];
        if (s->holder != NULL && s->first_lease != s->lease)
            mp_write_uint(begin_for_sub(to, LEASE, s->holder, i), s->first_lease);
        write_pending(to, ORPHAN, first, &s->orphans);
    }
}

void session_table_write(const struct session_table *t, const struct session_sink *to)
{
    if (t == NULL) return;
    DUN_MAP_EACH (r, &t->by_conn, const struct session_record, by_conn) {
        write_record(begin(to, RECORD), r);
        if (RULE_IF(SNAPSHOT_HAS_EVENTS, r->has_events)) write_events(begin(to, EVENTS), r);
        if (r->state == NULL) continue;
        write_state(to, r->state);
        write_departure(to, r->state);
    }
    DUN_MAP_EACH (share, &t->states.shares, const struct session_share, node)
        write_share(to, share);
    DUN_LIST_EACH (route, &t->routes, const struct session_route, link) {
        struct dun_buf bytes = {0};
        session_route_write(&bytes, route);
        mp_write_bytes(begin(to, ROUTE), dun_buf_view(&bytes));
        dun_buf_deinit(&bytes);
    }
}

void session_table_write_ghosts(const struct session_table *t, const struct session_sink *to)
{
    if (t == NULL) return;
    DUN_MAP_EACH (o, &t->owners, const struct session_owner, node) {
        const struct session_record *any =
            DUN_CONTAINER(o->records.head.next, struct session_record, in_owner);
        if (o->is_ghost) mp_write_uint(begin(to, GHOST), any->by_conn.hash);
    }
}

struct digest {
    struct dun_buf record;
    uint64_t sum; /* the order of the records does not matter */
};

static struct dun_buf *add_to_digest(void *ctx)
{
    struct digest *d = ctx;
    if (d->record.len != 0) d->sum += store_fixed_hash(dun_buf_view(&d->record));
    d->record.len = 0;
    return &d->record;
}

uint64_t session_table_digest(const struct session_table *t)
{
    struct digest d = {0};
    session_table_write(t, &(struct session_sink){add_to_digest, &d});
    dun_buf_deinit(add_to_digest(&d));
    return d.sum;
}

/* ---- reading ---- */

static bool read_record(struct mp_reader *in, struct session_table *t)
{
    struct session_key key;
    key.root = mp_read_bytes(in, DUN_CHANNEL_MAX);
    key.user = mp_read_bytes(in, UINT16_MAX);
    key.client = mp_read_bytes(in, SESSION_CLIENT_MAX);
    uint64_t conn = mp_read_uint(in), number = mp_read_uint(in);
    struct dun_slice will = mp_read_bytes(in, DUN_PAYLOAD_MAX);
    uint64_t worker = mp_read_uint(in), boot = mp_read_uint(in);
    struct dun_slice peer = mp_read_bytes(in, DUN_NAME_MAX);
    bool retired = mp_read_bool(in);
    if (!mp_ok(in) || conn == 0 || !session_key_is_valid(key) ||
        !session_will_is_valid(key.root, will) || session_find(t, key) != NULL ||
        session_of_conn(t, conn) != NULL)
        return false;
    struct session_record *r = session_add(t, key, conn);
    r->number = number;
    session_set_will(t, r, will);
    if (worker == 0) {
        (void)session_state_of(t, r);
        session_schedule(t, r);
        return true;
    }
    if (!session_set_owner(t, r, worker, boot, peer)) return false;
    r->owner->retired = retired;
    session_count_exempt(t, r);
    return true;
}

static bool read_state(struct mp_reader *in, struct session_table *t, uint64_t epoch)
{
    struct session_record *r = session_of_conn(t, mp_read_uint(in));
    if (r == NULL) return false;
    struct session_state *s = session_state_of(t, r);
    s->epoch = mp_read_uint(in);
    s->sent_to = mp_read_uint(in);
    s->left_ms = mp_read_uint(in);
    s->expiry_s = (uint32_t)mp_read_uint(in);
    s->will_delay_s = (uint32_t)mp_read_uint(in);
    for (uint32_t n = mp_read_array(in, UINT16_MAX); n != 0 && mp_ok(in); n--)
        session_state_set_unreleased(&t->states, s, (uint16_t)mp_read_uint(in), true);
    if (r->owner == NULL) session_schedule(t, r);
    /* Below format level 3, a stream has no other sign of a ghost. */
    if (r->owner != NULL && s->epoch != epoch) r->owner->is_ghost = true;
    session_count_exempt(t, r);
    return mp_ok(in);
}

static bool read_sub(struct mp_reader *in, struct session_table *t)
{
    struct mp_reader bytes = mp_reader(mp_read_bytes(in, DUN_PAYLOAD_MAX));
    struct session_entry e;
    struct session_sub *sub;
    if (!session_entry_read(&bytes, &e) || e.type != SESSION_SUBSCRIBE) return false;
    struct session_record *r = session_of_conn(t, e.conn);
    if (r == NULL || session_add_sub(t, r, &e, &sub) != DUN_OK) return false;
    session_count_exempt(t, r);
    return true;
}

static struct session_sub *find_sub(const struct session_table *t, uint64_t conn, uint64_t id)
{
    const struct session_record *r = session_of_conn(t, conn);
    return r != NULL && r->state != NULL ? session_sub_find(r->state, id) : NULL;
}

static bool read_window(struct mp_reader *in, struct session_table *t)
{
    uint64_t conn = mp_read_uint(in), id = mp_read_uint(in);
    struct session_sub *sub = find_sub(t, conn, id);
    struct session_entry e = {.sent_to = mp_read_uint(in)};
    e.window = mp_read_bytes(in, DUN_PAYLOAD_MAX);
    return mp_ok(in) && sub != NULL && session_window_load(&t->states, sub, &e);
}

/* Returns NULL for the connection 0, and fails @in if there is no such member. */
static struct session_sub *read_member(struct mp_reader *in, const struct session_table *t)
{
    uint64_t conn = mp_read_uint(in), id = mp_read_uint(in);
    struct session_sub *sub = find_sub(t, conn, id);
    if (sub != NULL && sub->share != NULL) return sub;
    in->failed |= conn != 0;
    return NULL;
}

static bool read_share(struct mp_reader *in, const struct session_table *t)
{
    enum { COUNT = SESSION_SLOTS * SLOT_ELEMENTS };
    struct session_sub *member = read_member(in, t);
    if (member == NULL || mp_read_array(in, COUNT) != COUNT) return false;
    struct session_share *share = member->share;
    for (struct session_slot *s = share->slots; s < share->slots + SESSION_SLOTS; s++) {
        s->seq = mp_read_uint(in);
        s->sent_to = mp_read_uint(in);
        s->first_lease = s->lease = mp_read_uint(in);
        bool is_recalled = mp_read_bool(in);
        struct session_sub *holder = read_member(in, t);
        if (holder != NULL && (holder->share != share || holder->state->record->owner == NULL))
            return false;
        s->holder = holder;
        s->is_recalled = is_recalled && holder != NULL;
    }
    session_claim(t, member);
    return mp_ok(in);
}

/* Reads a BUSY, LEASE, PENDING or ORPHAN. */
static bool read_member_record(struct mp_reader *in, struct session_table *t, uint64_t kind)
{
    struct session_sub *sub = read_member(in, t);
    uint64_t number = mp_read_uint(in);
    if (sub == NULL || (kind != ORPHAN && sub->state->record->owner == NULL)) return false;
    if (kind == BUSY) {
        session_member_of(sub)->busy = number;
    } else if (kind == LEASE) {
        if (number >= SESSION_SLOTS || sub->share->slots[number].holder != sub) return false;
        sub->share->slots[number].first_lease = mp_read_uint(in);
    } else {
        uint64_t packet_id = mp_read_uint(in), stamp = kind == PENDING ? mp_read_uint(in) : 0;
        if (number == 0 || packet_id > UINT16_MAX) return false;
        session_pending_add(
            &t->states, sub,
            (struct session_delivery){.offset = number, .packet_id = (uint16_t)packet_id}, stamp,
            kind == ORPHAN);
        session_claim(t, sub);
    }
    return mp_ok(in);
}

static bool read_ghost(struct mp_reader *in, const struct session_table *t)
{
    const struct session_record *r = session_of_conn(t, mp_read_uint(in));
    if (r == NULL || r->owner == NULL) return false;
    r->owner->is_ghost = true;
    return true;
}

static bool read_events(struct mp_reader *in, const struct session_table *t)
{
    struct session_record *r = session_of_conn(t, mp_read_uint(in));
    struct dun_slice channel = mp_read_bytes(in, DUN_CHANNEL_MAX);
    if (!mp_ok(in) || r == NULL || r->owner == NULL ||
        !session_events_are_valid(session_key_of(r).root, channel))
        return false;
    session_set_events(r, channel);
    return true;
}

static bool read_departure(struct mp_reader *in, struct session_table *t)
{
    struct session_record *r = session_of_conn(t, mp_read_uint(in));
    uint64_t reason = mp_read_uint(in);
    if (r == NULL || r->state == NULL || reason >= SESSION_REASONS) return false;
    r->state->left_reason = (uint8_t)reason;
    r->state->will_grace_s = (uint32_t)mp_read_uint(in);
    r->state->will_since_ms = mp_read_uint(in);
    if (r->owner == NULL) session_schedule(t, r);
    return mp_ok(in);
}

bool session_read(struct mp_reader *in, struct session_table *t, uint64_t epoch)
{
    uint32_t count = mp_read_array(in, ELEMENTS_MAX);
    uint64_t kind = mp_read_uint(in);
    if (!mp_ok(in) || kind >= KINDS || count != elements[kind]) return false;
    if (kind == RECORD) return read_record(in, t);
    if (kind == STATE) return read_state(in, t, epoch);
    if (kind == SUB) return read_sub(in, t);
    if (kind == SHARE) return read_share(in, t);
    if (kind == WINDOW) return read_window(in, t);
    if (kind == EVENTS) return read_events(in, t);
    if (kind == ROUTE) return session_route_read(t, mp_read_bytes(in, DUN_PAYLOAD_MAX));
    if (kind == LEFT) return read_departure(in, t);
    return kind == GHOST ? read_ghost(in, t) : read_member_record(in, t, kind);
}
