/* store/journal/journal_scan.h: the first pass over a data directory. It finds where the log ends, whether
 * that is by a torn write or by damage, and from which snapshot each group begins. */
#ifndef DUN_STORE_JOURNAL_JOURNAL_SCAN_H
#define DUN_STORE_JOURNAL_JOURNAL_SCAN_H

#include "store/journal/journal_cursor.h"
#include "store/journal/journal_internal.h"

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

/* What damage has taken from the log, just before a run. */
struct journal_hole {
    enum { JOURNAL_HOLE_NONE, JOURNAL_HOLE_RECORD, JOURNAL_HOLE_RECORDS } size;
    uint32_t first_group, last_group; /* the lost records belong to none outside this range */
    bool same_id;                     /* the peer had the same id before and after it */
};

/* Intact records that follow each other in one segment. */
struct journal_run {
    uint64_t segment, offset, end;
    uint64_t chain;   /* the checksum before the first record */
    uint64_t wall_ms; /* when the segment was begun */
    struct journal_hole hole;
};

/* Zero-initialise, and set the cursor's reader, the report and the number of groups. */
struct journal_scan {
    struct journal_cursor cursor;
    struct journal_report *report;
    uint32_t group_count;
    struct journal_file *files; /* all of ours in the directory */
    uint32_t file_count;
    bool damaged;
    bool has_head;
    uint32_t spare_slot;       /* the older one, or the bad one */
    uint64_t first_segment;    /* that was read */
    struct journal_point last; /* what counts */
    struct dun_id head_id;     /* the peer's when it wrote the head; none: no slot is intact */
    struct journal_run *runs;  /* in the order of the log; they may reach beyond @last */
    uint32_t run_count;
    uint32_t *lengths; /* during a replay that only counts; see journal_count.h */
};

/* Errors: DUN_E_VERSION; those of the reader. Damage is none. */
dun_err journal_scan(struct journal_scan *s) DUN_MUST_USE;
/* Finds only the END that the head promises, for last.end. Errors: as above. */
dun_err journal_scan_end(struct journal_scan *s) DUN_MUST_USE;
void journal_scan_deinit(struct journal_scan *s);
bool journal_scan_has(const struct journal_scan *s, struct journal_file file);
/* The lowest segment from @least on; 0: none. */
uint64_t journal_scan_segment_from(const struct journal_scan *s, uint64_t least);
/* Begins a run where the cursor is, in @segment. */
void journal_scan_add_run(struct journal_scan *s, uint64_t segment, struct journal_hole hole);
/* Reads the BASE that the cursor has just passed in @segment. false: it is malformed. */
bool journal_scan_base(const struct journal_scan *s, uint64_t segment, struct mp_reader *r,
                       struct journal_base bases[DUN_GROUPS_MAX]);
/* Only the first damage is reported. */
void journal_scan_damage(struct journal_scan *s, const char *file, uint64_t offset,
                         const char *why);

#endif
