/* transport/verdict/rules.h: the parts of verdict_judge(), in the order in which they run. */
#ifndef DUN_TRANSPORT_VERDICT_RULES_H
#define DUN_TRANSPORT_VERDICT_RULES_H

#include "transport/verdict/facts.h"
#include "transport/verdict/verdict.h"

/* Judges the majority, missing voters and changes, and sets v->spare. */
void judge_voters(const struct facts *f, struct verdict *v);
/* Compares the peers' configurations. */
void judge_settings(const struct facts *f, struct verdict *v);
/* Judges what each peer reports of itself, and counts the edges. */
void judge_peers(const struct facts *f, struct verdict *v);

#endif
