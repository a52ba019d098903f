/* cluster/edge/frame.c: see the header. */
#include "cluster/edge/frame.h"

#include "base/assert.h"
#include "base/name.h"
#include "store/internal_channels.h"

enum {
    NUMBERS_MAX = 9,
    NUMBER_BYTES_MAX = 9,
    TEXTS_MAX = 4,
};

/* Offsets in struct edge_frame, each list up to its first 0. */
struct layout {
    uint8_t numbers[NUMBERS_MAX + 1];
    struct {
        uint8_t at;
        uint32_t max;
    } texts[TEXTS_MAX + 1];
};

#define F(field) offsetof(struct edge_frame, field)

static const struct layout layouts[EDGE_WIRE_TYPES] = {
    [EDGE_F_OPEN] = {.numbers = {F(id), F(epoch), F(seq), F(op)},
                     .texts = {{F(channel), DUN_CHANNEL_MAX}}},
    [EDGE_F_CLOSE] = {.numbers = {F(id)}},
    [EDGE_F_READ] = {.numbers = {F(request), F(id), F(epoch), F(after), F(last), F(count), F(bytes),
                                 F(flags)},
                     .texts = {{F(channel), DUN_CHANNEL_MAX}}},
    [EDGE_F_PUBLISH] = {.numbers = {F(group), F(after)}, .texts = {{F(data), DUN_OP_MAX}}},
    [EDGE_F_CAST] = {.texts = {{F(data), EDGE_CAST_MAX}}},
    [EDGE_F_POSITION] = {.numbers = {F(id), F(epoch), F(seq), F(op), F(floor), F(flags), F(last),
                                     F(era), F(after)}},
    [EDGE_F_GONE] = {.numbers = {F(id), F(floor), F(flags)}},
    [EDGE_F_MESSAGE] = {.numbers = {F(id), F(epoch), F(seq), F(after), F(op), F(time_ms)},
                        .texts = {{F(data), DUN_OP_MAX},
                                  {F(tags), DUN_OP_MAX},
                                  {F(info), DUN_INFO_MAX}}},
    [EDGE_F_ITEM] = {.numbers = {F(request), F(epoch), F(seq), F(after), F(time_ms)},
                     .texts = {{F(data), DUN_OP_MAX},
                               {F(tags), DUN_OP_MAX},
                               {F(info), DUN_INFO_MAX}}},
    [EDGE_F_PAGE] = {.numbers = {F(request), F(id), F(epoch), F(seq), F(floor), F(flags)}},
    [EDGE_F_RESULT] = {.numbers = {F(group), F(request), F(err), F(epoch), F(seq), F(flags)}},
    [EDGE_F_REFUSE] = {.numbers = {F(group), F(request), F(err)}},
    [EDGE_F_VIEW] = {.numbers = {F(group)}},
    [EDGE_F_CHANGE] = {.numbers = {F(request), F(flags)}, .texts = {{F(info), DUN_INFO_MAX}}},
    /* data is empty; tags: the struct */
    [EDGE_F_VERDICT] = {.numbers = {F(request), F(flags)},
                        .texts = {{F(data), DUN_NAME_MAX}, {F(tags), DUN_TAGS_MAX}}},
    /* count: groups that have these names; data: a bit for each group that lags */
    [EDGE_F_STATE] = {.numbers = {F(time_ms), F(era), F(flags), F(count), F(heard), F(spare)},
                      .texts = {{F(data), DUN_GROUPS_MAX / 8}, {F(info), DUN_INFO_MAX}}},
    /* data: a number for each group, the milliseconds by which its clock is behind the STATE's */
    [EDGE_F_CLOCKS] = {.texts = {{F(data), DUN_GROUPS_MAX * NUMBER_BYTES_MAX}}},
    [EDGE_F_PART] = {.numbers = {F(id), F(flags)}, .texts = {{F(data), DUN_PACKET_SOFT_MAX}}},
    [EDGE_F_MISSED] = {.numbers = {F(id), F(op)}},
    [EDGE_F_LOAD] = {.numbers = {F(count), F(bytes), F(time_ms)}},
    [EDGE_WIRE_ALIAS] = {.numbers = {F(id), F(epoch), F(seq), F(after), F(op), F(time_ms)},
                         .texts = {{F(channel), DUN_CHANNEL_MAX},
                                   {F(data), DUN_OP_MAX},
                                   {F(tags), DUN_OP_MAX},
                                   {F(info), DUN_INFO_MAX}}},
    [EDGE_WIRE_ALIAS_ITEM] = {.numbers = {F(request), F(epoch), F(seq), F(after), F(time_ms)},
                              .texts = {{F(channel), DUN_CHANNEL_MAX},
                                        {F(data), DUN_OP_MAX},
                                        {F(tags), DUN_OP_MAX},
                                        {F(info), DUN_INFO_MAX}}},
    [EDGE_WIRE_ROUND] = {.numbers = {F(request), F(id), F(epoch), F(after), F(last), F(count),
                                     F(bytes), F(flags)},
                         .texts = {{F(channel), DUN_CHANNEL_MAX}, {F(data), DUN_CHANNEL_MAX}}},
    [EDGE_WIRE_WATERMARK] = {.numbers = {F(epoch), F(seq)},
                             .texts = {{F(channel), DUN_CHANNEL_MAX}}},
    [EDGE_WIRE_LAG] = {.numbers = {F(id), F(flags)}},
};

