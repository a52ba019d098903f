/* Claims of base/text_file.h. */
#include "base/text_file.h"

#include "base/assert.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmocka.h>

#define BYTES(literal) {(const uint8_t *)(literal), sizeof(literal) - 1}

static int read_bytes(struct dun_slice bytes, size_t max, struct dun_buf *text)
{
    int fd = memfd_create("text", 0);
    assert_int_equal(pwrite(fd, bytes.data, bytes.len, 0), bytes.len);
    int error = dun_text_file_read(fd, max, text);
    assert_int_equal(fcntl(fd, F_GETFD), -1);
    return error;
}

static void a_saved_file_reads_like_a_clean_one(void **)
{
    static const struct {
        struct dun_slice bytes;
        const char *text; /* NULL: it is refused */
    } t[] = {{BYTES(""), ""},
             {BYTES("a\r\n"), "a\r\n"},
             {BYTES("\ufeff"), ""},
             {BYTES("\ufeffa\ufeff"), "a\ufeff"},
             {BYTES("\ufeffa\r\n\ufeff\ufeffb\n\ufeff"), "a\r\nb\n"},
             {BYTES("\xff\xfez\0\n\0\xff\xfey\0"), "z\ny"},
             {BYTES("gr\xfc\xdf"), "gr\xfc\xdf"},
             {BYTES("\xff\xfe"), ""},
             {BYTES("\xff\xfe\xfc\0\xac\x20\x3d\xd8\x26\xdc"), "\u00fc\u20ac\U0001f426"},
             {BYTES("\xfe\xff\0\xfc\x20\xac\xd8\x3d\xdc\x26"), "\u00fc\u20ac\U0001f426"},
             {BYTES("\xff\xfe\x3d\xd8"), NULL},
             {BYTES("\xff\xfez\0z"), NULL},
             {BYTES("\xff\xfe\0\0z\0\0\0"), NULL},
             {BYTES("z\0z\0"), NULL}};
    for (size_t i = 0; i < DUN_COUNT(t); i++) {
        struct dun_buf text = {};
        assert_int_equal(read_bytes(t[i].bytes, 100, &text), t[i].text == NULL ? EILSEQ : 0);
        if (t[i].text != NULL) {
            assert_string_equal(text.data, t[i].text);
            assert_int_equal(text.len, strlen(t[i].text));
        }
        dun_text_file_wipe(&text);
    }
}

static void the_size_is_bounded_and_errors_are_those_of_the_system(void **)
{
    static uint8_t large[1 << 20];
    struct dun_buf text = {};
    memset(large, 'x', sizeof large);
    assert_int_equal(read_bytes(dun_slice(large, sizeof large), sizeof large, &text), 0);
    assert_int_equal(strlen((const char *)text.data), sizeof large);
    dun_text_file_wipe(&text);
    assert_int_equal(read_bytes(dun_slice(large, sizeof large), sizeof large - 1, &text), EFBIG);
    dun_text_file_wipe(&text);
    assert_int_equal(dun_text_file_read(open("/dev/zero", O_RDONLY), 10, &text), EFBIG);
    dun_text_file_wipe(&text);
    assert_int_equal(dun_text_file_read(open("/", O_RDONLY), 10, &text), EISDIR);
    dun_text_file_wipe(&text);
    assert_int_equal(dun_text_file_read(open("/no/such/file", O_RDONLY), 10, &text), ENOENT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_saved_file_reads_like_a_clean_one),
        cmocka_unit_test(the_size_is_bounded_and_errors_are_those_of_the_system),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
