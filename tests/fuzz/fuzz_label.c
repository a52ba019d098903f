/* tests/fuzz/fuzz_label.c: the label before a packet, and a notice behind it.
 * Claims: what is read, written and read again is the same; a notice's texts are safe to log. */
#include "cluster/label.h"
#include "tests/fuzz/fuzz.h"

static void check_notice(struct dun_slice bytes)
{
    struct label_notice n, again;
    struct dun_buf b = {0};
    if (label_read_notice(bytes, &n) != DUN_OK) return;
    const char *texts[] = {n.addr, n.name, n.voters};
    for (size_t i = 0; i < DUN_COUNT(texts); i++)
        DUN_ASSERT(strpbrk(texts[i], " \"\\\n\033") == NULL);
    label_write_notice(&b, &n);
    dun_err e = label_read_notice(dun_buf_view(&b), &again);
    DUN_ASSERT(e == DUN_OK && n.token == again.token && n.messages == again.messages);
    DUN_ASSERT(strcmp(n.addr, again.addr) == 0 && strcmp(n.voters, again.voters) == 0);
    dun_buf_deinit(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice packet = fuzz_copy((struct dun_slice){data, size}), rest = packet;
    struct label l;
    if (label_take(&rest, &l) == DUN_OK && label_is_there(packet)) {
        struct dun_buf b = {0};
        DUN_ASSERT(fuzz_within(rest, packet));
        label_write(&b, &l);
        DUN_ASSERT(b.len <= LABEL_BYTES_MAX);
        DUN_ASSERT(dun_id_equal(label_cluster_of(dun_buf_view(&b)), l.cluster));
        check_notice(rest);
        dun_buf_deinit(&b);
    }
    fuzz_copy_free(packet);
    return 0;
}
