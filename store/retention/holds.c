/* store/retention/holds.c: see the header. A request is five numbers: the slot and the tag of the channel, and the
 * epoch, the seq and the group's clock that its peer saw. */
#include "store/retention/holds.h"

#include "base/alloc.h"
#include "store/rules.h"
#include "store/state/store_state.h"

enum {
    FIRST_MS = 90 * 1000, /* the first lease is short, because many subscriptions are */
    LATER_MS = 600 * 1000,
    RENEW_MS = 3 * STORE_HOLD_LAP_MS, /* before its end */
    /* A primary renews a lease this long before its end, when subscribers have had their turn. */
    LINGER_DUE_MS = RENEW_MS - STORE_HOLD_LAP_MS - 10000,
    LINGER_MS_MAX = 3600 * 1000,
    LINGER_SEQ = 1,      /* the seq in a primary's request, whose epoch is 0 */
    END_STEP_MS = 10000, /* leases end together, so that few DROPs have to look for them */
    PER_SLOT_MAX = 1024,
    REQUESTS_BYTES_MAX = 512 << 10, /* of one barrier; the next lap asks for the rest */
    /* With so many parked positions, about one group in 300,000 has had a full slot. */
    PARKED_SAFE = STORE_PARKED_SLOTS / 2,
    ASK_MS = 3000, /* for all peers to notice that holds are needed, and to ask */
    HOLD_ELEMENTS = 5
};

struct hold {
    struct store_place place; /* with seq 0, the channel is live or has had no message */
    uint64_t end_ms;
    uint64_t wanted_ms; /* local: subscribers have asked for the lease until then */
};

struct store_hold_slot {
    struct hold *at;
    uint32_t count;
};

void store_holds_deinit(struct store_holds *h)
{
    for (uint32_t i = 0; i < STORE_PARKED_SLOTS && h->slots != NULL; i++)
        dun_free(h->slots[i].at);
    dun_free(h->slots);
    *h = (struct store_holds){0};
}

static struct hold *find(const struct store_holds *h, struct store_place_key key)
{
    for (uint32_t i = 0; h->slots != NULL && i < h->slots[key.slot].count; i++)
        if (h->slots[key.slot].at[i].place.tag == key.tag) return &h->slots[key.slot].at[i];
    return NULL;
}

static void add(struct store_holds *h, uint32_t slot, struct hold hold)
{
    struct store_hold_slot *s = &h->slots[slot];
    hold.wanted_ms = hold.end_ms;
    s->at = dun_realloc(s->at, (s->count + 1) * sizeof hold);
    s->at[s->count++] = hold;
    if (h->bytes == 0 || hold.end_ms < h->end_ms) h->end_ms = hold.end_ms;
    h->bytes += sizeof hold;
}

/* ---- positions ---- */

struct store_place store_place_find(const struct store_group *g, struct dun_slice name)
{
    struct store_place_key key = store_place_key(name);
    const struct hold *hold = find(&g->holds, key);
    return hold != NULL ? hold->place : store_parked_place(&g->parked, key);
}

struct store_place store_place_take(struct store_group *g, struct dun_slice name)
{
    struct store_place_key key = store_place_key(name);
    struct hold *hold = find(&g->holds, key);
    if (hold == NULL) return store_parked_take(&g->parked, key);
    struct store_place place = hold->place;
    hold->place.seq = 0;
    return place;
}

static struct store_place park(struct store_group *g, struct store_place_key key,
                               struct store_place place, uint64_t next_epoch)
{
    struct store_place forgotten = store_parked_add(&g->parked, key, place, next_epoch);
    if (RULE_IF(FORGOTTEN_IS_NOTED, forgotten.seq != 0))
        store_parked_note_forgotten(&g->parked, (struct store_place_key){key.slot, forgotten.tag},
                                    store_group_epoch_now(g, forgotten.epoch));
    return forgotten;
}

struct store_place store_place_add(struct store_group *g, struct dun_slice name,
                                   struct store_place place, uint64_t next_epoch)
{
    struct store_place_key key = store_place_key(name);
    struct hold *hold = find(&g->holds, key);
    if (hold == NULL) return park(g, key, place, next_epoch);
    hold->place = place;
    hold->place.tag = key.tag;
    return (struct store_place){0};
}

/* ---- asking ---- */

static uint64_t bytes_max(const struct store *s)
{
    return s->max_memory / STORE_HOLDS_SHARE / s->replicated_count;
}

