/* cmd/dunlin-bench/bench.c: see the header. */
#include "cmd/dunlin-bench/bench.h"

#include "base/assert.h"
#include "base/clock.h"
#include "transport/client/client_http.h"
#include "transport/codec/json_obj.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

dun_err bench_servers(struct client_servers *out, struct args_server *s, char *why, size_t why_len)
{
    static char chosen[CLIENT_URL_MAX + 1];
    dun_err e = client_servers_parse(out, s->servers, why, why_len);
    if (e != DUN_OK || s->servers != args_local_servers) return e;
    const struct client_http_options o = {.servers = out, .method = "GET", .path = "/healthz"};
    struct client_http_result r;
    struct dun_buf body = {0};
    client_http_run(&o, &r, &body);
    dun_buf_deinit(&body);
    (void)snprintf(chosen, sizeof chosen, "%s", r.url); /* the first, if none responded */
    s->servers = chosen;
    return client_servers_parse(out, chosen, why, why_len);
}

double bench_seconds(void)
{
    return (double)dun_clock_mono_ns() / 1e9;
}

static int compare(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

void bench_sort(double *v, size_t n)
{
    qsort(v, n, sizeof *v, compare);
}

double bench_quantile(const double *sorted, size_t n, unsigned percent)
{
    DUN_ASSERT(n > 0);
    size_t i = n * percent / 100;
    return sorted[i < n ? i : n - 1];
}

void bench_print_json(struct json_obj *o)
{
    json_obj_end(o);
    printf("%.*s\n", (int)o->b->len, (const char *)o->b->data);
    dun_buf_deinit(o->b);
}

uint64_t bench_memory(uint64_t pid)
{
    char path[64], line[256];
    uint64_t kib = 0;
    (void)snprintf(path, sizeof path, "/proc/%" PRIu64 "/status", pid);
    FILE *f = fopen(path, "re");
    if (f == NULL) return 0;
    while (fgets(line, sizeof line, f) != NULL)
        if (sscanf(line, "RssAnon: %" SCNu64, &kib) == 1) break;
    (void)fclose(f);
    return kib * 1024;
}

static void on_timer(uv_timer_t *t)
{
    *(bool *)t->data = true;
}

bool bench_run(uv_loop_t *loop, uint64_t ms, bool (*done)(const void *ctx), const void *ctx)
{
    bool over = false;
    uv_timer_t timer;
    uv_update_time(loop);
    (void)uv_timer_init(loop, &timer);
    timer.data = &over;
    uv_timer_start(&timer, on_timer, ms, 0);
    while (!done(ctx) && !over)
        (void)uv_run(loop, UV_RUN_ONCE);
    uv_close((uv_handle_t *)&timer, NULL);
    (void)uv_run(loop, UV_RUN_NOWAIT); /* lets go of the timer */
    return done(ctx);
}

void bench_loop_close(uv_loop_t *loop)
{
    (void)uv_run(loop, UV_RUN_DEFAULT);
    int rc = uv_loop_close(loop);
    DUN_ASSERT(rc == 0);
}
