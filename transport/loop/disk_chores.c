/* transport/loop/disk_chores.c: see the header. */
#include "transport/loop/disk_chores.h"

#include "transport/disk/remedy.h"
#include "transport/disk/spare.h"

#include <errno.h>
#include <inttypes.h>

void disk_chores_log_loss(const struct shrink_loss *loss, const struct loop_config *c)
{
    if (loss->before == 0 || loss->unsure) return;
    dun_log(c->log, DUN_LOG_WARN,
            "history_shrinks namespace=\"%s\" why=\"the new settings keep about %" PRIu64
            " of its %" PRIu64 " %s\" remedy=\"unless you meant that, correct "
            "store.max_memory or the namespace before you change another voter\"",
            loss->name, loss->after, loss->before, loss->unit);
}

void disk_chores_log_unsure(const struct shrink_loss *loss, const struct loop_config *c)
{
    dun_log(c->log, DUN_LOG_INFO,
            "history_copy_kept dir=%s/" SPARE_UNSURE " namespace=\"%s\" why=\"the settings keep "
            "about %" PRIu64 " of the %" PRIu64 " %s in the earlier release's files, which is "
            "normal unless you have just lowered them; this copy stays for up to a day\"",
            c->store_dir, loss->name, loss->after, loss->before, loss->unit);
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

void disk_chores_do(struct disk_chores *chores, struct directory *d, const struct loop_config *c)
{
    int dir = directory_descriptor(d);
    struct directory_outcome outcome = {0};
    /* A set that is probably needless must not cause the finding disk_low. */
    uint64_t room_bytes = DUN_DISK_PER_MEMORY * c->store_memory + DUN_DISK_EXTRA_BYTES;
    bool expired =
        chores->unsure == UNSURE_MAY_EXPIRE && spare_expire_unsure(dir, time(NULL), room_bytes);
    if (chores->unsure == UNSURE_IS_NEEDED && spare_confirm_unsure(dir, outcome.spare) != 0)
        outcome = (struct directory_outcome){.spare_error = errno};
    if (spare_expire(dir, time(NULL)) != 0 || expired)
        dun_log(c->log, DUN_LOG_INFO, "history_copy_expired dir=%s", c->store_dir);
    if (spare_lacks_room(dir)) (void)directory_give_up_spare(d, &outcome);
    disk_chores_log_set(&outcome, c);
    if (chores->settings.len != 0 &&
        spare_write_settings(dir, dun_buf_view(&chores->settings)) != 0)
        dun_log(c->log, DUN_LOG_WARN, "config_warning why=\"store.dir: %s/retention: %s; %s\"",
                c->store_dir, strerror(errno), remedy_of(errno));
    dun_buf_deinit(&chores->settings);
    *chores = (struct disk_chores){0};
}