static void write_request(struct dun_buf *requests, struct store_place_key key, uint64_t epoch,
                          uint64_t seq, uint64_t seen_ms)
{
    const uint64_t numbers[] = {key.slot, key.tag, epoch, seq, seen_ms};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        mp_write_uint(requests, numbers[i]);
}

bool store_holds_are_needed(const struct store *s, const struct store_group *g)
{
    bool fills = store_counted(s) > s->max_memory - s->max_memory / 4;
    return g->holds.since_ms != 0 ||
           g->parked.count + (fills ? g->channels.count : 0) >= PARKED_SAFE / 2;
}

uint32_t store_holds_allow(const struct store_group *g, uint64_t now_ms)
{
    if (g->holds.since_ms != 0 && now_ms >= g->holds.since_ms + ASK_MS) return UINT32_MAX;
    return g->parked.count < PARKED_SAFE ? PARKED_SAFE - g->parked.count : 0;
}

bool store_needs_holds(const struct store *s, uint32_t group)
{
    return s->groups[group].holds.since_ms != 0;
}

uint64_t store_holds_ask(const struct store *s, const struct store_group *g,
                         struct dun_slice channel, const struct store_channel *c,
                         struct dun_buf *requests)
{
    struct store_place_key key = store_place_key(channel);
    const struct hold *hold = find(&g->holds, key);
    struct store_place place = hold != NULL ? hold->place : store_parked_place(&g->parked, key);
    uint64_t epoch = store_group_epoch_now(g, c != NULL ? c->epoch : place.epoch);
    bool wanted =
        hold != NULL ? hold->wanted_ms < g->holds.now_ms + RENEW_MS : g->holds.bytes < bytes_max(s);
    if (!RULE_IF(CHANNEL_IS_HELD, wanted) || requests->len >= REQUESTS_BYTES_MAX) return epoch;
    if (c == NULL && hold == NULL)
        write_request(requests, key, epoch, place.seq, g->clock_ms);
    else
        write_request(requests, key, 0, 0, 0);
    return epoch;
}

/* A hold does not know its namespace, so the longest history counts for all. */
static uint64_t linger_ms(const struct store *s)
{
    uint64_t ms = 0;
    for (const struct store_namespace *ns = s->namespaces; ns < s->namespaces + s->namespace_count;
         ns++)
        if (ns->name[0] != '~' && ns->name[0] != '@' && ns->history_ttl_ms > ms)
            ms = ns->history_ttl_ms;
    return ms < LINGER_MS_MAX ? ms : LINGER_MS_MAX;
}

void store_holds_linger(const struct store *s, uint32_t group, uint64_t now_ms,
                        struct dun_buf *requests)
{
    const struct store_holds *h = &s->groups[group].holds;
    /* Half of the memory for holds stays free for channels with subscribers. */
    if (!store_holds_have_ended(h, now_ms + LINGER_DUE_MS) || h->bytes > bytes_max(s) / 2 ||
        !RULE(HOLD_OUTLASTS_READER))
        return;
    uint64_t ms = linger_ms(s);
    for (uint32_t slot = 0; slot < STORE_PARKED_SLOTS && requests->len < REQUESTS_BYTES_MAX; slot++)
        for (uint32_t i = 0; i < h->slots[slot].count; i++) {
            const struct hold *hold = &h->slots[slot].at[i];
            if (hold->end_ms <= now_ms + LINGER_DUE_MS &&
                hold->end_ms + STORE_HOLD_LAP_MS < hold->wanted_ms + ms &&
                now_ms < hold->wanted_ms + ms)
                write_request(requests, (struct store_place_key){slot, hold->place.tag}, 0,
                              LINGER_SEQ, 0);
        }
}

/* ---- operations ---- */

static uint64_t end_after(const struct store_group *g, uint64_t ms)
{
    return (g->clock_ms + ms) / END_STEP_MS * END_STEP_MS + END_STEP_MS;
}

static void begin(struct store_holds *h, uint64_t parked_ms)
{
    if (h->slots != NULL) return;
    h->slots = dun_calloc(STORE_PARKED_SLOTS, sizeof *h->slots);
    h->parked_ms = parked_ms;
}

