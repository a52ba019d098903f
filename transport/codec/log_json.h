/* transport/codec/log_json.h: a log line as a JSON object, with time, level, event and its fields.
 * (1) The members and their types come from the format string, never from the text of a value. So
 *     users' text cannot forge a member. A format must therefore spell out each NAME=VALUE.
 * (2) A name has the same type in all events, as log indexes demand: a number or a string.
 *     tests/e2e/ops/json_log.mjs checks (1) and (2) for every format in the sources.
 * (3) A field that is named like one of the line's own members gets the prefix "field_".
 * (4) Values are escaped as DUN_TEXT_JSON says, so their bytes can be recovered.
 * (5) A line that is too long loses its end, stays valid, and has "truncated":true. */
#ifndef DUN_TRANSPORT_CODEC_LOG_JSON_H
#define DUN_TRANSPORT_CODEC_LOG_JSON_H

#include "base/log_encoder.h"

void log_json_encode(char out[DUN_LOG_ENCODED_MAX], const char *time, enum dun_log_level level,
                     const char *fmt, va_list args) __attribute__((format(printf, 4, 0)));

#endif
