/* tests/fuzz/fuzz_split.c: batches of commands that are still arriving.
 * Claims: a batch that is split as it arrives has the same commands as the whole one; a split
 * shortens a post or changes nothing; both parts of a valid binary post are valid.
 * Input: a mode byte (1: Protocol Buffers, the rest: where to split), the bytes. */
#include "tests/fuzz/fuzz.h"
#include "transport/codec/centrifuge/cmd_json.h"
#include "transport/codec/centrifuge/cmd_pb.h"
#include "transport/codec/centrifuge/cmd_split.h"

static void list_commands(const struct cmd_codec *codec, struct dun_slice bytes,
                          struct dun_buf *out)
{
    struct dun_slice one;
    while (codec->next(&bytes, &one)) {
        dun_buf_slice(out, one);
        dun_buf_str(out, "\n--\n");
    }
}

static void check_batch(const struct cmd_codec *codec, struct dun_slice all, size_t step)
{
    struct dun_buf want = {0}, got = {0};
    size_t taken = 0;
    list_commands(codec, all, &want);
    for (size_t seen = 0, end; seen < all.len; seen = end) {
        end = all.len - seen < step ? all.len : seen + step;
        struct cmd_arrived a = {dun_slice(all.data + taken, end - taken), seen - taken, SIZE_MAX,
                                end == all.len};
        size_t whole = cmd_split_whole(codec, &a);
        list_commands(codec, dun_slice(all.data + taken, whole), &got);
        taken += whole;
    }
    DUN_ASSERT(taken == all.len && dun_slice_eq(dun_buf_view(&want), dun_buf_view(&got)));
    dun_buf_deinit(&want);
    dun_buf_deinit(&got);
}

static void check_post(const struct cmd_codec *codec, struct dun_slice all, size_t missing)
{
    struct dun_buf body = {0}, front = {0}, scratch = {0};
    struct cmd_post post;
    if (missing >= all.len) return;
    dun_buf_add(&body, all.data, all.len - missing);
    if (cmd_split_post(codec, &body, &front)) {
        DUN_ASSERT(body.len < all.len - missing && front.len <= all.len + 2);
        if (codec->binary && codec->read_post(all, &scratch, &post) == DUN_OK) {
            dun_buf_add(&body, all.data + all.len - missing, missing);
            DUN_ASSERT(codec->read_post(dun_buf_view(&front), &scratch, &post) == DUN_OK);
            DUN_ASSERT(codec->read_post(dun_buf_view(&body), &scratch, &post) == DUN_OK);
        }
    } else {
        DUN_ASSERT(front.len == 0 && body.len == all.len - missing);
    }
    dun_buf_deinit(&body);
    dun_buf_deinit(&front);
    dun_buf_deinit(&scratch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 2) return 0;
    const struct cmd_codec *codec = (data[0] & 1) != 0 ? &cmd_pb : &cmd_json;
    struct dun_slice bytes = fuzz_copy(dun_slice(data + 1, size - 1));
    check_batch(codec, bytes, (size_t)(data[0] >> 1) + 1);
    check_post(codec, bytes, data[0] >> 1);
    fuzz_copy_free(bytes);
    return 0;
}
