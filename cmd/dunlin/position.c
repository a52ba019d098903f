/* cmd/dunlin/position.c: see the header. */
#include "cmd/dunlin/position.h"

#include "transport/codec/utf8.h"

#include <stdlib.h>

bool position_parse(const char *text, struct client_position *out)
{
    const char *colon = strrchr(text, ':');
    if (colon == NULL || colon == text || (size_t)(colon - text) > CLIENT_EPOCH_MAX) return false;
    size_t digits = strspn(colon + 1, "0123456789");
    if (digits == 0 || digits > 19 || colon[1 + digits] != '\0') return false;
    memcpy(out->epoch, text, (size_t)(colon - text));
    out->epoch[colon - text] = '\0';
    out->seq = strtoull(colon + 1, NULL, 10);
    return utf8_valid(dun_slice_str(out->epoch));
}
