/* tests/fuzz/fuzz_parts.h: what a command has inside, in either framing.
 * Claim: a filter that is accepted can be asked, and positions belong to channels. */
#ifndef DUN_TESTS_FUZZ_PARTS_H
#define DUN_TESTS_FUZZ_PARTS_H

#include "base/assert.h"
#include "transport/codec/centrifuge/cmd.h"
#include "transport/codec/utf8.h"

static inline void fuzz_filter(const struct cmd_codec *codec, struct dun_slice tf)
{
    static const char *const texts[] = {"", "{\"a\":\"1.5\",\"b\":\"-2e3\"}", "{\"a\":\"\"}"};
    struct filter_writer w = {0};
    dun_err e = codec->read_filter(tf, &w);
    for (size_t i = 0; e == DUN_OK && i < DUN_COUNT(texts); i++) {
        struct filter_tags tags;
        filter_tags_init(&tags, dun_slice_str(texts[i]));
        (void)filter_passes(dun_buf_view(&w.out), &tags);
        filter_tags_deinit(&tags);
    }
    DUN_ASSERT(e == DUN_OK || e == DUN_E_MALFORMED);
    dun_buf_deinit(&w.out);
}

static inline void fuzz_subs(const struct cmd_codec *codec, struct dun_slice subs)
{
    struct cmd_subscribe at[8];
    struct dun_buf scratch = {0};
    uint32_t count = codec->read_subs(subs, &scratch, at, DUN_COUNT(at));
    DUN_ASSERT(count <= DUN_COUNT(at));
    for (uint32_t i = 0; i < count; i++)
        DUN_ASSERT(utf8_valid(at[i].channel) && utf8_valid(at[i].epoch));
    dun_buf_deinit(&scratch);
}

static inline void fuzz_parts(const struct cmd_codec *codec, const struct cmd *c)
{
    if (c->type == CMD_SUBSCRIBE && c->subscribe.tf.len > 0) fuzz_filter(codec, c->subscribe.tf);
    if (c->type == CMD_CONNECT && c->connect.subs.len > 0) fuzz_subs(codec, c->connect.subs);
}

#endif
