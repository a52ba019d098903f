/* store/journal_scan.h: the first pass over a data directory. It finds where the log ends, whether
 * that is by a torn write or by damage, and from which snapshot each group begins. */
#ifndef DUN_STORE_JOURNAL_SCAN_H
#define DUN_STORE_JOURNAL_SCAN_H

#include "store/journal_cursor.h"
#include "store/journal_internal.h"

/* A group's last BASE record. */
struct journal_base {
    uint64_t segment, offset; /* segment 0: there is none */
    struct journal_snapshot snapshot;
};

/* The log as of the end of a batch. */
struct journal_point {
    struct journal_end end; /* batch 0: there is none */
    uint64_t segment, offset, chain;
    struct journal_base bases[DUN_GROUPS_MAX];
};

/* Zero-initialise, and set the cursor's reader and the report. */
struct journal_scan {
    struct journal_cursor cursor;
    struct journal_report *report;
    struct journal_file *files; /* all of ours in the directory */
    uint32_t file_count;
    bool damaged;
    bool has_head;
    uint32_t spare_slot;       /* the older one, or the bad one */
    uint64_t first_segment;    /* that was read */
    struct journal_point last; /* what counts */
};

/* Errors: DUN_E_VERSION; those of the reader. Damage is none. */
dun_err journal_scan(struct journal_scan *s) DUN_MUST_USE;
void journal_scan_deinit(struct journal_scan *s);
bool journal_scan_has(const struct journal_scan *s, struct journal_file file);
/* Only the first damage is reported. */
void journal_scan_damage(struct journal_scan *s, const char *file, uint64_t offset,
                         const char *why);

#endif
