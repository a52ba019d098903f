/* transport/codec/field.h: lenient access to the members of a JSON object, for documents that another
 * release may have written. */
#ifndef DUN_TRANSPORT_CODEC_FIELD_H
#define DUN_TRANSPORT_CODEC_FIELD_H

#include "transport/codec/json.h"

/* These take valid JSON, or an empty slice. What is absent is empty, or 0. */
struct dun_slice field(struct dun_slice object, const char *name);
struct dun_slice field_text(struct dun_slice object, const char *name); /* still escaped */
/* As field_text(), but empty for a value that is no string. */
struct dun_slice field_string(struct dun_slice object, const char *name);
double field_number(struct dun_slice object, const char *name);
uint64_t field_u64(struct dun_slice object, const char *name);
bool field_is_true(struct dun_slice object, const char *name);
struct json_iter field_items(struct dun_slice object, const char *name);
struct json_iter field_members(struct dun_slice object, const char *name);

#endif