_Static_assert(sizeof(struct edge_frame) <= UINT8_MAX, "a layout holds each offset in a byte");
_Static_assert(DUN_CHANNEL_MAX <= UINT8_MAX, "both ends hold the length of a name in a byte");

void edge_write_header(struct dun_buf *b, const struct edge_header *h)
{
    DUN_ASSERT(h->kind < EDGE_KINDS);
    DUN_ASSERT(h->addr.len <= DUN_ADDR_MAX);
    uint64_t either = h->kind < EDGE_DOWN ? h->features : h->lag_ms;
    uint64_t last = h->kind < EDGE_DOWN ? h->groups : h->unheard_ms;
    const uint64_t numbers[] = {EDGE_MAGIC, h->kind,  h->origin,  h->session, h->serial,
                                h->offset,  h->taken, h->time_ms, either,     last};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        mp_write_uint(b, numbers[i]);
    mp_write_bytes(b, h->addr);
}

dun_err edge_read_header(struct mp_reader *r, struct edge_header *out)
{
    uint64_t magic, either, last;
    uint64_t *numbers[] = {&magic,       &out->kind,  &out->origin,  &out->session, &out->serial,
                           &out->offset, &out->taken, &out->time_ms, &either,       &last};
    for (size_t i = 0; i < DUN_COUNT(numbers); i++)
        *numbers[i] = mp_read_uint(r);
    out->features = out->kind < EDGE_DOWN ? either : 0;
    out->lag_ms = out->kind < EDGE_DOWN ? 0 : either;
    out->groups = out->kind < EDGE_DOWN ? last : 0;
    out->unheard_ms = out->kind < EDGE_DOWN ? 0 : last;
    out->addr = mp_read_bytes(r, DUN_ADDR_MAX);
    if (!mp_ok(r) || magic != EDGE_MAGIC || out->kind >= EDGE_KINDS) return DUN_E_MALFORMED;
    bool has_addr = out->addr.len != 0 && memchr(out->addr.data, 0, out->addr.len) == NULL;
    return has_addr || out->kind >= EDGE_DOWN ? DUN_OK : DUN_E_MALFORMED;
}

static uint64_t wire_type_of(const struct edge_frame *f)
{
    if (f->type == EDGE_F_MESSAGE && f->channel.len != 0) return EDGE_WIRE_ALIAS;
    if (f->type == EDGE_F_ITEM && f->channel.len != 0) return EDGE_WIRE_ALIAS_ITEM;
    if (f->type == EDGE_F_WATERMARK) return EDGE_WIRE_WATERMARK;
    if (f->type == EDGE_F_LAG) return EDGE_WIRE_LAG;
    return f->type == EDGE_F_READ && f->data.len != 0 ? EDGE_WIRE_ROUND : f->type;
}

