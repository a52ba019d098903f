/* transport/loop/disk_chores.c: see the header. */
#include "transport/loop/disk_chores.h"

#include "transport/disk/remedy.h"
#include "transport/disk/spare.h"

#include <errno.h>
#include <inttypes.h>

void disk_chores_log_loss(const struct shrink_loss *loss, const struct loop_config *c)
{
    if (loss->before == 0) return;
    dun_log(c->log, DUN_LOG_WARN,
            "history_shrinks namespace=\"%s\" why=\"the new settings keep about %" PRIu64
            " of its %" PRIu64 " %s\" remedy=\"unless you meant that, correct "
            "store.max_memory or the namespace before you change another voter\"",
            loss->name, loss->after, loss->before, loss->unit);
}

void disk_chores_log_set(const struct directory_outcome *outcome, const struct loop_config *c)
{
    if (outcome->spare[0] != '\0')
        dun_log(c->log, DUN_LOG_WARN,
                "history_set_aside dir=%s/%s why=\"it keeps for a day what the new settings "
                "discard\" remedy=\"dunlin status says how to get that back\"",
                c->store_dir, outcome->spare);
    if (outcome->spare_error != 0)
        dun_log(c->log, DUN_LOG_WARN,
                "history_not_kept dir=%s why=\"a copy of what lower settings have discarded cannot "
                "be kept: %s\" remedy=\"if you need that history, correct the settings; unless "
                "another voter has it, restore a backup\"",
                c->store_dir, strerror(outcome->spare_error));
}

void disk_chores_do(struct dun_slice settings, struct directory *d, const struct loop_config *c)
{
    int dir = directory_descriptor(d);
    struct directory_outcome outcome = {0};
    if (spare_expire(dir, time(NULL)) != 0)
        dun_log(c->log, DUN_LOG_INFO, "history_copy_expired dir=%s", c->store_dir);
    if (spare_lacks_room(dir)) (void)directory_give_up_spare(d, &outcome);
    disk_chores_log_set(&outcome, c);
    if (settings.len != 0 && spare_write_settings(dir, settings) != 0)
        dun_log(c->log, DUN_LOG_WARN, "config_warning why=\"store.dir: %s/retention: %s; %s\"",
                c->store_dir, strerror(errno), remedy_of(errno));
}
