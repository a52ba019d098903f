/* tests/fuzz/fuzz_report.c: the reports of another peer, one a line and a second.
 * Claim: whatever their figures, the samples that the dashboard serves are JSON, and so is the verdict. */
#include "tests/fuzz/fuzz.h"
#include "transport/health/health.h"
#include "transport/protocol/admin/timeline.h"

/* An edge and its voter both send @report. */
static void judge_report(struct dun_slice report)
{
    struct dun_buf b = {0};
    struct health v;
    dun_buf_str(&b, "{\"name\":\"e1\",\"voters\":[{\"name\":\"n2\",\"report\":");
    dun_buf_slice(&b, report);
    dun_buf_str(&b, "}],\"others\":[{\"name\":\"e1\",\"role\":\"edge\",\"report\":");
    dun_buf_slice(&b, report);
    dun_buf_str(&b, "}]}");
    health_judge(dun_buf_view(&b), &v);
    b.len = 0;
    struct json_obj o = json_obj_begin(&b);
    health_write(&v, &o);
    json_obj_end(&o);
    DUN_ASSERT(json_check(dun_buf_view(&b)) == DUN_OK);
    health_deinit(&v);
    dun_buf_deinit(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct node_status node;
    struct timeline *t = dun_calloc(1, sizeof *t);
    struct dun_buf out = {0};
    uint64_t now_ms = 0;
    for (struct dun_slice rest = dun_slice(data, size); rest.len > 0;) {
        struct dun_slice report = fuzz_copy(dun_slice_take(&rest, '\n'));
        struct overview now = {.peers = dun_calloc(1, sizeof *now.peers), .count = 1};
        now.peers[0] = (struct overview_peer){
            .name = "n2", .state = "alive", .voter = true, .live = true, .boot = 1};
        if (json_check_type(report, JSON_OBJECT) == DUN_OK) {
            overview_read_report(now.peers, report);
            judge_report(report);
        }
        now_ms += 1000;
        timeline_add(t, &now, &node, now_ms);
        fuzz_copy_free(report);
    }
    struct json_obj o = json_obj_begin(&out);
    timeline_write(t, 0, now_ms, &o);
    json_obj_end(&o);
    DUN_ASSERT(json_check(dun_buf_view(&out)) == DUN_OK);
    dun_buf_deinit(&out);
    timeline_deinit(t);
    dun_free(t);
    return 0;
}