static enum edge_frame_type frame_type_of(uint64_t wire_type)
{
    if (wire_type == EDGE_WIRE_ALIAS) return EDGE_F_MESSAGE;
    if (wire_type == EDGE_WIRE_ALIAS_ITEM) return EDGE_F_ITEM;
    if (wire_type == EDGE_WIRE_WATERMARK) return EDGE_F_WATERMARK;
    if (wire_type == EDGE_WIRE_LAG) return EDGE_F_LAG;
    return wire_type == EDGE_WIRE_ROUND ? EDGE_F_READ : (enum edge_frame_type)wire_type;
}

void edge_write_frame(struct dun_buf *b, const struct edge_frame *f)
{
    DUN_ASSERT(f->type < EDGE_F_TYPES);
    DUN_ASSERT(f->channel.len <= DUN_CHANNEL_MAX);
    const struct layout *l = &layouts[wire_type_of(f)];
    const char *base = (const char *)f;
    mp_write_uint(b, wire_type_of(f));
    for (size_t i = 0; l->numbers[i] != 0; i++)
        mp_write_uint(b, *(const uint64_t *)(const void *)(base + l->numbers[i]));
    for (size_t i = 0; l->texts[i].at != 0; i++)
        mp_write_bytes(b, *(const struct dun_slice *)(const void *)(base + l->texts[i].at));
}

dun_err edge_read_frame(struct mp_reader *r, struct edge_frame *out)
{
    if (mp_at_end(r)) return DUN_E_MORE;
    uint64_t type = mp_read_uint(r);
    if (type >= EDGE_WIRE_TYPES) return DUN_E_MALFORMED;
    const struct layout *l = &layouts[type];
    char *base = (char *)out;
    *out = (struct edge_frame){.type = frame_type_of(type)};
    for (size_t i = 0; l->numbers[i] != 0; i++)
        *(uint64_t *)(void *)(base + l->numbers[i]) = mp_read_uint(r);
    for (size_t i = 0; l->texts[i].at != 0; i++)
        *(struct dun_slice *)(void *)(base + l->texts[i].at) = mp_read_bytes(r, l->texts[i].max);
    bool named = l->texts[0].at != F(channel) || out->channel.len != 0;
    return mp_ok(r) && named && out->err <= INT16_MAX ? DUN_OK : DUN_E_MALFORMED;
}

uint64_t edge_position_flags(const struct store_position *pos)
{
    return (pos->evicted ? EDGE_FLAG_EVICTED : 0U) | (pos->partial ? EDGE_FLAG_PARTIAL : 0U) |
           (pos->absent ? EDGE_FLAG_ABSENT : 0U) | (pos->forgotten ? EDGE_FLAG_FORGOTTEN : 0U);
}

struct store_position edge_page_position(const struct edge_frame *page)
{
    return (struct store_position){.epoch = page->epoch,
                                   .seq = page->seq,
                                   .first_seq = page->floor + 1,
                                   .evicted = (page->flags & EDGE_FLAG_EVICTED) != 0,
                                   .partial = (page->flags & EDGE_FLAG_PARTIAL) != 0,
                                   .absent = (page->flags & EDGE_FLAG_ABSENT) != 0,
                                   .forgotten = (page->flags & EDGE_FLAG_FORGOTTEN) != 0,
                                   .continues = (page->flags & EDGE_FLAG_CONTINUES) != 0,
                                   .complete = (page->flags & EDGE_FLAG_COMPLETE) != 0};
}

bool edge_read_names(struct dun_slice text, struct voter_names *out)
{
    struct mp_reader r = mp_reader(text);
    return voter_names_read(&r, out) && mp_at_end(&r);
}

struct dun_slice edge_subject_of(const struct store_op *op)
{
    struct dun_slice channel = op->publish.channel, data = op->publish.data;
    if (dun_slice_starts(channel, STORE_BARRIER_PREFIX)) return dun_slice("", 0);
    bool removes = dun_slice_starts(channel, STORE_REMOVE_PREFIX);
    return removes && data.len != 0 && data.len <= DUN_CHANNEL_MAX ? data : channel;
}
