/* transport/health/rules.h: the parts of health_judge(), in the order in which they run. */
#ifndef DUN_TRANSPORT_HEALTH_RULES_H
#define DUN_TRANSPORT_HEALTH_RULES_H

#include "transport/health/facts.h"
#include "transport/health/health.h"

/* Judges the majority, missing voters and changes, and sets v->spare. */
void judge_voters(const struct facts *f, struct health *v);
/* Compares the peers' configurations. */
void judge_settings(const struct facts *f, struct health *v);
/* Judges what each peer reports of itself, and counts the edges. */
void judge_peers(const struct facts *f, struct health *v);
/* Judges the routes between MQTT and Kafka. */
void judge_routes(const struct facts *f, struct health *v);

#endif
