/* transport/routes/status.c: see the header. */
#include "transport/routes/status.h"

#include "transport/codec/json_obj.h"
#include "transport/codec/prom.h"

#include <stdio.h>

enum { WHYS_BYTES_MAX = 2 * ROUTE_WHY_MAX };
enum { IDLE, HELD, LOSSY, STALLED };

static int urgency_of(const struct route_status *s)
{
    return s->stalled_s != 0 ? STALLED : s->losses != 0 ? LOSSY : s->holds ? HELD : IDLE;
}

static const char *way_of(const struct route *r)
{
    return r->imports ? "import" : r->is_direct ? "direct" : "export";
}

/* Returns the place of the first route that is stalled for the same reason as the one at @place. */
static uint32_t cause_of(const struct route_status *all, uint32_t place)
{
    uint32_t i = 0;
    while (all[i].stalled_s == 0 || strcmp(all[i].why, all[place].why) != 0)
        i++;
    return i;
}

static void write_entry(struct json_arr *list, const struct route *r, const struct route_status *s,
                        uint32_t cause, bool has_why)
{
    struct json_obj o = json_arr_object(list);
    json_obj_str(&o, "name", r->name);
    json_obj_str(&o, "way", way_of(r));
    json_obj_bool(&o, "holds", s->holds);
    json_obj_u64(&o, "lag", s->lag);
    json_obj_u64(&o, "losses", s->losses);
    json_obj_u64(&o, "loss_age_s", s->loss_age_s);
    json_obj_u64(&o, "stalled_s", s->stalled_s);
    json_obj_u64(&o, "lasts_s", s->lasts_s);
    json_obj_u64(&o, "cause", cause);
    if (has_why) json_obj_text(&o, "why", dun_slice_str(s->why));
    json_obj_end(&o);
}

void route_status_write(const struct route_table *t, const struct route_status *all, size_t room,
                        struct dun_buf *out)
{
    char hash[17];
    size_t end = out->len + room;
    size_t whys_bytes = 0;
    struct json_obj routes = json_obj_begin(out);
    (void)snprintf(hash, sizeof hash, "%016llx", (unsigned long long)route_table_hash(t));
    json_obj_str(&routes, "hash", hash);
    struct json_arr list = json_obj_array(&routes, "at");
    for (int urgency = STALLED; urgency >= IDLE; urgency--)
        for (uint32_t i = 0; i < t->count; i++) {
            const struct route_status *s = &all[i];
            const struct json_arr before = list;
            size_t len = out->len;
            if (urgency_of(s) != urgency) continue;
            bool is_stalled = urgency == STALLED;
            if (is_stalled) whys_bytes += strlen(s->why);
            write_entry(&list, &t->at[i], s, is_stalled ? cause_of(all, i) : 0,
                        is_stalled && whys_bytes <= WHYS_BYTES_MAX);
            if (out->len <= end) continue;
            out->len = len;
            list = before;
        }
    json_arr_end(&list);
    json_obj_end(&routes);
}

void route_status_write_metrics(const struct route_table *t, const struct route_status *all,
                                struct dun_buf *out)
{
#define AT(member) PROM_AT(struct route_status, member), PROM_ONE
    static const struct prom_row rows[] = {
        {"route_held", "1 if this peer holds the route.", AT(holds)},
        {"route_lag", "Messages or records that the route has yet to move, at its holder.",
         AT(lag)},
        {"route_records_total", "Records that this peer has written to Kafka or imported.",
         AT(records)},
        {"route_losses", "Losses that the route has reported since it began, at its holder.",
         AT(losses)},
        {"route_stalled_seconds", "For how long the route has been unable to work at this peer.",
         AT(stalled_s)}};
#undef AT
    struct prom p = {.b = out, .prefix = "dunlin_"};
    for (const struct prom_row *row = rows; row < rows + DUN_COUNT(rows); row++) {
        prom_family(&p, row->name, row->help);
        for (uint32_t i = 0; i < t->count; i++) {
            prom_label(&p, "route", t->at[i].name);
            prom_label(&p, "way", way_of(&t->at[i]));
            prom_row_value(&p, row, &all[i]);
        }
    }
}
