/* Claims of transport/hub/protocol.h: a new protocol is one struct protocol. The one below exists
 * for this test only, and neither the hub nor any other protocol knows it.
 *   SUB channel [epoch:seq]  answered by SUB channel epoch:seq, or GAP channel reason from-to
 *   PUB channel data         answered by PUB seq, or ERR reason
 * Messages come as MSG channel epoch:seq data. */
#include "../hub_fixture.h"
#include "transport/hub/cursor/sub.h"
#include "transport/hub/publish/publish.h"

static void say(struct session *s, const char *format, ...)
{
    char line[256];
    va_list ap;
    va_start(ap, format);
    int n = vsnprintf(line, sizeof line, format, ap);
    va_end(ap);
    assert_in_range(n, 1, sizeof line - 1);
    session_out_copy(s, dun_slice(line, (size_t)n));
}

static void line_message(const struct hub_encoding *by, const struct store_msg *m,
                         const struct store_msg *before, uint64_t epoch, bool history,
                         struct dun_buf *out)
{
    (void)by;
    (void)before;
    char text[SUB_EPOCH_MAX];
    sub_epoch_text(epoch, text);
    dun_buf_printf(out, "MSG %.*s %s:%u %.*s\n", (int)m->channel_len, m->channel, text,
                   history ? (unsigned)m->seq : 0, (int)m->data.len, (const char *)m->data.data);
}

static const struct hub_encoding line_encoding = {.message = line_message};

static void line_started(struct session *s, struct sub *sub, const struct sub_start *st)
{
    char epoch[SUB_EPOCH_MAX];
    struct dun_slice name = sub_channel(sub);
    assert_int_equal(st->err, DUN_OK);
    sub_epoch_text(st->epoch, epoch);
    if (st->gap.reason != HUB_GAP_NONE) {
        say(s, "GAP %.*s %s %u-%u\n", (int)name.len, (const char *)name.data,
            hub_gap_text(st->gap.reason), (unsigned)st->gap.from, (unsigned)st->gap.to);
    } else {
        say(s, "SUB %.*s %s:%u\n", (int)name.len, (const char *)name.data, epoch,
            (unsigned)st->from);
    }
}

static void line_lost(struct session *s, struct sub *sub, const struct sub_gap *gap)
{
    struct dun_slice name = sub_channel(sub);
    say(s, "GAP %.*s %s %u-%u\n", (int)name.len, (const char *)name.data, hub_gap_text(gap->reason),
        (unsigned)gap->from, (unsigned)gap->to);
    sub_destroy(sub);
}

static void line_replied(struct session *s, uint32_t tag, const struct node_reply *r)
{
    (void)tag;
    if (r->err == DUN_OK) {
        say(s, "PUB %u\n", (unsigned)r->seq);
    } else {
        say(s, "ERR %s\n", dun_err_text(r->err));
    }
}

static void run(struct session *s, const char *line)
{
    char verb[4] = "", name[32] = "", rest[64] = "";
    sscanf(line, "%3s %31s %63s", verb, name, rest);
    struct dun_slice channel = dun_slice_str(name);
    const struct hub_namespace *ns = hub_ns(s->hub, channel);
    if (strcmp(verb, "SUB") == 0) {
        char *seq = strchr(rest, ':');
        struct sub *sub = sub_create(
            s, channel, ns, &(struct sub_options){.recoverable = true, .positioned = true});
        if (seq != NULL) *seq++ = '\0';
        struct sub_resume r = {.recover = seq != NULL, .epoch = dun_slice_str(rest)};
        if (seq != NULL) r.seq = strtoul(seq, NULL, 10);
        sub_start(sub, &r);
    } else {
        struct publish_request p = {.message = {.channel = channel, .data = dun_slice_str(rest)},
                                    .session = s};
        dun_err e = publish_submit(s->hub, &p);
        if (e != DUN_OK) say(s, "ERR %s\n", dun_err_text(e));
    }
}

