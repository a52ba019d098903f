/* cmd/dunlind/config/config_template.h: ${NAME} in the file's values, and placeholders that a
 * template engine should have replaced.
 * Why refuse placeholders: "{{ secret }}" is a valid string, so it would become a secret that
 * anybody can guess. */
#ifndef DUN_CMD_DUNLIND_CONFIG_TEMPLATE_H
#define DUN_CMD_DUNLIND_CONFIG_TEMPLATE_H

#include "base/buf.h"
#include "base/err.h"

#include <stdbool.h>

/* The YAML tag of a value that is taken as written. */
#define TEMPLATE_LITERAL_TAG "!literal"
/* The YAML tag of a value in base64. An option or a variable, such as a path, need not be UTF-8,
 * but a YAML file must be. */
#define TEMPLATE_BASE64_TAG "!base64"
/* Ends the error message for a placeholder. */
#define TEMPLATE_UNRENDERED                                                                 \
    "is an unrendered template; write the real value, or in the file " TEMPLATE_LITERAL_TAG \
    " before a value that is meant as written"

enum { TEMPLATE_WHY_MAX = 384 };

struct template_expansion {
    char *const *variables; /* "NAME=VALUE" each, then NULL */
    bool channel;           /* a Kafka channel template, where {key} and {{ have a meaning */
    /* Results: */
    struct dun_buf text; /* ends with a NUL; the caller frees it, also after an error */
    bool escaped;        /* the value had $${, so the result may look like a placeholder */
    char why[TEMPLATE_WHY_MAX];
};

/* Replaces each ${NAME} in @value by that variable, and $${ by ${. Values of variables are not
 * expanded again.
 * Errors: DUN_E_CONFIG an unset variable, a placeholder, or too long a result; see x->why. */
dun_err template_expand(struct template_expansion *x, const char *value) DUN_MUST_USE;

/* Is there a placeholder, such as {{ name }} or ${NAME}, anywhere in @value? */
bool template_occurs(const char *value, bool channel);
/* Is all of @secret one placeholder? A random secret may contain one by chance. */
bool template_is_all(const char *secret);
/* The same without forms such as $NAME or @NAME@, which people also choose as passwords. */
bool template_is_marked(const char *secret);
/* Does @secret look random, so that a placeholder in it is an accident? Then it is long enough
 * without its placeholders, and has a symbol there that no prefix such as "app-1." has. */
bool template_is_accident(const char *secret);

#endif
