/* tests/sim/sim_trace.c: what a run says: a hash of everything that happened
 * (two runs of a seed must agree on it), readable lines for --events, and the
 * first violation. */
#include "sim.h"

#include "cluster/wire.h"

#include <stdarg.h>
#include <stdio.h>

void sim_hash(struct sim *s, uint64_t v)
{
    uint64_t h = (s->hash ^ v) * 0x9e3779b97f4a7c15u;
    s->hash = h ^ (h >> 29);
}

void sim_hash_bytes(struct sim *s, struct dun_slice b)
{
    uint64_t sums[2] = {0}, v[2];
    size_t i = 0;
    for (; i + sizeof v <= b.len; i += sizeof v) { /* two at a time: they do not wait in line */
        memcpy(v, b.data + i, sizeof v);
        for (int k = 0; k < 2; k++)
            sums[k] = (sums[k] ^ v[k] ^ sums[k] >> 29) * 0x9e3779b97f4a7c15u;
    }
    sim_hash(s, sums[0]);
    sim_hash(s, sums[1]);
    uint64_t tail = b.len;
    for (; i < b.len; i++)
        tail = tail * 257 + b.data[i];
    sim_hash(s, tail);
}

static void prefix(const struct sim *s)
{
    printf("[%6" PRIu64 ".%03" PRIu64 "] ", s->now_us / 1000, s->now_us % 1000);
}

void sim_tracef(struct sim *s, const char *fmt, ...)
{
    va_list ap;
    prefix(s);
    va_start(ap, fmt);
    vprintf(fmt, ap);
    va_end(ap);
    putchar('\n');
}

static void trace_peers(struct sim *s)
{
    char text[ROSTER_TEXT_MAX];
    for (const struct sim_peer *p = s->peers; p < s->peers + s->peer_count; p++) {
        struct node_status now;
        if (!p->up) continue;
        node_status(p->node, &now);
        sim_tracef(s, "STANDING %s edge=%d ready=%d %s", p->name, p->cached, now.ready, now.reason);
        for (uint32_t g = 0; g < s->o.groups && sim_is_voter(s, p->index); g++) {
            struct node_group at;
            node_group(p->node, g, &at);
            sim_tracef(s,
                       "STANDING %s group=%u status=%d era=%" PRIu64 " log_era=%" PRIu64
                       " op=%" PRIu64 " commit=%" PRIu64 " member=%d %s",
                       p->name, g, (int)at.status, at.era & 0xffff, at.log_era & 0xffff, at.op,
                       at.commit, at.member, roster_text(at.roster, text));
        }
    }
}

void sim_fail(struct sim *s, const char *fmt, ...)
{
    if (s->failed) return; /* the first one is the cause */
    s->failed = true;
    va_list ap;
    va_start(ap, fmt);
    vsnprintf(s->violation, sizeof s->violation, fmt, ap);
    va_end(ap);
    if (s->trace) trace_peers(s);
    SIM_TRACE(s, "VIOLATION %s", s->violation);
}

void sim_print_violation(const struct sim *s)
{
    if (!s->failed) return;
    printf("seed=%" PRIu64 " VIOLATION%s%s at %" PRIu64 ".%03" PRIu64 " ms: %s\n", s->o.seed,
           s->check != NULL ? " of sim/" : "", s->check != NULL ? s->check : "", s->now_us / 1000,
           s->now_us % 1000, s->violation);
}

static void write_log(void *ctx, enum dun_log_level level, const char *line)
{
    struct sim_peer *p = ctx;
    prefix(p->sim);
    printf("%s %s %s\n", p->name, dun_log_level_name(level), line);
}

void sim_log_init(struct sim *s, struct sim_peer *p)
{
    p->log = (struct dun_log){.write = write_log, .ctx = p};
    p->log.level_min = s->trace ? DUN_LOG_DEBUG : DUN_LOG_ERROR;
    if (!s->trace) p->log.write = NULL;
}

static const char *const frame_names[] = {
    [WIRE_HELLO] = "HELLO",         [WIRE_STATE] = "STATE",
    [WIRE_PREPARE] = "PREPARE",     [WIRE_PREPARE_OK] = "PREPARE_OK",
    [WIRE_COMMIT] = "COMMIT",       [WIRE_FORWARD] = "FORWARD",
    [WIRE_REFUSE] = "REFUSE",       [WIRE_GET_STATE] = "GET_STATE",
    [WIRE_NEW_STATE] = "NEW_STATE", [WIRE_CAST] = "CAST",
    [WIRE_CHUNK] = "CHUNK",         [WIRE_CHUNK_OK] = "CHUNK_OK",
    [WIRE_ROSTER] = "ROSTER",       [WIRE_PROPOSAL] = "PROPOSAL"};

enum { VIEW_TEXT_MAX = 48 };

/* era.configuration.number; the low bits of an era are random. */
static const char *view_text(struct vsr_view v, char out[VIEW_TEXT_MAX])
{
    snprintf(out, VIEW_TEXT_MAX, "%" PRIu64 ".%" PRIu64 ".%u", v.era & 0xffff, vsr_view_config(v),
             vsr_view_number(v));
    return out;
}

static void trace_frame(struct sim *s, const char *from, const char *to, const struct wire_frame *f)
{
    static const char *const status[] = {"RECOVERING", "VIEW_CHANGE", "NORMAL"};
    bool standing = f->type == WIRE_STATE || f->type == WIRE_NEW_STATE || f->type == WIRE_ROSTER ||
                    f->type == WIRE_PROPOSAL;
    char text[256] = "", a[VIEW_TEXT_MAX], b[VIEW_TEXT_MAX];
    const char *name = (size_t)f->type < DUN_COUNT(frame_names) ? frame_names[f->type] : NULL;
    if (name == NULL) {
        sim_tracef(s, "%s>%s frame %d", from, to, (int)f->type);
        return;
    }
    if (f->type == WIRE_CHUNK || f->type == WIRE_CHUNK_OK)
        snprintf(text, sizeof text, " stream=%" PRIu64 " chunk=%" PRIu64, f->stream, f->chunk);
    if (standing)
        snprintf(text, sizeof text, " %s log_view=%s start=%s@%" PRIu64 "%s%s",
                 f->status < DUN_COUNT(status) ? status[f->status] : "?", view_text(f->log_view, a),
                 view_text(f->start_view, b), f->start_op, f->works ? " works" : "",
                 f->would_vote ? " would_vote" : "");
    sim_tracef(s,
               "%s>%s %s group=%u view=%s%s head=%" PRIu64 " commit=%" PRIu64 " first=%" PRIu64
               " count=%u bytes=%zu",
               from, to, name, f->group, view_text(f->view, a), text, f->head, f->commit,
               f->first_op, f->entry_count, f->bytes.len);
}

void sim_trace_packet(struct sim *s, const struct sim_packet *p)
{
    static struct wire_frame f; /* large */
    struct wire_header h;
    struct mp_reader r = mp_reader(sim_packet_body(p));
    const char *from = s->peers[p->from].name, *to = s->peers[p->to].name;
    if (!s->trace || p->plane != NODE_REPLICATION) return;
    if (wire_read_header(&r, &h) != DUN_OK) return;
    bool old = h.to_boot != s->peers[p->to].boot;
    if (old) sim_tracef(s, "%s>%s (to boot %" PRIu64 ")", from, to, h.to_boot);
    memset(&f, 0, sizeof f);
    while (wire_read_frame(&r, &f) == DUN_OK) {
        trace_frame(s, from, to, &f);
        memset(&f, 0, sizeof f);
    }
}
