/* Text from outside, as logs, messages and commands show it. */
#include "base/text.h"

#include "base/assert.h"

#include <stdio.h>

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

static void each_style_escapes_only_what_it_must(void **state)
{
    static const struct {
        enum dun_text_style style;
        const char *text, *written;
    } t[] = {
        {DUN_TEXT_LINE, "küche 北门 🐦 \"\\", "küche 北门 🐦 \"\\"},
        {DUN_TEXT_LINE, "\n\x7f\xc2\x85\u2028\uffff", "\\u000a\\u007f\\u0085\\u2028\\uffff"},
        {DUN_TEXT_LINE, "\xe5\x8c.\xff" DUN_TEXT_NUL, "\\xe5\\x8c.\\xff\\u0000"},
        {DUN_TEXT_LINES, "\n\t\r", "\n\t\\u000d"},
        {DUN_TEXT_QUOTED, "\"\\xff\xff", "\\\"\\\\xff\\xff"},
        {DUN_TEXT_JSON, "\"\\n\\xff\xff", "\\\"\\\\n\\\\x5cxff\\\\xff"},
    };
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        char out[64];
        struct dun_slice rest = dun_slice_str(t[i].text);
        assert_int_equal(dun_text_escape(&rest, t[i].style, out, sizeof out), strlen(t[i].written));
        assert_string_equal(out, t[i].written);
    }
}

static void no_character_is_cut(void **state)
{
    char out[6];
    struct dun_slice rest = dun_slice_str("北门");
    (void)state;
    assert_int_equal(dun_text_start(rest, 5).len, 3);
    assert_int_equal(dun_text_start(rest, 6).len, 6);
    assert_int_equal(dun_text_escape(&rest, DUN_TEXT_LINE, out, sizeof out), 3);
    assert_true(dun_slice_is(rest, "门"));
}

static void a_shell_reads_a_word_back(void **state)
{
    static const char *const words[] = {"",    "/a/b.c", "a b",  "it's",  "\"$HOME\"",
                                        "#*?", "~",      "北门", "`a`\\", "a\n'\\\xff"};
    char word[DUN_SHELL_WORD_SIZE], read_back[64], longest[DUN_SHELL_WORD_SIZE] = "";
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(words); i++) {
        char command[2 * DUN_SHELL_WORD_SIZE], quoted[DUN_SHELL_WORD_SIZE];
        (void)snprintf(command, sizeof command, "printf %%s %s",
                       dun_text_shell_word(words[i], "", word));
        (void)dun_text_shell_word(command, "", quoted);
        (void)snprintf(command, sizeof command, "bash -c %s", quoted);
        FILE *shell = popen(command, "r"); /* NOLINT(cert-env33-c): the shell is the judge */
        assert_non_null(shell);
        read_back[fread(read_back, 1, sizeof read_back - 1, shell)] = '\0';
        assert_int_equal(pclose(shell), 0);
        assert_string_equal(read_back, words[i]);
    }
    assert_string_equal(dun_text_shell_word("/a/b.c", "FILE", word), "/a/b.c");
    memset(longest, '\'', sizeof longest - 1);
    assert_string_equal(dun_text_shell_word(longest, "FILE", word), "FILE");
}

static void a_url_loses_its_user_and_query(void **state)
{
    static const char *const t[][2] = {
        {"https://a:80/b@c", "https://a:80/b@c"},
        {"http://[::1]:80/?k=s@t", "http://[::1]:80/?***"},
        {"a#s", "a#***"},
        {"u:s@a/b?s", "***@a/b?***"},
        {"https://s@s@a", "https://***@a"},
        {"https://u:s/s@a", "https://***@a"},
        {"https://u:s?s@a", "https://***"},
        {"https://u@a?k=s@s", "https://***"},
        {"", ""},
    };
    char out[64];
    (void)state;
    for (size_t i = 0; i < DUN_COUNT(t); i++)
        assert_string_equal(dun_text_url(dun_slice_str(t[i][0]), out, sizeof out), t[i][1]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_style_escapes_only_what_it_must),
        cmocka_unit_test(no_character_is_cut),
        cmocka_unit_test(a_shell_reads_a_word_back),
        cmocka_unit_test(a_url_loses_its_user_and_query),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
