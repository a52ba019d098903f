/* tests/fuzz/fuzz_secret_text.c: the text of a file that holds a secret.
 * Claims: the secret lies within the text, and has no line end at either end; trimming it again
 * changes nothing. */
#include "cmd/secret_text.h"
#include "tests/fuzz/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = dun_calloc(1, size + 1);
    if (size != 0) memcpy(text, data, size);
    (void)secret_text_doubt(text);
    char *secret = secret_text_trim_blank_lines(secret_text_trim(text));
    size_t len = strlen(secret);
    DUN_ASSERT(secret >= text && secret + len <= text + size);
    DUN_ASSERT(len == 0 || (strspn(secret, "\r\n") == 0 && strspn(secret + len - 1, "\r\n") == 0));
    DUN_ASSERT(secret_text_trim_blank_lines(secret) == secret && strlen(secret) == len);
    dun_free(text);
    return 0;
}
