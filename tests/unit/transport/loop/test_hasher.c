/* Claims of transport/loop/hasher.h. The hasher has one thread, which waits in each wake-up until the test lets it
 * go on. So the order of the jobs does not depend on timing. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "transport/loop/hasher.h"

#include <semaphore.h>
#include <sodium.h>

struct login {
    const char *password;
    struct hasher_job *job;
    uint8_t address, user;
};

static struct hasher *hasher;
static sem_t has_paused, may_go_on;
static struct login logins[HASHER_JOBS_MAX + 1];

static void pause_thread(void *ctx, uint32_t worker)
{
    (void)ctx, (void)worker;
    sem_post(&has_paused);
    sem_wait(&may_go_on);
}

/* The right password of a user is "a" for the user 0, "b" for the user 1, and so on. */
static dun_err check(struct login *l)
{
    const struct password_hash hash =
        password_hash_of(dun_slice(&(int8_t){(int8_t)('a' + l->user)}, 1));
    const struct hasher_request q = {.hash = &hash,
                                     .password = dun_slice_str(l->password),
                                     .ip = dun_ip_v4((uint8_t[]){10, 0, 0, l->address}),
                                     .owner = l};
    return hasher_check(hasher, &q, &l->job);
}

static dun_err begin(size_t index, uint8_t address, uint8_t user, const char *password)
{
    logins[index] = (struct login){.address = address, .user = user, .password = password};
    return check(&logins[index]);
}

/* Lets one job run, and returns its login. */
static struct login *run_one(void)
{
    sem_post(&may_go_on);
    sem_wait(&has_paused);
    struct login *l = hasher_take_done(hasher, 0);
    assert_null(hasher_take_done(hasher, 0));
    return l;
}

static void only_a_right_password_is_remembered(void **state)
{
    (void)state;
    assert_int_equal(begin(0, 1, 0, "a"), DUN_E_MORE);
    assert_int_equal(begin(1, 1, 0, "b"), DUN_E_MORE);
    assert_int_equal(check(&logins[0]), DUN_E_MORE);
    assert_int_equal(check(run_one()), DUN_OK);
    assert_int_equal(check(run_one()), DUN_E_DENIED);
    assert_true(logins[0].job == NULL && logins[1].job == NULL);
    assert_int_equal(begin(0, 2, 0, "a"), DUN_OK);
    assert_int_equal(begin(1, 1, 0, "b"), DUN_E_MORE);
    assert_int_equal(begin(2, 1, 1, "a"), DUN_E_MORE);
}

static void a_result_does_not_count_for_another_hash(void **state)
{
    (void)state;
    assert_int_equal(begin(0, 1, 0, "a"), DUN_E_MORE);
    run_one()->user = 1;
    assert_int_equal(check(&logins[0]), DUN_E_MORE);
    assert_int_equal(check(run_one()), DUN_E_DENIED);
}

static void addresses_and_their_users_take_turns(void **state)
{
    static const uint8_t address_and_user[][2] = {{1, 0}, {1, 0}, {1, 0}, {1, 1},
                                                  {1, 2}, {2, 0}, {2, 0}, {3, 0}};
    static const size_t order[] = {0, 5, 3, 6, 4, 1, 2};
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(address_and_user); i++)
        assert_int_equal(begin(i, address_and_user[i][0], address_and_user[i][1], ""), DUN_E_MORE);
    hasher_cancel(hasher, logins[7].job);
    logins[7].job = NULL;
    for (size_t i = 0; i < DUN_COUNT(order); i++)
        assert_ptr_equal(run_one(), &logins[order[i]]);
}

static void the_waiting_jobs_are_bounded(void **state)
{
    (void)state;
    for (size_t i = 0; i < HASHER_JOBS_MAX; i++) {
        uint8_t address = (uint8_t)(i / HASHER_ADDRESS_JOBS_MAX);
        uint8_t user = (uint8_t)(i / HASHER_USER_JOBS_MAX);
        assert_int_equal(begin(i, address, user, ""), DUN_E_MORE);
        if ((i + 1) % HASHER_USER_JOBS_MAX == 0)
            assert_int_equal(begin(i + 1, address, user, ""), DUN_E_OVERLOADED);
        if ((i + 1) % HASHER_ADDRESS_JOBS_MAX == 0)
            assert_int_equal(begin(i + 1, address, 20, ""), DUN_E_OVERLOADED);
    }
    assert_int_equal(begin(HASHER_JOBS_MAX, 99, 0, ""), DUN_E_OVERLOADED);
    (void)run_one();
    assert_int_equal(begin(HASHER_JOBS_MAX, 99, 0, ""), DUN_E_MORE);
}

static int set_up(void **state)
{
    (void)state;
    sem_init(&has_paused, 0, 0);
    sem_init(&may_go_on, 0, 0);
    hasher = hasher_create(1, pause_thread, NULL);
    assert_int_equal(begin(0, 0, 0, ""), DUN_E_MORE);
    sem_wait(&has_paused);
    assert_int_equal(check(&logins[0]), DUN_E_DENIED);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(logins); i++)
        if (logins[i].job != NULL) hasher_cancel(hasher, logins[i].job);
    memset(logins, 0, sizeof logins);
    sem_post(&may_go_on);
    hasher_stop(hasher);
    hasher_destroy(hasher);
    sem_destroy(&has_paused);
    sem_destroy(&may_go_on);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(only_a_right_password_is_remembered, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_result_does_not_count_for_another_hash, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(addresses_and_their_users_take_turns, set_up, tear_down),
        cmocka_unit_test_setup_teardown(the_waiting_jobs_are_bounded, set_up, tear_down),
    };
    return sodium_init() < 0 ? 1 : cmocka_run_group_tests(tests, NULL, NULL);
}
