/* transport/loop/settings.h: what the configuration may change while the peer runs: secrets,
 * the users of MQTT, origins, and namespaces.
 * Why copies: workers read these all the time and take no lock. So a set never changes; a new one
 * reaches each worker through its inbox, and is freed when the last of them has the next. */
#ifndef DUN_TRANSPORT_LOOP_SETTINGS_H
#define DUN_TRANSPORT_LOOP_SETTINGS_H

#include "transport/hub/hub.h"
#include "transport/hub/options.h"

struct loop_settings {
    atomic_uint refs;
    struct hub_options options;
    struct hub_namespace namespaces[DUN_NAMESPACES_MAX];
};

/* The value for @o->census. */
bool settings_need_census(const struct hub_options *o);
/* As @running, but with the reloadable values of @wanted. One reference. */
struct loop_settings *settings_create(const struct hub_options *running,
                                      const struct hub_options *wanted);
struct loop_settings *settings_ref(struct loop_settings *s);
void settings_unref(struct loop_settings *s); /* NULL is fine */

#endif
