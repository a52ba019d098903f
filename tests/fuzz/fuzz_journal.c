/* tests/fuzz/fuzz_journal.c: the files of a data directory, as a starting peer reads them.
 * Claims: any files are read or refused, and leave a store and a node that keep their invariants.
 * After the first batches of that start, the files are complete and give the same state.
 * The input is a list of steps, each a byte, two bytes of length, and so many bytes. They write records
 * with valid checksums, so that the reader gets past these, and then damage the files. */
#include "cluster/node.h"
#include "tests/fuzz/fuzz.h"
#include "tests/lib/memory_disk.h"

enum { GROUPS = 2, STEPS_MAX = 64 };
enum step {
    STEP_RECORD,
    STEP_END,
    STEP_SEGMENT,
    STEP_SNAPSHOT,
    STEP_PROMISE,
    STEP_DAMAGE,
    STEP_COUNT
};

struct builder {
    struct memory_disk disk;
    struct journal_file file; /* being written */
    struct dun_buf bytes;
    uint64_t chain, segment, batch;
};

static const struct dun_id id = {1, 2};

static void save(struct builder *b)
{
    char name[JOURNAL_NAME_SIZE];
    journal_file_name(b->file, name);
    memory_disk_put(&b->disk, name, dun_buf_view(&b->bytes));
}

static void begin_file(struct builder *b, struct journal_file file)
{
    struct journal_header h = {JOURNAL_FORMAT, file.kind, id, file.number, 1000, b->chain};
    b->file = file;
    b->bytes.len = 0;
    b->chain = journal_header_write(&b->bytes, &h);
    save(b);
}

static void write_promise(struct builder *b)
{
    struct dun_buf head = {0};
    for (size_t slot = 1; slot <= 2; slot++) {
        struct journal_header h = {JOURNAL_FORMAT, JOURNAL_HEAD, id, b->batch, 1000, 0};
        const uint64_t fields[] = {1, b->segment, b->bytes.len, b->chain};
        uint64_t chain = journal_header_write(&head, &h);
        size_t start = journal_record_begin(&head, JOURNAL_PROMISE);
        for (size_t i = 0; i < DUN_COUNT(fields); i++)
            mp_write_uint(&head, fields[i]);
        journal_record_end(&head, start, JOURNAL_FORMAT, &chain);
        while (head.len < slot * JOURNAL_SLOT_SIZE)
            dun_buf_byte(&head, 0);
    }
    memory_disk_put(&b->disk, "head", dun_buf_view(&head));
    dun_buf_deinit(&head);
}

static void damage(struct builder *b, struct fuzz_in in)
{
    if (b->disk.now.count == 0) return;
    uint32_t file = fuzz_u8(&in) % b->disk.now.count;
    enum memory_damage how = (enum memory_damage)(fuzz_u8(&in) % MEMORY_DAMAGES);
    size_t len = b->disk.now.at[file].inode->data.len;
    if (len != 0)
        memory_disk_damage(&b->disk, file, how,
                           fuzz_u16(&in) % (how == MEMORY_FLIP ? 8 * len : len));
}

static void build(struct builder *b, enum step step, struct fuzz_in in)
{
    if (step == STEP_RECORD || step == STEP_END) {
        enum journal_record type = step == STEP_END ? JOURNAL_END : fuzz_u8(&in) % 8;
        size_t start = journal_record_begin(&b->bytes, type);
        if (step == STEP_END)
            journal_end_write(&b->bytes,
                              &(struct journal_end){
                                  ++b->batch, id, in.len == 0, 1, GROUPS, "n1", {b->batch % 2, 0}});
        else
            dun_buf_slice(&b->bytes, fuzz_rest(&in));
        journal_record_end(&b->bytes, start, JOURNAL_FORMAT, &b->chain);
        save(b);
    }
    if (step == STEP_SEGMENT)
        begin_file(b, (struct journal_file){JOURNAL_SEGMENT, 0, ++b->segment, false});
    if (step == STEP_SNAPSHOT)
        begin_file(b, (struct journal_file){JOURNAL_SNAPSHOT, fuzz_u8(&in) % 3, 1 + in.len, false});
    if (step == STEP_PROMISE) write_promise(b);
    if (step == STEP_DAMAGE) damage(b, in);
}

static void read_left_out(void *ctx, uint64_t time_ms, uint64_t seq, const struct store_op *op)
{
    (void)ctx, (void)time_ms, (void)seq;
    if (op->type == STORE_OP_PUBLISH) fuzz_read(op->publish.data);
}

/* false: the files or the state of a group are refused. */
static bool start(struct memory_disk *disk, enum journal_verdict *verdict, uint64_t *digest)
{
    struct store_namespace ns = {.history_size = 4, .history_ttl_ms = 60000};
    struct store_config sc = {
        .group_count = GROUPS, .namespaces = &ns, .namespace_count = 1, .max_memory = 1 << 20};
    struct node_config nc = {.name = "n1",
                             .voters = {"n1"},
                             .voter_count = 1,
                             .boot = 2,
                             .gossip_addr = "10.0.0.1:1",
                             .replication_addr = "10.0.0.1:2",
                             .client_addr = "10.0.0.1:3",
                             .version = "fuzz",
                             .group_count = GROUPS};
    dun_err e = store_create(&nc.store, &sc);
    DUN_ASSERT(e == DUN_OK);
    struct journal_config c = {.store = nc.store,
                               .name = "n1",
                               .id = {3, 4},
                               .always = true,
                               .wall_ms = 2000,
                               .left_out = read_left_out};
    struct journal_reader reader = memory_disk_reader(disk);
    struct journal_report report;
    struct node *node = NULL;
    char why[256];
    struct journal *counted = NULL;
    struct journal_config counting = {.store = nc.store, .id = c.id, .counts_only = true};
    if (journal_open(&counted, &counting, &reader, &report) == DUN_OK) journal_destroy(counted);
    e = journal_open(&nc.journal, &c, &reader, &report);
    if (e == DUN_OK) nc.id = journal_id(nc.journal);
    if (e == DUN_OK) e = node_create(&node, &nc, why, sizeof why);
    while (e == DUN_OK && journal_starting(nc.journal)) {
        uint64_t woken[DUN_GROUPS_MAX / 64];
        const struct journal_batch *batch = journal_take(nc.journal, 1, c.wall_ms);
        for (uint32_t i = 0; i < batch->count; i++)
            memory_disk_perform(disk, &batch->at[i]);
        journal_done(nc.journal, batch->lane, 1, woken);
    }
    if (e == DUN_OK) node_check(node);
    *verdict = report.verdict;
    *digest = store_digest(nc.store, 0) + 3 * store_digest(nc.store, 1);
    node_destroy(node);
    journal_destroy(nc.journal);
    store_destroy(nc.store);
    return e == DUN_OK;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct fuzz_in input = {data, size};
    struct builder b = {0};
    enum journal_verdict verdict;
    uint64_t first = 0, second = 0;
    build(&b, STEP_SEGMENT, input);
    for (int n = 0; n < STEPS_MAX && input.len != 0; n++) {
        enum step step = (enum step)(fuzz_u8(&input) % STEP_COUNT);
        struct dun_slice bytes = fuzz_take(&input, fuzz_u16(&input));
        build(&b, step, (struct fuzz_in){bytes.data, bytes.len});
    }
    if (start(&b.disk, &verdict, &first)) {
        bool started = start(&b.disk, &verdict, &second);
        DUN_ASSERT(started && verdict == JOURNAL_COMPLETE && first == second);
    }
    memory_disk_deinit(&b.disk);
    dun_buf_deinit(&b.bytes);
    return 0;
}
