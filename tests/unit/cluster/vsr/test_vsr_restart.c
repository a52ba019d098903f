/* A fetch starts again when its source changes view or a link breaks. Time stands still in these
 * stories unless they say otherwise, so no timeout can help. */
#include "tests/unit/cluster/vsr/vsr_story.h"

/* After kill -9 the link is broken, but the last packets of the dead peer are still recent. */
static void update_links(struct vsr_shared *s)
{
    update_contact();
    for (uint32_t slot = 0; slot < PEERS; slot++) {
        if (!replica_in(s->broken, slot)) continue;
        s->fresh[slot] = true;
        s->hears[slot] = slots_of(everybody);
    }
}

/* All peers that run tick and exchange their frames, until any reply has had its reply. */
static void exchange(void)
{
    for (uint32_t round = 0; round < 8; round++)
        EACH_NAME (from, everybody) {
            if (!peer(*from)->up) continue;
            update_links(&peer(*from)->shared);
            tick(*from);
            sync_disk(peer(*from));
            vsr_flush(at(*from));
            EACH_NAME (to, everybody) /* without frames, say() would add a heartbeat */
                if (peer(*from)->shared.outbox.frames[slot_of(*to)].len != 0) (void)say(*from, *to);
        }
}

static void kill_peer(char name)
{
    crash((const char[]){name, '\0'});
    EACH_NAME (p, living(everybody))
        peer(*p)->shared.broken |= replica_bit(slot_of(name));
}

static void expect_fetch(char name, enum vsr_fetch_kind kind, char source)
{
    assert_int_equal(at(name)->fetch.kind, kind);
    assert_int_equal(at(name)->fetch.peer, slot_of(source));
}

/* c has missed the change to a, b and c, which a leads. Its request to @source is on its way. */
static void begin_late_copy(char source)
{
    found("abcde", "");
    cut("c", "abde");
    seal('a', "abc");
    commit("abde", '2');
    crash("de");
    lose_all_frames();
    heal();
    (void)say(source, 'c');
    expect_fetch('c', VSR_FETCH_COPY, source);
}

static void a_copy_follows_its_source_into_any_later_view(void **state)
{
    (void)state;
    for (uint32_t i = 0; i < 8; i++) {
        story_restart();
        story->with_disks = i % 2 == 1;
        begin_late_copy('b');
        kill_peer('a');
        for (uint32_t views = 0; views <= i / 2; views++)
            vsr_view_next(at('b'), "story");
        exchange();
        assert_true(settled("bc"));
        EXPECT_LOG('c', "E1S2");
    }
}

static void a_copy_follows_its_source_into_the_next_configuration(void **state)
{
    (void)state;
    begin_late_copy('a');
    seal('a', "abc");
    talk('a', "b");
    exchange();
    EXPECT_LOG('c', "E1S2S");
}

static void a_copy_leaves_a_source_that_was_killed(void **state)
{
    (void)state;
    EACH_NAME (source, "ab") {
        story_restart();
        begin_late_copy(*source);
        kill_peer(*source);
        exchange();
        assert_true(settled(living("abc")));
        EXPECT_LOG('c', "E1S2");
    }
}

static void a_backup_joins_a_view_through_another_peer(void **state)
{
    (void)state;
    found("abc", "");
    cut("c", "ab");
    commit("ab", '2');
    make_primary('b', "ab");
    heal();
    (void)say('a', 'c');
    (void)say('b', 'c');
    expect_fetch('c', VSR_FETCH_JOIN, 'a');
    kill_peer('a');
    exchange();
    assert_true(settled("bc"));
}

static void the_next_primary_gives_up_a_log_whose_owner_was_killed(void **state)
{
    (void)state;
    found("abc", "");
    publish('a', '2');
    struct vsr_view view = at('a')->view;
    while (vsr_primary_of(at('a'), view) != slot_of('b'))
        view.num++;
    vsr_view_change(at('a'), view, "story");
    (void)say('a', 'b');
    expect_fetch('b', VSR_FETCH_START, 'a');
    kill_peer('a');
    exchange();
    assert_true(settled("bc"));
}

static void a_reply_that_was_lost_with_the_connection_is_requested_again(void **state)
{
    (void)state;
    begin_late_copy('a');
    (void)say('c', 'a');
    lose_frames('a', 'c');
    vsr_peer_greeted(at('c'), slot_of('a'));
    exchange();
    EXPECT_LOG('c', "E1S2");
}

/* c takes 100 ms to get the first of two operations from a, and then their link breaks. */
static void break_half_a_copy(void)
{
    begin_late_copy('a');
    (void)say('b', 'c');
    pass(100);
    struct wire_frame *f = roster_frame('a');
    f->type = WIRE_NEW_STATE;
    f->first_op = at('c')->commit + 1;
    f->entry_count = 1;
    const struct vsr_entry *e = vsr_log_at(&at('a')->log, f->first_op);
    f->entries[0] = (struct wire_entry){e->time_ms, dun_blob_slice(e->op)};
    receive('a', 'c');
    lose_all_frames();
    peer('c')->shared.broken = slots_of("a");
    pass(99);
    tick('c');
    expect_fetch('c', VSR_FETCH_COPY, 'a');
}

static void half_a_copy_continues_when_the_link_returns(void **state)
{
    (void)state;
    break_half_a_copy();
    uint64_t transfers = peer('c')->shared.transfers;
    peer('c')->shared.broken = 0;
    exchange();
    EXPECT_LOG('c', "E1S2");
    assert_int_equal(peer('c')->shared.transfers, transfers);
}

static void half_a_copy_waits_no_longer_than_it_took(void **state)
{
    (void)state;
    break_half_a_copy();
    pass(1);
    tick('c');
    expect_fetch('c', VSR_FETCH_COPY, 'b');
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(a_copy_follows_its_source_into_any_later_view),
        STORY(a_copy_follows_its_source_into_the_next_configuration),
        STORY(a_copy_leaves_a_source_that_was_killed),
        STORY(a_backup_joins_a_view_through_another_peer),
        STORY(the_next_primary_gives_up_a_log_whose_owner_was_killed),
        STORY(a_reply_that_was_lost_with_the_connection_is_requested_again),
        STORY(half_a_copy_continues_when_the_link_returns),
        STORY(half_a_copy_waits_no_longer_than_it_took),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