static size_t line_input(struct session *s, uint8_t *data, size_t len)
{
    size_t used = 0;
    for (uint8_t *end; used < len && (end = memchr(data + used, '\n', len - used)) != NULL;) {
        *end = '\0';
        run(s, (const char *)data + used);
        used = (size_t)(end - data) + 1;
    }
    return used;
}

static void line_timer(struct session *s)
{
    session_arm(s, session_now_s(s->hub) + 60);
}

static void line_close(struct session *s, enum hub_close why)
{
    say(s, "BYE %d\n", why);
    session_finish(s, 1);
}

static const struct protocol protocol_line = {.client = true,
                                              .input = line_input,
                                              .timer = line_timer,
                                              .close = line_close,
                                              .replied = line_replied,
                                              .started = line_started,
                                              .lost = line_lost};

static struct fx_client *connect_line(struct fx *f)
{
    struct fx_client *c = dun_calloc(1, sizeof *c);
    c->f = f;
    session_init(&c->s, &f->hub, &protocol_line);
    c->s.encoding = &line_encoding;
    return c;
}

/* What the client gets for @line, once the cluster has decided everything. */
static const char *ask(struct fx_client *c, const char *line)
{
    fx_feed(c, line, strlen(line));
    hub_barriers(&c->f->hub);
    fx_commit(c->f);
    return fx_http(c); /* the bytes as they are */
}

static void messages_reach_every_protocol(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *a = connect_line(f), *b = connect_line(f), *ws = fx_ws(f, true);
    f->keeps_ops = true;
    fx_say(ws, "{\"id\":2,\"subscribe\":{\"channel\":\"x\"}}");
    fx_text(ws);
    assert_string_equal(ask(a, "SUB x\n"), "SUB x abc:0\n");
    assert_string_equal(ask(b, "PUB x 17\n"), "PUB 1\n");
    assert_string_equal(fx_http(a), "MSG x abc:1 17\n");
    fx_has(fx_text(ws), "\"pub\":{\"data\":17,");
    fx_client_destroy(ws);
    fx_client_destroy(b);
    fx_client_destroy(a);
    fx_destroy(f);
}

static void a_client_resumes_or_hears_of_the_gap(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    f->keeps_ops = true;
    fx_publish_many(f, "short:x", 1, 5); /* it keeps three */
    static const struct {
        const char *line, *want;
    } t[] = {
        {"SUB short:x abc:3\n", "SUB short:x abc:3\nMSG short:x abc:4 4\nMSG short:x abc:5 5\n"},
        {"SUB short:x abc:1\n", "GAP short:x expired 2-2\n"},
        {"SUB short:x abd:1\n", "GAP short:x epoch_changed 1-5\n"}, /* after a read barrier */
        {"SUB short:x abc:9\n", "GAP short:x unknown_position 1-5\n"},
    };
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct fx_client *c = connect_line(f);
        assert_string_equal(ask(c, t[i].line), t[i].want);
        fx_client_destroy(c);
        fx_time(f, 20); /* until the next read barrier may be sent */
    }
    fx_destroy(f);
}

static void a_refused_publish_is_reported(void **state)
{
    (void)state;
    struct fx *f = fx_create();
    struct fx_client *c = connect_line(f);
    f->submit_error = DUN_E_OVERLOADED;
    assert_string_equal(ask(c, "PUB x 1\n"), "ERR overloaded, try again\n");
    f->submit_error = DUN_OK;
    fx_feed(c, "PUB x 1\n", 8);
    hub_fail_pending(&f->hub, DUN_E_UNREADY);
    assert_string_equal(fx_http(c), "ERR this peer is not in contact with a majority\n");
    fx_hub_serving(&f->hub, false);
    assert_string_equal(fx_http(c), "BYE 0\n");
    fx_client_destroy(c);
    fx_destroy(f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(messages_reach_every_protocol),
        cmocka_unit_test(a_client_resumes_or_hears_of_the_gap),
        cmocka_unit_test(a_refused_publish_is_reported),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
