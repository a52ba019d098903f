/* transport/hub/log/epoch.c: see the header. */
#include "transport/hub/log/epoch.h"

void sub_epoch_text(uint64_t epoch, char out[SUB_EPOCH_MAX])
{
    static const char digits[] = "0123456789abcdef";
    char reversed[SUB_EPOCH_MAX];
    size_t n = 0;
    do {
        reversed[n++] = digits[epoch & 15];
        epoch >>= 4;
    } while (epoch != 0);
    for (size_t i = 0; i < n; i++)
        out[i] = reversed[n - 1 - i];
    out[n] = '\0';
}

bool sub_epoch_parse(struct dun_slice text, uint64_t *epoch)
{
    uint64_t v = 0;
    if (text.len == 0 || text.len >= SUB_EPOCH_MAX) return false;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        bool digit = c >= '0' && c <= '9';
        if (!digit && (c < 'a' || c > 'f')) return false;
        v = v << 4 | (uint64_t)(digit ? c - '0' : c - 'a' + 10);
    }
    if (text.len > 1 && text.data[0] == '0') return false; /* no peer writes leading zeros */
    *epoch = v;
    return true;
}
