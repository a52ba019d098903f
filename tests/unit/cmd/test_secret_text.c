/* Claims of cmd/secret_text.h. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/assert.h"
#include "cmd/secret_text.h"

#include <stdio.h>

static void trimming_keeps_the_blanks_on_the_line_of_the_secret(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"key", "key"},
                                       {"\ufeffkey\r\n", "key"},
                                       {"\ufeff\r\n \t\nkey\r\n \r\n\t", "key"},
                                       {"\n\tk y \r", "\tk y "},
                                       {"a\n\nb\n", "a\n\nb"},
                                       {"\r\n \n", ""},
                                       {"", ""}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "%s", t[i][0]);
        assert_string_equal(secret_text_trim_blank_lines(secret_text_trim(text)), t[i][1]);
    }
}

static void what_was_pasted_with_a_secret_is_named(void **state)
{
    (void)state;
    static const char *const t[][2] = {{"key ", "ends with a blank"},
                                       {"key\t\r\n", "ends with a blank"},
                                       {"\tkey", "begins with a blank"},
                                       {"\"key\"", "has quotes around it"},
                                       {"'key'", "has quotes around it"},
                                       {"\u201ckey\u201d", "has quotes around it"},
                                       {"DUNLIN_API_KEY=key", "begins with the name of a variable"},
                                       {"key\u00a0", "has an invisible character"},
                                       {"k\u200bey", "has an invisible character"},
                                       {"\ufeffkey", "has an invisible character"},
                                       {"key\x1a", "has an invisible character"}};
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        assert_string_equal(secret_text_doubt(t[i][0]), t[i][1]);
}

static void an_ordinary_secret_raises_no_doubt(void **state)
{
    (void)state;
    static const char *const t[] = {"a pass phrase",  "YWJj+/==", "\"key", "it's'", "\"",
                                    "schl\u00fcssel", "key\r\n",  "a\nb",  ""};
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        assert_null(secret_text_doubt(t[i]));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(trimming_keeps_the_blanks_on_the_line_of_the_secret),
        cmocka_unit_test(what_was_pasted_with_a_secret_is_named),
        cmocka_unit_test(an_ordinary_secret_raises_no_doubt),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
