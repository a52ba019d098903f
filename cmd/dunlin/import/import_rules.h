/* cmd/dunlin/import/import_rules.h: what becomes of each setting of Centrifugo that is not imported.
 * Source: the keys of Centrifugo 5.4.9 and 6.9.1.
 * (1) A setting whose loss keeps messages from a client has NOTE_FIX. */
#ifndef DUN_CMD_DUNLIN_IMPORT_IMPORT_RULES_H
#define DUN_CMD_DUNLIN_IMPORT_IMPORT_RULES_H

#include "cmd/dunlin/import/import_source.h"

/* A pattern is matched against the name of a setting as a variable has it, without the prefix. That
 * form is often the same in both versions. The first match counts. */
struct import_rule {
    const char *pattern;
    /* The value that Dunlin has built in, or after "<=" the largest number that it serves.
     * NULL: off, zero or empty. */
    const char *same;
    enum note_kind kind;
    const char *text;
};

extern const struct import_rule import_rules[];
extern const size_t import_rule_count;

#endif
