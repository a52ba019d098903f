/* store/origins.c: see the header. */
#include "store/origins.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "store/rules.h"

enum {
    RETIRE_MAX = 8, /* origins that one search looks at: more than an operation can add */
    ORIGIN_ELEMENTS = 6,
    RESULT_ELEMENTS = 3,
    RING_KEEP = 8, /* a ring of this size does not shrink */
};

static struct store_origin_result *result_at(const struct store_origin *o, uint32_t i)
{
    return &o->ring[(o->head + i) & (o->capacity - 1)];
}

static void resize(struct store_origin *o, uint32_t capacity)
{
    struct store_origin_result *ring = dun_calloc(capacity, sizeof *ring);
    for (uint32_t i = 0; i < o->count; i++)
        ring[i] = *result_at(o, i);
    dun_free(o->ring);
    o->ring = ring;
    o->head = 0;
    o->capacity = capacity;
}

static void pop_result(struct store_origins *t, struct store_origin *o)
{
    o->head = (o->head + 1) & (o->capacity - 1);
    o->count--;
    t->results--;
    if (o->count == 0) dun_list_remove(&o->holding);
    if (o->capacity > RING_KEEP && o->count <= o->capacity / 4) resize(o, o->capacity / 2);
}

/* @o is the origin that was active last. */
static void push_result(struct store_origins *t, struct store_origin *o,
                        struct store_origin_result result)
{
    DUN_ASSERT(o->count < DUN_INFLIGHT_MAX);
    if (o->count == o->capacity) resize(o, o->capacity == 0 ? 1 : 2 * o->capacity);
    if (o->count == 0) dun_list_append(&t->holders, &o->holding);
    *result_at(o, o->count++) = result;
    t->results++;
}

