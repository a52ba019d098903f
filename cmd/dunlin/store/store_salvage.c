/* cmd/dunlin/store/store_salvage.c: see the header. */
#include "cmd/dunlin/store/store_salvage.h"

#include "cmd/args.h"
#include "cmd/dunlin/saved_output.h"
#include "store/envelope.h"
#include "store/internal_channels.h"
#include "transport/codec/base64.h"
#include "transport/codec/json_obj.h"
#include "transport/codec/payload.h"

#include <inttypes.h>
#include <stdio.h>

struct lines {
    const struct journal *journal;
    struct dun_buf text;
    uint64_t count, with_offset;
};

/* The files have the stamps of a group's clock, and how far that was behind the time of day. */
static uint64_t time_of_day_ms(const struct journal *j, const struct store_msg *m)
{
    int64_t lag_ms =
        journal_found(j, store_group_of(store_msg_origin(m), DUN_GROUPS_DEFAULT)).lag_ms;
    return m->time_ms + (lag_ms == JOURNAL_LAG_UNKNOWN ? 0 : (uint64_t)(lag_ms / 1000 * 1000));
}

/* The offset of @m is 0 if it is not known. */
static void add_line(struct lines *to, const struct store_msg *m)
{
    struct dun_slice channel = store_msg_origin(m);
    if (store_internal_channel(channel) != NULL) return;
    struct json_obj o = json_obj_begin(&to->text);
    json_obj_text_always(&o, "channel", channel);
    json_obj_u64(&o, "offset", m->seq);
    json_obj_u64_always(&o, "time", time_of_day_ms(to->journal, m));
    if (payload_is_binary(m->data)) {
        json_obj_key(&o, "b64data");
        dun_buf_byte(&to->text, '"');
        base64_write(&to->text, payload_bytes(m->data));
        dun_buf_byte(&to->text, '"');
    } else {
        json_obj_raw(&o, "data", m->data);
    }
    json_obj_raw(&o, "tags", store_tags_text(store_msg_tags(m)));
    json_obj_end(&o);
    dun_buf_byte(&to->text, '\n');
    to->count++;
    to->with_offset += m->seq != 0;
}

static void print_lines(struct lines *lines)
{
    if (lines->text.len != 0) (void)fwrite(lines->text.data, 1, lines->text.len, stdout);
    lines->text.len = 0; /* main() reports a failed write */
}

static void keep_left_out(void *list, uint64_t time_ms, uint64_t seq, const struct store_op *op)
{
    if (op->type != STORE_OP_PUBLISH) return;
    struct store_payload payload = {.data = op->publish.data, .tags = op->publish.tags};
    struct store_msg *m = store_msg_create(op->publish.channel, payload, NULL);
    m->seq = seq;
    m->time_ms = time_ms;
    dun_list_append(list, &m->fifo);
}

static void print_message(void *lines, const struct store_msg *m)
{
    add_line(lines, m);
    print_lines(lines);
}

int store_salvage(struct directory *d, const char *path, struct store *store)
{
    char why[512];
    struct lines placed = {0}, left_out = {0};
    struct dun_list unapplied = {};
    struct journal *j = NULL;
    struct journal_report report;
    struct journal_config c = {
        .store = store, .id = {1, 1}, .left_out = keep_left_out, .left_out_ctx = &unapplied};
    int status = EXIT_FINE;
    if (directory_read(d, &c, &j, &report, why, sizeof why) != DUN_OK) {
        status = args_fail(EXIT_SYSTEM, "%s", why);
    } else if (report.verdict == JOURNAL_EMPTY) {
        status = args_fail(EXIT_REFUSED, "%s has no files of a peer; see dunlin store list", path);
    } else {
        placed.journal = left_out.journal = j;
        for (uint32_t group = 0; group < DUN_GROUPS_DEFAULT; group++)
            store_each_message(store, group, print_message, &placed);
        DUN_LIST_EACH (m, &unapplied, const struct store_msg, fifo)
            print_message(&left_out, m);
        status = saved_output_sync(); /* the operator may remove the set next */
        (void)fprintf(stderr, "%" PRIu64 " messages with their offsets, and %" PRIu64 " without\n",
                      placed.count + left_out.with_offset, left_out.count - left_out.with_offset);
        if (report.verdict == JOURNAL_DAMAGED)
            (void)fprintf(stderr,
                          "%s is damaged at offset %" PRIu64
                          "; what was in the damaged part is missing\n",
                          report.file, report.offset);
    }
    while (!dun_list_empty(&unapplied))
        store_msg_unref(DUN_ITEM(dun_list_pop(&unapplied), struct store_msg, fifo));
    journal_destroy(j);
    dun_buf_deinit(&placed.text);
    dun_buf_deinit(&left_out.text);
    return status;
}