void store_holds_apply(struct store_group *g, struct dun_slice requests)
{
    struct store_holds *h = &g->holds;
    for (struct mp_reader r = mp_reader(requests); !mp_at_end(&r);) {
        uint64_t slot = mp_read_uint(&r), tag = mp_read_uint(&r);
        uint64_t epoch = mp_read_uint(&r), seq = mp_read_uint(&r), seen_ms = mp_read_uint(&r);
        if (!mp_ok(&r) || slot >= STORE_PARKED_SLOTS) return; /* as the "0" of a plain barrier */
        struct store_place_key key = {(uint32_t)slot, tag};
        begin(h, g->clock_ms);
        struct hold *hold = find(h, key);
        /* Several peers may ask for the same first lease. */
        if (hold != NULL && hold->end_ms <= g->clock_ms + FIRST_MS - END_STEP_MS)
            hold->end_ms = end_after(g, LATER_MS);
        if (hold != NULL && (epoch != 0 || seq != LINGER_SEQ)) hold->wanted_ms = hold->end_ms;
        if (hold != NULL || h->slots[slot].count == PER_SLOT_MAX) continue;
        struct store_place place = store_parked_take(&g->parked, key);
        if (place.seq == 0 && seen_ms > h->parked_ms && epoch >= g->epoch_floor &&
            epoch < place.epoch) {
            store_parked_note_forgotten(&g->parked, key, place.epoch); /* see (3) of parked.h */
            place = (struct store_place){.epoch = epoch, .seq = seq & STORE_SEQ_MAX};
        }
        place.tag = tag;
        add(h, key.slot, (struct hold){.place = place, .end_ms = end_after(g, FIRST_MS)});
    }
}

bool store_holds_expire(struct store_group *g, uint64_t next_epoch)
{
    struct store_holds *h = &g->holds;
    bool forgot = false;
    if (!store_holds_have_ended(h, g->clock_ms)) return false;
    h->end_ms = UINT64_MAX;
    for (uint32_t slot = 0; slot < STORE_PARKED_SLOTS; slot++) {
        struct store_hold_slot *s = &h->slots[slot];
        uint32_t kept = 0;
        for (uint32_t i = 0; i < s->count; i++) {
            struct hold hold = s->at[i];
            if (hold.end_ms > g->clock_ms) {
                s->at[kept++] = hold;
                if (hold.end_ms < h->end_ms) h->end_ms = hold.end_ms;
            } else if (hold.place.seq != 0) {
                struct store_place_key key = {slot, hold.place.tag};
                forgot |= park(g, key, hold.place, next_epoch).seq != 0;
            }
        }
        if (kept == s->count) continue;
        h->bytes -= (s->count - kept) * sizeof *s->at;
        s->count = kept;
        if (kept == 0) dun_free(s->at);
        s->at = kept == 0 ? NULL : dun_realloc(s->at, kept * sizeof *s->at);
    }
    return forgot;
}

/* ---- records ---- */

bool store_holds_have_record(const struct store_holds *h, uint32_t slot)
{
    return h->slots != NULL && (slot == 0 || h->slots[slot].count != 0);
}

void store_write_holds(struct dun_buf *b, const struct store_group *g, uint32_t slot, bool all)
{
    const struct store_hold_slot *s = &g->holds.slots[slot];
    mp_write_array(b, 2 + HOLD_ELEMENTS * s->count);
    mp_write_uint(b, slot);
    mp_write_uint(b, g->holds.parked_ms);
    for (uint32_t i = 0; i < s->count; i++) {
        mp_write_uint(b, s->at[i].place.tag);
        mp_write_uint(b, store_group_epoch_now(g, s->at[i].place.epoch));
        mp_write_uint(b, s->at[i].place.seq);
        mp_write_bool(b, all && s->at[i].place.evicted);
        mp_write_uint(b, s->at[i].end_ms);
    }
}

bool store_read_holds(struct mp_reader *r, struct store_group *g)
{
    uint32_t count = mp_read_array(r, 2 + HOLD_ELEMENTS * PER_SLOT_MAX);
    uint64_t slot = mp_read_uint(r);
    begin(&g->holds, mp_read_uint(r));
    if (!mp_ok(r) || count % HOLD_ELEMENTS != 2 || slot >= STORE_PARKED_SLOTS ||
        g->holds.slots[slot].count != 0)
        return false;
    for (uint32_t i = 0; i < count / HOLD_ELEMENTS; i++) {
        struct hold hold = {.place.tag = mp_read_uint(r)};
        hold.place.epoch = mp_read_uint(r);
        uint64_t seq = mp_read_uint(r);
        hold.place.seq = seq & STORE_SEQ_MAX;
        hold.place.evicted = mp_read_bool(r);
        hold.end_ms = mp_read_uint(r);
        if (!mp_ok(r) || seq > STORE_SEQ_MAX || hold.place.epoch > g->epoch) return false;
        add(&g->holds, (uint32_t)slot, hold);
    }
    return true;
}
