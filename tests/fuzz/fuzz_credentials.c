/* tests/fuzz/fuzz_credentials.c: the fingerprints in a peer's gossip.
 * Properties: what is accepted encodes to the same bytes, and a peer agrees with itself. */
#include "fuzz.h"

#include "cluster/credentials.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dun_slice bytes = fuzz_copy((struct dun_slice){data, size});
    struct credentials c;
    uint8_t again[CREDENTIALS_BYTES_MAX];
    credentials_decode(bytes, &c);
    size_t len = credentials_encode(&c, sizeof again, again);
    DUN_ASSERT(c.count == 0 || dun_slice_eq(bytes, dun_slice(again, len)));
    DUN_ASSERT(credentials_refused(&c, &c) == CREDENTIAL_NONE);
    DUN_ASSERT(credentials_unequal(&c, &c) == CREDENTIAL_NONE);
    fuzz_copy_free(bytes);
    return 0;
}
