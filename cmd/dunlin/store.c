/* cmd/dunlin/store.c: verifies and describes a data directory. It reads the files with the code of a
 * start, into a store that keeps no messages, and writes nothing. */
#include "cmd/dunlin/commands.h"

#include "base/assert.h"
#include "base/clock.h"
#include "transport/codec/json_obj.h"
#include "transport/disk/directory.h"

#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>

static const struct {
    const char *word, *meaning;
} verdicts[] = {
    [JOURNAL_EMPTY] = {"empty", "a peer starts without history"},
    [JOURNAL_COMPLETE] = {"complete", "the peer goes on where it stopped"},
    [JOURNAL_SHORT] = {"incomplete", "intact, but the last messages may be missing; the peer "
                                     "takes a new id, and fetches them from the others"},
    [JOURNAL_DAMAGED] = {"damaged",
                         "a start keeps the intact part, fetches the rest from the other "
                         "peers, and replaces the files; without others, restore a backup"},
};

static void print_text(const struct journal_report *r, const char *id, const struct store_stats *s)
{
    printf("state      %s: %s\n", verdicts[r->verdict].word, verdicts[r->verdict].meaning);
    if (r->verdict == JOURNAL_DAMAGED)
        printf("damage     %s at offset %" PRIu64 ": %s\n", r->file, r->offset, r->why);
    if (r->verdict == JOURNAL_EMPTY) return;
    if (r->end.batch != 0)
        printf("peer       %s, id %s\nformat     %u\n", r->end.name, id, r->format);
    printf("log        %u files, %" PRIu64 " bytes%s\n", r->segments, r->log_bytes,
           r->torn ? ", and an unfinished write that was never acknowledged" : "");
    printf("snapshots  %u files, %" PRIu64 " bytes\n", r->snapshots, r->snapshot_bytes);
    printf("holds      %" PRIu64 " channels and %" PRIu64 " idempotency keys, after %" PRIu64
           " operations\n",
           s->channels, s->keys, r->operations);
}

static void print_json(const struct journal_report *r, const char *id, const struct store_stats *s)
{
    struct dun_buf b = {0};
    struct json_obj o = json_obj_begin(&b);
    json_obj_str(&o, "state", verdicts[r->verdict].word);
    if (r->verdict == JOURNAL_DAMAGED) {
        struct json_obj damage = json_obj_object(&o, "damage");
        json_obj_str(&damage, "file", r->file);
        json_obj_u64_always(&damage, "offset", r->offset);
        json_obj_str(&damage, "why", r->why);
        json_obj_end(&damage);
    }
    json_obj_str(&o, "name", r->end.batch != 0 ? r->end.name : NULL);
    json_obj_str(&o, "id", r->end.batch != 0 ? id : NULL);
    json_obj_u64_always(&o, "format", r->format);
    json_obj_bool_always(&o, "torn", r->torn);
    json_obj_u64_always(&o, "segments", r->segments);
    json_obj_u64_always(&o, "log_bytes", r->log_bytes);
    json_obj_u64_always(&o, "snapshots", r->snapshots);
    json_obj_u64_always(&o, "snapshot_bytes", r->snapshot_bytes);
    json_obj_u64_always(&o, "channels", s->channels);
    json_obj_u64_always(&o, "keys", s->keys);
    json_obj_u64_always(&o, "operations", r->operations);
    json_obj_end(&o);
    printf("%.*s\n", (int)b.len, (const char *)b.data);
    dun_buf_deinit(&b);
}

static int check(struct directory *d, struct store *store, bool json)
{
    char why[512], id[33];
    struct journal *j = NULL;
    struct journal_report report;
    struct store_stats stats;
    struct journal_config c = {.store = store, .id = {1, 1}, .wall_ms = dun_clock_wall_ms()};
    if (directory_read(d, &c, &j, &report, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_SYSTEM, "%s", why);
    journal_destroy(j);
    store_stats(store, &stats);
    (void)snprintf(id, sizeof id, "%016" PRIx64 "%016" PRIx64, report.end.id.hi, report.end.id.lo);
    (json ? print_json : print_text)(&report, id, &stats);
    return report.verdict == JOURNAL_DAMAGED || report.verdict == JOURNAL_EMPTY ? EXIT_REFUSED
                                                                                : EXIT_FINE;
}

int dunlin_store(int argc, char **argv)
{
    bool json = false;
    const struct args_opt opts[] = {{"json", OPT_FLAG, NULL, "print JSON", &json, 0, 0}};
    const struct args args = {
        .usage = "store check DIR",
        .summary =
            "Verifies every checksum of a data directory (store.dir) or of its backup, and\n"
            "says what a peer would do with it. It changes nothing. The peer must be stopped.",
        .more = "Exit status: 0 intact, 1 damaged or empty, 71 it cannot be read, or is in use.",
        .opts = opts,
        .opt_count = DUN_COUNT(opts),
        .words_min = 2,
        .words_max = 2,
    };
    struct args_parsed p;
    int status = 0;
    if (!args_parse(&args, argc, argv, &p, &status)) return status;
    if (strcmp(p.words[0], "check") != 0)
        return args_fail(EXIT_USAGE, "unknown action \"%s\"; use: store check DIR", p.words[0]);
    if (sodium_init() < 0) return args_fail(EXIT_SYSTEM, "the system gives no random bytes");
    char why[512];
    struct directory *d = NULL;
    if (directory_open(&d, p.words[1], false, why, sizeof why) != DUN_OK)
        return args_fail(EXIT_SYSTEM, "%s", why);
    struct store *store = NULL;
    struct store_config c = {.group_count = DUN_GROUPS_DEFAULT,
                             .namespaces = &(struct store_namespace){.history_size = 0},
                             .namespace_count = 1,
                             .max_memory = UINT64_MAX / 2};
    randombytes_buf(c.hash_key, sizeof c.hash_key);
    dun_err e = store_create(&store, &c);
    DUN_ASSERT(e == DUN_OK);
    status = check(d, store, json);
    store_destroy(store);
    directory_close(d);
    return status;
}
