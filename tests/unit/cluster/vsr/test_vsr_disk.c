/* A primary sends an operation while it syncs it, and only synced copies count. */
#include "tests/unit/cluster/vsr/vsr_story.h"

/* a leads, and its disk hangs. */
static void begin(void)
{
    story->with_disks = true;
    found("abc", "");
    EACH_NAME (p, "abc")
        peer(*p)->shared.cluster = (struct dun_id){0, 1};
    peer('a')->disk_hangs = true;
    publish('a', '2');
}

static void two_backups_commit_without_the_primary(void **state)
{
    (void)state;
    begin();
    talk('a', "b");
    talk('a', "b");
    EXPECT_LOG('a', "E1|2");
    EXPECT_LOG('b', "E1|2");
    talk('a', "c");
    EXPECT_LOG('a', "E12");
    talk('a', "bc");
    EXPECT_LOG('b', "E12");
    EXPECT_LOG('c', "E12");

    crash("ab");
    peer('a')->disk_hangs = false;
    start("a", COMPLETE_FILES);
    assert_int_equal(vsr_head(at('a')), 2);
    UNTIL(settled("ac"));
    EXPECT_LOG('a', "E12");
}

static void a_backup_commits_when_it_hears_of_the_primarys_sync(void **state)
{
    (void)state;
    begin();
    (void)say('a', 'b');
    sync_disk(peer('b'));
    EXPECT_LOG('b', "E1|2");
    peer('a')->disk_hangs = false;
    assert_true((say('a', 'b') & 1U << WIRE_COMMIT) != 0);
    EXPECT_LOG('b', "E12");
    EXPECT_LOG('a', "E1|2");
}

static void a_fetch_reaches_what_the_primary_has_not_synced(void **state)
{
    (void)state;
    begin();
    vsr_flush(at('a'));
    lose_all_frames();
    publish('a', '3');
    talk('a', "b");
    talk('a', "b");
    EXPECT_LOG('b', "E1|23");
}

static void the_others_take_a_group_from_a_slow_disk(void **state)
{
    (void)state;
    begin();
    EACH_NAME (p, "abc")
        peer(*p)->shared.slow_disks = slots_of("a");
    UNTIL(settled("bc"));
    commit("bc", '3');
    UNTIL(vsr_commit(at('a')) == vsr_commit(at('b')));
    assert_false(vsr_is_primary(at('a')));
}

static void a_slow_disk_keeps_a_group_that_needs_it(void **state)
{
    (void)state;
    begin();
    crash("c");
    struct vsr_view view = vsr_view(at('a'));
    EACH_NAME (p, "ab")
        peer(*p)->shared.slow_disks = slots_of("a");
    run(3000);
    assert_int_equal(vsr_view_cmp(vsr_view(at('b')), view), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        STORY(two_backups_commit_without_the_primary),
        STORY(a_backup_commits_when_it_hears_of_the_primarys_sync),
        STORY(a_fetch_reaches_what_the_primary_has_not_synced),
        STORY(the_others_take_a_group_from_a_slow_disk),
        STORY(a_slow_disk_keeps_a_group_that_needs_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
