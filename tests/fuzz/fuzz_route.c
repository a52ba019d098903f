/* tests/fuzz/fuzz_route.c: the templates of routes, and a record that becomes a message and a record again.
 * Claims: a message's channel matches the filter of its template, and its properties can be read to their end.
 * The second record has a key, the value of the first, and only headers of the first beside the route's own.
 * Input: a mode byte, and then lines: `to`, `key`, a record's key and value, and its headers' names and values. */
#include "store/envelope.h"
#include "store/pattern.h"
#include "tests/fuzz/fuzz.h"
#include "transport/codec/mqtt_property.h"
#include "transport/routes/record.h"
#include "transport/routes/template.h"

enum { RETAINS = 1, EXPIRES = 2, NOW_MS = 200 };
enum { TO, KEY, RECORD_KEY, RECORD_VALUE, HEADERS, LINES = HEADERS + 16 };

static struct dun_slice take_line(struct fuzz_in *in)
{
    size_t len = 0;
    while (len < in->len && in->p[len] != '\n')
        len++;
    struct dun_slice line = fuzz_copy(fuzz_take(in, len));
    (void)fuzz_u8(in);
    return line;
}

/* Returns false if the configuration would refuse @to. */
static bool set_import(struct route *r, struct dun_slice to)
{
    struct dun_buf filter = {0};
    if (template_to_mistake(to) != NULL || to.len > ROUTE_TEMPLATE_MAX) return false;
    dun_buf_str(&filter, "@t:");
    template_write_filter(&filter, to);
    bool fits =
        filter.len <= DUN_CHANNEL_MAX && pattern_kind_of(dun_buf_view(&filter)) <= PATTERN_VALID;
    if (fits) memcpy(r->filter, filter.data, filter.len);
    memcpy(r->template, to.data, to.len);
    dun_buf_deinit(&filter);
    return fits;
}

static bool has_header(const struct route_record *record, struct route_header h)
{
    size_t count;
    const struct route_header *all = route_record_headers(record, &count);
    while (count-- > 0)
        if (dun_slice_eq(all[count].name, h.name) && dun_slice_eq(all[count].value, h.value))
            return true;
    return false;
}

static void check_message(const struct route *in, const struct route *out,
                          const struct route_record *record, const struct route_message *m)
{
    struct route_record again = {0};
    struct store_envelope e = store_envelope_read(m->tags);
    size_t count;
    DUN_ASSERT(m->channel.len <= DUN_CHANNEL_MAX && pattern_kind_of(m->channel) == PATTERN_NONE);
    DUN_ASSERT(pattern_contains(dun_slice_str(in->filter), m->channel));
    DUN_ASSERT((e.flags & STORE_ENVELOPE_IMPORTED) != 0);
    for (struct dun_slice property; mqtt_next_property(&e.properties, &property);)
        fuzz_read(property);
    DUN_ASSERT(e.properties.len == 0);
    route_record_of(out, m, &again);
    DUN_ASSERT(again.key.len != 0 && dun_slice_eq(again.value, record->value));
    const struct route_header *headers = route_record_headers(&again, &count);
    while (count-- > 0)
        DUN_ASSERT(dun_slice_is(headers[count].name, "dunlin-topic") ||
                   has_header(record, headers[count]));
    route_record_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in input = {data, size};
    struct dun_slice lines[LINES];
    struct dun_buf buffer = {0};
    uint8_t mode = fuzz_u8(&input);
    for (size_t i = 0; i < LINES; i++)
        lines[i] = take_line(&input);
    struct route in = {.imports = true,
                       .topic = "topic",
                       .retains = (mode & RETAINS) != 0,
                       .expiry_ms = (mode & EXPIRES) != 0 ? NOW_MS / 2 : 0};
    struct route out = {0};
    struct route_record record = {
        .key = lines[RECORD_KEY], .value = lines[RECORD_VALUE], .time_ms = mode};
    for (size_t i = HEADERS; i < LINES; i += 2)
        if (lines[i].len + lines[i + 1].len != 0) route_record_add(&record, lines[i], lines[i + 1]);
    if (template_key_mistake(lines[KEY], dun_slice_str("#")) == NULL && lines[KEY].len != 0 &&
        lines[KEY].len <= ROUTE_TEMPLATE_MAX)
        memcpy(out.template, lines[KEY].data, lines[KEY].len);
    if (set_import(&in, lines[TO])) {
        struct route_import_result r = route_message_of(&in, &record, NOW_MS, &buffer);
        if (r.loss == NULL) check_message(&in, &out, &record, &r.message);
    }
    route_record_deinit(&record);
    dun_buf_deinit(&buffer);
    for (size_t i = 0; i < LINES; i++)
        fuzz_copy_free(lines[i]);
    return 0;
}
