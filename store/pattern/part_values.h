/* store/pattern/part_values.h: one page of a round of last values, for a part (part.h).
 * A feed's group indexes the channels of an `indexed` namespace by their epochs, and then by their names.
 * So a page visits only the channels of its partition that begin like its pattern. A round takes the
 * groups in turn, and the name of the last channel says where it goes on.
 * (1) A page visits at most PART_VISITS_MAX channels. If it ends at one that has no value for the reader,
 *     a hole with that name ends the page. */
#ifndef DUN_STORE_PATTERN_PART_VALUES_H
#define DUN_STORE_PATTERN_PART_VALUES_H

#include "store/source.h"

enum { PART_VISITS_MAX = 4096 };

/* Fills @out with aliases, each with a reference, of the values that @range asks for. The caller has made
 * sure that the store has every record up to range->last. This takes the locks of the source's groups. */
struct log_page part_values(const struct log_source *s, struct dun_slice name,
                            const struct log_range *range, struct store_msg *out[PART_VISITS_MAX]);

#endif
