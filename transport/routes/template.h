/* transport/routes/template.h: the texts from which a route makes a record's key, or a message's topic.
 * A key may have {level:N}, {topic}, {user} and {client}. A topic may have {key}, {topic} and {header:NAME}.
 * In both, {{ and }} are braces. */
#ifndef DUN_TRANSPORT_ROUTES_TEMPLATE_H
#define DUN_TRANSPORT_ROUTES_TEMPLATE_H

#include "base/buf.h"

struct template_part {
    enum template_type {
        TEMPLATE_TEXT,
        TEMPLATE_TOPIC,
        TEMPLATE_LEVEL,
        TEMPLATE_USER,
        TEMPLATE_CLIENT,
        TEMPLATE_KEY,
        TEMPLATE_HEADER,
        TEMPLATE_MISTAKE
    } type;
    struct dun_slice text; /* or the name of a header */
    uint64_t level;        /* the first is 1 */
};

/* Takes the first part of *@rest. Returns false at the end. */
bool template_next(struct dun_slice *rest, struct template_part *out);

/* These return what is wrong and what to write instead, or NULL. @filter has no root. */
const char *template_key_mistake(struct dun_slice key, struct dun_slice filter);
const char *template_to_mistake(struct dun_slice to);
/* Appends the filter, without a root, that matches all topics of the valid template @to. */
void template_write_filter(struct dun_buf *out, struct dun_slice to);

#endif