static const struct store_origin_result *find_result(const struct store_origin *o, uint64_t request)
{
    uint32_t low = 0, high = o->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        const struct store_origin_result *r = result_at(o, middle);
        if (r->request == request) return r;
        if (r->request < request)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

static struct store_origin *find(const struct store_origins *t, uint64_t id)
{
    uint64_t key = rules_origin_key(id);
    return DUN_ITEM(dun_map_get(&t->map, key), struct store_origin, node);
}

static struct store_origin *longest_idle(const struct store_origins *t)
{
    return DUN_ITEM(dun_list_first(&t->order), struct store_origin, order);
}

static struct store_origin *add(struct store_origins *t, uint64_t id)
{
    struct store_origin *o = dun_calloc(1, sizeof *o);
    dun_map_insert(&t->map, &o->node, rules_origin_key(id));
    dun_list_append(&t->order, &o->order);
    return o;
}

static void destroy(struct store_origins *t, struct store_origin *o)
{
    t->results -= o->count;
    dun_list_remove(&o->order);
    dun_list_remove(&o->holding);
    dun_map_remove(&t->map, &o->node);
    dun_free(o->ring);
    dun_free(o);
}

void store_origins_deinit(struct store_origins *t)
{
    DUN_LIST_EACH_SAFE (o, &t->order, struct store_origin, order)
        destroy(t, o);
    dun_map_deinit(&t->map);
    *t = (struct store_origins){0};
}

static void touch(struct store_origins *t, struct store_origin *o, uint64_t clock_ms)
{
    o->active_ms = clock_ms;
    dun_list_remove(&o->order);
    dun_list_append(&t->order, &o->order);
    if (o->count == 0) return;
    dun_list_remove(&o->holding);
    dun_list_append(&t->holders, &o->holding);
}

/* Removes @o, unless it has a request that was born after @born_max_ms. Then it counts as active. */
static void retire(struct store_origins *t, struct store_origin *o, uint64_t born_max_ms,
                   uint64_t clock_ms)
{
    if (o->born_ms > born_max_ms) {
        touch(t, o, clock_ms);
        return;
    }
    if (t->born_min <= o->born_ms) t->born_min = o->born_ms + 1;
    destroy(t, o);
}

void store_origins_expire(struct store_origins *t, uint64_t clock_ms)
{
    for (uint32_t i = 0; i < RETIRE_MAX; i++) {
        struct store_origin *o = longest_idle(t);
        if (o == NULL || clock_ms - o->active_ms < STORE_ORIGIN_IDLE_MS) return;
        retire(t, o, clock_ms - STORE_ORIGIN_IDLE_MS, clock_ms);
    }
}

uint64_t store_origins_last(const struct store_origins *t, uint64_t id)
{
    const struct store_origin *o = find(t, id);
    return o == NULL ? 0 : o->last;
}

struct store_request_result store_origins_result(const struct store_origins *t, uint64_t id,
                                                 uint64_t request)
{
    const struct store_origin *o = find(t, id);
    const struct store_origin_result *r =
        o != NULL && request <= o->last ? find_result(o, request) : NULL;
    return r != NULL ? r->position : (struct store_request_result){0, 0};
}

dun_err store_origins_admit(struct store_origins *t, const struct store_op *op, uint32_t max,
                            uint64_t clock_ms, struct store_request_result *position)
{
    DUN_ASSERT(op->type == STORE_OP_PUBLISH && op->request != 0 && max != 0);
    *position = (struct store_request_result){0, 0};
    const struct store_origin *o = find(t, op->origin_boot);
    if (o == NULL) {
        if (op->born_ms < t->born_min) return DUN_E_TIMEOUT;
        uint64_t born_min = t->born_min; /* those that make room were other origins */
        for (uint32_t i = 0; i < RETIRE_MAX && t->map.count >= max; i++)
            retire(t, longest_idle(t), clock_ms, clock_ms);
        if (t->map.count >= max) return DUN_E_TIMEOUT;
        add(t, op->origin_boot)->born_min = born_min;
        return DUN_OK;
    }
    if (op->request > o->last) return op->born_ms < o->born_min ? DUN_E_TIMEOUT : DUN_OK;
    const struct store_origin_result *r = find_result(o, op->request);
    if (r == NULL) return DUN_E_TIMEOUT;
    *position = r->position;
    bool refused = position->seq == 0 && position->epoch == 0;
    return RULE_IF(REFUSAL_LASTS, refused) ? DUN_E_FULL : DUN_E_STALE;
}

void store_origins_record(struct store_origins *t, const struct store_op *op, uint64_t clock_ms,
                          struct store_request_result position)
{
    struct store_origin *o = find(t, op->origin_boot);
    DUN_ASSERT(o != NULL && op->request > o->last);
    o->last = op->request;
    if (o->born_ms < op->born_ms) o->born_ms = op->born_ms;
    while (o->count == DUN_INFLIGHT_MAX ||
           (o->count != 0 && result_at(o, 0)->request < op->unanswered))
        pop_result(t, o);
    touch(t, o, clock_ms);
    push_result(t, o, (struct store_origin_result){op->request, position});
    if (t->results > STORE_ORIGIN_RESULTS_MAX)
        pop_result(t, DUN_ITEM(dun_list_first(&t->holders), struct store_origin, holding));
}

void store_origin_write(const struct store_origin *o, struct dun_buf *b)
{
    mp_write_array(b, ORIGIN_ELEMENTS);
    mp_write_uint(b, o->node.hash);
    mp_write_uint(b, o->last);
    mp_write_uint(b, o->active_ms);
    mp_write_uint(b, o->born_ms);
    mp_write_uint(b, o->born_min);
    mp_write_array(b, RESULT_ELEMENTS * o->count);
    for (uint32_t i = 0; i < o->count; i++) {
        const struct store_origin_result *r = result_at(o, i);
        mp_write_uint(b, r->request);
        mp_write_uint(b, r->position.seq);
        mp_write_uint(b, r->position.epoch);
    }
}

static dun_err read_results(struct store_origins *t, struct store_origin *o, struct mp_reader *r)
{
    uint32_t elements = mp_read_array(r, RESULT_ELEMENTS * DUN_INFLIGHT_MAX);
    if (!mp_ok(r) || elements % RESULT_ELEMENTS != 0) return DUN_E_MALFORMED;
    if (t->results + elements / RESULT_ELEMENTS > STORE_ORIGIN_RESULTS_MAX) return DUN_E_TOO_BIG;
    uint64_t before = 0;
    while (o->count < elements / RESULT_ELEMENTS) {
        struct store_origin_result result = {.request = mp_read_uint(r)};
        result.position.seq = mp_read_uint(r);
        result.position.epoch = mp_read_uint(r);
        if (!mp_ok(r) || result.request <= before || result.request > o->last)
            return DUN_E_MALFORMED;
        before = result.request;
        push_result(t, o, result);
    }
    return DUN_OK;
}

dun_err store_origins_read(struct store_origins *t, struct mp_reader *r, uint64_t clock_ms)
{
    if (t->map.count >= STORE_ORIGINS_MAX) return DUN_E_TOO_BIG;
    if (mp_read_array(r, ORIGIN_ELEMENTS) != ORIGIN_ELEMENTS) return DUN_E_MALFORMED;
    const struct store_origin *previous =
        DUN_ITEM(dun_list_last(&t->order), struct store_origin, order);
    uint64_t id = mp_read_uint(r);
    if (!mp_ok(r) || find(t, id) != NULL) return DUN_E_MALFORMED;
    struct store_origin *o = add(t, id);
    o->last = mp_read_uint(r);
    o->active_ms = mp_read_uint(r);
    o->born_ms = mp_read_uint(r);
    o->born_min = mp_read_uint(r);
    if (!mp_ok(r) || o->last == 0 || o->active_ms > clock_ms || o->born_ms > STORE_BORN_MS_MAX ||
        o->born_min > t->born_min || (previous != NULL && previous->active_ms > o->active_ms))
        return DUN_E_MALFORMED;
    return read_results(t, o, r);
}

void store_origins_check(const struct store_origins *t, uint64_t clock_ms)
{
    uint64_t count = 0, results = 0, active_ms = 0;
    const struct dun_list_node *holder = dun_list_first(&t->holders);
    DUN_LIST_EACH (o, &t->order, const struct store_origin, order) {
        DUN_ASSERT(find(t, o->node.hash) == o);
        DUN_ASSERT(o->last != 0 && o->born_min <= t->born_min);
        DUN_ASSERT(active_ms <= o->active_ms && o->active_ms <= clock_ms);
        DUN_ASSERT(o->count <= o->capacity && o->capacity <= DUN_INFLIGHT_MAX);
        DUN_ASSERT(o->capacity <= RING_KEEP || o->capacity <= 4 * o->count);
        DUN_ASSERT((o->count != 0) == (holder == &o->holding));
        if (o->count != 0) holder = dun_list_next(&t->holders, holder);
        for (uint32_t i = 0; i < o->count; i++) {
            DUN_ASSERT(result_at(o, i)->request <= o->last);
            DUN_ASSERT(i == 0 || result_at(o, i - 1)->request < result_at(o, i)->request);
        }
        active_ms = o->active_ms;
        count++;
        results += o->count;
    }
    DUN_ASSERT(holder == NULL);
    DUN_ASSERT(count == t->map.count && count <= STORE_ORIGINS_MAX);
    DUN_ASSERT(results == t->results && results <= STORE_ORIGIN_RESULTS_MAX);
    DUN_ASSERT(t->born_min == 0 || t->born_min - 1 <= clock_ms);
}
