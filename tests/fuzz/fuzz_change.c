/* tests/fuzz/fuzz_change.c: a change of voters, its verdict and its record, as peers exchange them.
 * Properties: what is accepted is written in a form that reads back the same, and a record stays
 * within the size of an INTENT. */
#include "fuzz.h"

#include "cluster/voters/intent.h"
#include "store/op.h"

/* Each appends what it has read to @out. Returns false if it refuses @bytes. */
static bool copy_change(struct dun_slice bytes, struct dun_buf *out)
{
    struct change c;
    if (!change_read(bytes, &c)) return false;
    struct change_verdict v = {.present = {3, {"n1", "n2", "n3"}}};
    bool resolved = change_resolve(&c, &v);
    DUN_ASSERT(resolved ? roster_of_names(&v.voters).count != 0 : v.code[0] != '\0');
    change_write(out, &c);
    return true;
}

static bool copy_verdict(struct dun_slice bytes, struct dun_buf *out)
{
    struct change_verdict v;
    if (!change_verdict_read(bytes, &v)) return false;
    change_verdict_write(out, &v);
    return true;
}

static bool copy_intent(struct dun_slice bytes, struct dun_buf *out)
{
    struct intent intent;
    if (!intent_read(bytes, &intent)) return false;
    intent_write(out, &intent);
    DUN_ASSERT(out->len <= STORE_INTENT_MAX);
    return true;
}

static void check(bool (*copy)(struct dun_slice, struct dun_buf *), struct dun_slice bytes)
{
    struct dun_buf once = {0}, twice = {0};
    if (!copy(bytes, &once)) return;
    bool read = copy(dun_buf_view(&once), &twice);
    DUN_ASSERT(read && dun_slice_eq(dun_buf_view(&once), dun_buf_view(&twice)));
    dun_buf_deinit(&once);
    dun_buf_deinit(&twice);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice bytes = fuzz_copy((struct dun_slice){data, size});
    check(copy_change, bytes);
    check(copy_verdict, bytes);
    check(copy_intent, bytes);
    fuzz_copy_free(bytes);
    return 0;
}
