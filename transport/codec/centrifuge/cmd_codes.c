/* transport/codec/centrifuge/cmd_codes.c: see the header. */
#include "transport/codec/centrifuge/cmd_codes.h"

#include "base/assert.h"

const char *cmd_error_text(enum cmd_error code)
{
    switch (code) {
#define X(name, value, text, temporary) \
    case name: return text;
        CMD_ERROR_MAP(X)
#undef X
    }
    DUN_UNREACHABLE();
}

const char *cmd_type_name(enum cmd_type type)
{
    static const char *const names[] = {
#define X(name, text) [name] = text,
        CMD_TYPE_MAP(X)
#undef X
    };
    DUN_ASSERT((unsigned)type < CMD_PONG);
    return names[type];
}

bool cmd_error_temporary(enum cmd_error code)
{
    switch (code) {
#define X(name, value, text, temporary) \
    case name: return temporary;
        CMD_ERROR_MAP(X)
#undef X
    }
    DUN_UNREACHABLE();
}

const char *cmd_close_text(enum cmd_close code)
{
    switch (code) {
#define X(name, value, text) \
    case name: return text;
        CMD_CLOSE_MAP(X)
#undef X
    }
    DUN_UNREACHABLE();
}

const char *cmd_unsub_text(enum cmd_unsub code)
{
    switch (code) {
#define X(name, value, text) \
    case name: return text;
        CMD_UNSUB_MAP(X)
#undef X
    }
    DUN_UNREACHABLE();
}

enum cmd_error cmd_error_of(dun_err e)
{
    if (e == DUN_E_FULL || e == DUN_E_STATE_FULL) return CMD_ERR_LIMIT_EXCEEDED;
    if (e == DUN_E_OVERLOADED) return CMD_ERR_TOO_MANY_REQUESTS;
    if (e == DUN_E_TOO_BIG || e == DUN_E_MALFORMED || e == DUN_E_NAME) return CMD_ERR_BAD_REQUEST;
    if (e == DUN_E_UNKNOWN) return CMD_ERR_NOT_AVAILABLE;
    if (e == DUN_E_DENIED) return CMD_ERR_PERMISSION_DENIED;
    if (e == DUN_E_GONE) return CMD_ERR_UNRECOVERABLE_POSITION;
    if (e == DUN_E_TIMEOUT) return CMD_ERR_OUTCOME_UNKNOWN;
    return CMD_ERR_INTERNAL; /* temporary: this peer cannot answer, another one may */
}

bool cmd_close_terminal(int code)
{
    return (code >= 3500 && code <= 3999) || (code >= 4500 && code <= 4999);
}
