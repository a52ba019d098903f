/* tests/sim/voters/old_tool.c: known faults of commands whose repeats carry no id (open.txt).
 * A tool from before release 0.3.0 sends none, so a peer cannot tell a repeat from a new command.
 * Host 0 runs n1, host 1 runs n2, and so on. */
#include "tests/sim/identity/world.h"
#include "tests/sim/voters/stories.h"

struct command {
    uint32_t host;
    bool old_tool;
    struct change request;
    struct change_verdict verdict;
};

static void start_five(struct world *w)
{
    world_start_voters(w, "01234", (struct host_file){.voters = "123", .join = "01234"});
    EXPECT(w, world_until_ready(w, "01234", 10000));
    world_run(w, 1000);
}

static bool has_code(const struct command *c, const char *code)
{
    return strcmp(c->verdict.code, code) == 0;
}

/* The old tool repeats the whole list of the first response. The present one repeats its request,
 * with the id. Returns false after a refusal. */
static bool send_command(struct world *w, struct command *c)
{
    c->verdict = world_ask(w, c->host, c->request);
    if (!has_code(c, "")) return false;
    if (c->old_tool)
        c->request = (struct change){.names = c->verdict.voters};
    else
        c->request.id = c->verdict.id;
    return true;
}

/* Repeats @c until it is done, or refused for good. */
static void follow(struct world *w, struct command *c)
{
    for (int i = 0; i < 100 && !c->verdict.done && (has_code(c, "") || has_code(c, "busy")); i++) {
        world_run(w, 100);
        (void)send_command(w, c);
    }
}

/* n4 replaces n3, and n5 replaces n2. Each command may be refused, but one that is done must hold. */
static bool both_hold(struct world *w, struct command first, struct command second)
{
    EXPECT(w, send_command(w, &first) && send_command(w, &second));
    follow(w, &first);
    follow(w, &second);
    EXPECT(w, first.verdict.done || second.verdict.done);
    const char *voters = !second.verdict.done ? "124" : !first.verdict.done ? "135" : "145";
    return world_until_voters(w, 0, voters, 3000);
}

static void old_tool_undoes(struct world *w)
{
    struct command first = {.host = 0,
                            .old_tool = true,
                            .request = {.remove = world_names("3"), .add = world_names("4")}};
    struct command second = {.host = 1,
                             .old_tool = true,
                             .request = {.remove = world_names("2"), .add = world_names("5")}};
    start_five(w);
    EXPECT_NAMED(w, "old_tool_undoes", both_hold(w, first, second));
}

bool sim_old_tool_undoes(bool trace)
{
    return world_tell(old_tool_undoes, 4, trace);
}

/* A command waits for n4, and is cancelled. Its next repeat must not begin the change again. */
static bool cancel_holds(struct world *w)
{
    struct command slow = {.old_tool = true, .request.add = world_names("4")};
    struct command cancel = {.request.type = CHANGE_CANCEL};
    world_close_port(w, 3, true);
    EXPECT(w, send_command(w, &slow));
    world_run(w, 500);
    follow(w, &cancel);
    EXPECT(w, cancel.verdict.done);
    world_close_port(w, 3, false);
    follow(w, &slow);
    return world_until_voters(w, 0, "123", 3000);
}

static void old_tool_ignores_cancel(struct world *w)
{
    start_five(w);
    EXPECT_NAMED(w, "old_tool_ignores_cancel", cancel_holds(w));
}

bool sim_old_tool_ignores_cancel(bool trace)
{
    return world_tell(old_tool_ignores_cancel, 4, trace);
}
