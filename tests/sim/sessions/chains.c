/* tests/sim/sessions/chains.c: the first publish of a chain is lost, and its client retries all at another peer. */
#include "tests/sim/sessions/stories.h"

#include "tests/sim/identity/world.h"

enum { VOTERS = 3, EDGE = 3 };

/* Returns the offset, or 0 for a failure. @after is NULL for the first of a chain. */
static uint64_t publish(struct world *w, const char *key, const char *after, uint64_t version)
{
    struct node_event ev = {.submit = {.channel = dun_slice_str("price"),
                                       .key = dun_slice_str(key),
                                       .data = dun_slice_str("1"),
                                       .options = {.chain.is_set = true, .version = version}}};
    if (after != NULL)
        ev.submit.options.chain.after = store_key_id(ev.submit.channel, dun_slice_str(after));
    return world_submit(w, world_draw(w, VOTERS + 1), ev) ? w->reply.seq : 0;
}

static void chains(struct world *w)
{
    struct host_file file = {.voters = "123", .join = "012", .directory = true};
    world_start_voters(w, "012", file);
    file.name = "n4";
    file.directory = false;
    world_start(w, EDGE, file);
    EXPECT(w, world_until_ready(w, "0123", 10000));
    EXPECT(w, publish(w, "b", "a", 0) == 0 && w->reply.err == DUN_E_OVERLOADED);
    EXPECT(w, publish(w, "a", NULL, 2) == 1);
    EXPECT(w, publish(w, "b", "a", 0) == 2);
    /* An outdated version publishes nothing, but does not break the chain. */
    EXPECT(w, publish(w, "c", "b", 1) == 2 && w->reply.duplicate);
    world_crash(w, "0");
    world_restart(w, "0");
    EXPECT(w, world_until_ready(w, "0123", 30000));
    EXPECT(w, publish(w, "e", "d", 0) == 0);
    EXPECT(w, publish(w, "b", "a", 0) == 2 && w->reply.duplicate);
    EXPECT(w, publish(w, "d", "c", 0) == 3);
}

bool sim_chains(bool trace)
{
    return world_tell(chains, 8, trace);
}
