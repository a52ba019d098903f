/* tests/sim/voters/commands.c: operators who work at once, change their minds, and err.
 * Host 0 runs n1, host 1 runs n2, and so on. */
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

static void start_five(struct world *w, bool voters_have_directories, bool others_have)
{
    world_start_voters(
        w, "012",
        (struct host_file){.voters = "123", .join = "01234", .directory = voters_have_directories});
    world_start(w, 3, (struct host_file){"n4", .join = "01234", .directory = others_have});
    world_start(w, 4, (struct host_file){"n5", .join = "01234", .directory = others_have});
    EXPECT(w, world_until_ready(w, "01234", 10000));
    world_run(w, 1000);
}

static struct change replace(const char *old, const char *by)
{
    return (struct change){.remove = world_names(old), .add = world_names(by)};
}

static bool has_code(struct change_verdict v, const char *code)
{
    return strcmp(v.code, code) == 0;
}

static struct change_verdict ask(struct world *w, uint32_t host, struct change *c)
{
    struct change_verdict v = world_ask(w, host, *c);
    if (has_code(v, "")) c->id = v.id;
    return v;
}

/* Repeats @c until it is done, or refused for good. */
static struct change_verdict follow(struct world *w, uint32_t host, struct change *c)
{
    struct change_verdict v = ask(w, host, c);
    for (int i = 0; i < 100 && !v.done && (has_code(v, "") || has_code(v, "busy")); i++) {
        world_run(w, 100);
        v = ask(w, host, c);
    }
    return v;
}

static void two_operators(struct world *w)
{
    bool directories = world_draw(w, 2);
    struct change first = replace("1", "4"), second = replace("2", "5");
    start_five(w, directories, directories);
    EXPECT(w, has_code(ask(w, world_draw(w, 5), &first), ""));
    world_run(w, world_draw(w, 20));
    EXPECT(w, follow(w, world_draw(w, 5), &second).done);
    EXPECT(w, follow(w, world_draw(w, 5), &first).done);
    EXPECT(w, world_until_voters(w, 2, "345", 3000));
    /* A late repeat of the first command must not undo a third one. */
    struct change back = replace("4", "1");
    EXPECT(w, follow(w, 2, &back).done && follow(w, 2, &first).done);
    world_run(w, 2000);
    EXPECT(w, world_until_voters(w, 2, "135", 10));
}

bool sim_two_operators(bool trace)
{
    return world_tell(two_operators, 12, trace);
}

/* n3 takes a command, but is cut off until another change is done. */
static void late_request(struct world *w)
{
    struct change late = replace("", "5"), other = replace("3", "4");
    start_five(w, true, true);
    world_cut(w, "2", "0134", true);
    EXPECT(w, has_code(ask(w, 2, &late), ""));
    EXPECT(w, follow(w, 0, &other).done);
    world_cut(w, "2", "0134", false);
    world_run(w, 6000);
    EXPECT(w, world_until_voters(w, 0, "124", 10));
    EXPECT(w, follow(w, 0, &late).done && world_until_voters(w, 0, "1245", 1000));
}

bool sim_late_request(bool trace)
{
    return world_tell(late_request, 4, trace);
}

static void cancelled(struct world *w)
{
    struct change slow = replace("3", "4"), cancel = {.type = CHANGE_CANCEL};
    start_five(w, false, false);
    world_close_port(w, 3, true);
    EXPECT(w, has_code(ask(w, 0, &slow), ""));
    world_run(w, 500);
    for (const char *host = "012"; *host != '\0'; host++) { /* the change outlives them all */
        world_restart(w, (char[]){*host, '\0'});
        EXPECT(w, world_until_ready(w, "012", 10000));
        world_run(w, 500);
    }
    world_run(w, 3000);
    struct change_progress shown = world_status(w, world_draw(w, 3)).change.progress;
    EXPECT(w, strcmp(shown.by, "n1") == 0 && strcmp(shown.waits_for, "n4") == 0);
    EXPECT(w, shown.can_cancel && !shown.automatic && shown.stalled_ms >= 2000);
    EXPECT(w, has_code(world_ask(w, 4, replace("2", "5")), "busy"));
    EXPECT(w, has_code(world_ask(w, 0, replace("", "3")), "busy"));
    EXPECT(w, follow(w, 2 * world_draw(w, 3), &cancel).done);
    world_close_port(w, 3, false);
    EXPECT(w, has_code(follow(w, 1, &slow), "cancelled"));
    world_run(w, 3000);
    EXPECT(w, world_until_voters(w, 0, "123", 10));
}

