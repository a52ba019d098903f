/* store/sessions/window.c: see the header. */
#include "store/sessions/window.h"

#include "store/sessions/rules.h"

struct summary {
    uint32_t count;
    uint64_t lowest; /* the offset of the oldest message that is no value */
    bool has_values, is_valid;
};

static struct summary summarise_window(struct dun_slice window)
{
    struct summary s = {.lowest = UINT64_MAX};
    struct mp_reader in = mp_reader(window);
    for (struct session_delivery d; session_delivery_read(&in, &d); s.count++) {
        s.has_values |= d.is_value;
        if (!d.is_value && d.offset < s.lowest) s.lowest = d.offset;
    }
    s.is_valid = mp_ok(&in) && s.count <= SESSION_WINDOW_MAX;
    return s;
}

/* While `sent_to` stands still, a round adds values, and after its end the window can only shrink. */
static bool is_stale(const struct session_sub *sub, const struct session_entry *e, struct summary s)
{
    const struct session_window *w = sub->window;
    bool owes_values = (e->flags & SESSION_OWES_VALUES) != 0;
    if (e->sent_to < sub->seq || s.lowest <= sub->seq) return true;
    if (w == NULL) return false;
    if (e->sent_to != w->sent_to) return e->sent_to < w->sent_to;
    return owes_values != sub->owes_values ? owes_values : s.count >= w->count;
}

void session_window_save(struct session_run *run, struct session_sub *sub,
                         const struct session_entry *e)
{
    struct summary s = summarise_window(e->window);
    uint64_t before = session_sub_window_cost(sub), after = session_window_cost(e->window.len);
    bool is_news = session_sub_is_owed(sub) && !RULE_IF(WINDOW_IS_IGNORED, is_stale(sub, e, s));
    /* A `sent_to` beyond the head would hide messages that are yet to be published. */
    bool is_taken =
        is_news && s.is_valid && e->sent_to <= run->head &&
        (after <= before || session_may_add_deliveries(run, sub, s.count, after - before));
    if (is_taken) session_sub_set_window(&run->table->states, sub, e->sent_to, e->window, s.count);
    if (RULE_IF(VALUES_NEED_WINDOW, s.has_values && !is_taken && session_sub_is_owed(sub)))
        sub->owes_values |= is_news;
    else
        sub->owes_values &= (e->flags & SESSION_OWES_VALUES) != 0;
}

struct session_entry session_window_entry(const struct session_sub *sub)
{
    return (struct session_entry){.type = SESSION_WINDOW,
                                  .id = sub->id,
                                  .sent_to = sub->window->sent_to,
                                  .window = dun_slice(sub->window->deliveries, sub->window->len)};
}

bool session_window_load(struct session_states *all, struct session_sub *sub,
                         const struct session_entry *e)
{
    struct summary s = summarise_window(e->window);
    if (!s.is_valid || sub->share != NULL) return false;
    session_sub_set_window(all, sub, e->sent_to, e->window, s.count);
    return true;
}