bool sim_cancelled(bool trace)
{
    return world_tell(cancelled, 4, trace);
}

static void cancel_races(struct world *w)
{
    struct change c = replace("3", "4"), cancel = {.type = CHANGE_CANCEL};
    start_five(w, true, true);
    cancel.id = ask(w, 0, &c).id;
    world_run(w, world_draw(w, 3 * (uint32_t)w->delay_ms_max + 5));
    struct change_verdict v = follow(w, 0, &cancel);
    EXPECT(w, v.done || has_code(v, "too_late"));
    EXPECT(w, has_code(follow(w, 1, &c), v.done ? "cancelled" : ""));
    world_run(w, 1000);
    EXPECT(w, world_until_voters(w, 0, v.done ? "123" : "124", 10));
}

bool sim_cancel_races(bool trace)
{
    return world_tell(cancel_races, 30, trace);
}

static void typing_error(struct world *w)
{
    bool directories = world_draw(w, 2);
    struct change c = replace("3", "4");
    start_five(w, directories, directories);
    EXPECT(w, follow(w, 0, &c).done);
    world_crash(w, "2");
    world_restart(w, directories ? "0134" : "0");
    EXPECT(w, world_until_ready(w, "0134", 10000));
    world_run(w, 2000);
    uint32_t host = 4 * world_draw(w, 2);
    EXPECT(w,
           world_ask(w, host, replace("3", "4")).done && world_ask(w, host, replace("3", "")).done);
    EXPECT(w, has_code(world_ask(w, host, replace("9", "")), "unknown_voter"));
    EXPECT(w, has_code(world_ask(w, host, replace("5", "")), "unknown_voter"));
    EXPECT(w, has_code(world_ask(w, host, replace("3", "5")), "unknown_voter"));
}

bool sim_typing_error(bool trace)
{
    return world_tell(typing_error, 6, trace);
}

static void weaker_storage(struct world *w)
{
    struct change c = replace("3", "4");
    c.keep_storage = true;
    start_five(w, true, false);
    world_crash(w, "2");
    world_run(w, world_draw(w, 2) ? 3000 : 90000);
    EXPECT(w, has_code(ask(w, 4 * world_draw(w, 2), &c), "weaker_storage"));
    c.keep_storage = false;
    EXPECT(w, ask(w, 4, &c).warning[0] != '\0' && follow(w, 4, &c).done);
}

bool sim_weaker_storage(bool trace)
{
    return world_tell(weaker_storage, 4, trace);
}

static void forget_at_edge(struct world *w)
{
    start_five(w, false, false);
    world_crash(w, "2");
    world_restart(w, "1");
    world_run(w, 8000 + world_draw(w, 20000));
    EXPECT(w, !world_status(w, 0).ready && has_code(world_forget(w, 3, "n2"), "voter_alive"));
    EXPECT(w, has_code(world_forget(w, 4, "n3"), "") && world_until_ready(w, "0134", 10000));
}

bool sim_forget_at_edge(bool trace)
{
    return world_tell(forget_at_edge, 6, trace);
}

static void overtaken(struct world *w)
{
    struct change first = replace("3", "4"), second = replace("2", "4");
    if (world_draw(w, 2)) {
        first = (struct change){.names = world_names("124")};
        second = (struct change){.names = world_names("134")};
    }
    start_five(w, false, false);
    EXPECT(w, has_code(ask(w, 0, &first), "") && has_code(ask(w, 1, &second), ""));
    struct change_verdict one = follow(w, 0, &first), other = follow(w, 1, &second);
    EXPECT(w, one.done != other.done && has_code(one.done ? other : one, "overtaken"));
    EXPECT(w, world_until_voters(w, 0, one.done ? "124" : "134", 10));
}

bool sim_overtaken(bool trace)
{
    return world_tell(overtaken, 6, trace);
}

static void abandoned(struct world *w)
{
    struct change c = replace("3", "4");
    start_five(w, false, false);
    world_crash(w, "3");
    EXPECT(w, has_code(ask(w, 0, &c), "") && world_until_voters(w, 0, "123", 25000));
    world_restart(w, "3");
    EXPECT(w, world_until_ready(w, "3", 10000) && has_code(follow(w, 1, &c), "abandoned"));
}

bool sim_abandoned(bool trace)
{
    return world_tell(abandoned, 2, trace);
}
