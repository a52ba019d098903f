/* cmd/dunlind/renewal.c: see the header. */
#include "cmd/dunlind/renewal.h"

#include "base/alloc.h"
#include "base/assert.h"

#include <sys/stat.h>
#include <time.h>

_Static_assert(RENEWAL_PATIENCE % RENEWAL_RETRY == 0, "a try is due when patience ends");

static const char *const kind_names[RENEW_KINDS] = {
    [RENEW_TLS] = "tls", [RENEW_TOKEN] = "token", [RENEW_API] = "api", [RENEW_CLUSTER] = "cluster"};
static const struct renewal_stamp unread = {.inode = UINT64_MAX};

static uint64_t ns_of(struct timespec t)
{
    return (uint64_t)t.tv_sec * 1000000000 + (uint64_t)t.tv_nsec;
}

static struct renewal_stamp stamp_of(const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0) return (struct renewal_stamp){0};
    return (struct renewal_stamp){st.st_dev, st.st_ino, (uint64_t)st.st_size, ns_of(st.st_ctim),
                                  ns_of(st.st_mtim)};
}

static bool same_stamp(const struct renewal_stamp *a, const struct renewal_stamp *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

void renewal_before_read(struct renewal *r)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_REALTIME, &now);
    r->read_ns = ns_of(now);
}

void renewal_deinit(struct renewal *r)
{
    for (uint32_t i = 0; i < r->count; i++)
        dun_free((char *)(uintptr_t)r->files[i].file.path);
    r->count = 0;
}

void renewal_follow(struct renewal *r, const struct config *c)
{
    struct renew_files all;
    config_renew_list(c, &all);
    renewal_deinit(r);
    memset(r->waits, 0, sizeof r->waits);
    for (uint32_t i = 0; i < all.count; i++) {
        struct stat st;
        if (stat(all.at[i].path, &st) == 0 && !S_ISREG(st.st_mode)) continue; /* read only once */
        struct renewal_file *f = &r->files[r->count++];
        f->file = all.at[i];
        f->file.path = dun_strdup(all.at[i].path);
        f->seen = stamp_of(f->file.path);
        f->used = f->seen.changed_ns > r->read_ns || f->seen.inode == 0 ? unread : f->seen;
    }
}

void renewal_repeat(struct renewal *r, enum renew_kind kind)
{
    for (uint32_t i = 0; i < r->count; i++)
        if (r->files[i].file.kind == kind) r->files[i].used = unread;
}

static void note_applied(struct renewal *r, enum renew_kind kind, const struct renew_files *changed)
{
    struct dun_buf names = {0};
    for (uint32_t i = 0; i < changed->count; i++)
        dun_buf_printf(&names, "%s%s", i > 0 ? "," : "", changed->at[i].path);
    dun_log(r->log, DUN_LOG_INFO, "renewed kind=%s files=\"%.*s\"", kind_names[kind],
            (int)names.len, (const char *)names.data);
    dun_buf_deinit(&names);
    for (uint32_t i = 0; i < r->count; i++)
        if (r->files[i].file.kind == kind) r->files[i].used = r->files[i].seen;
    r->waits[kind] = (struct renewal_wait){0};
}

static void note_refused(struct renewal *r, enum renew_kind kind, const char why[CONFIG_WHY_MAX])
{
    struct renewal_wait *w = &r->waits[kind];
    DUN_ASSERT(why[0] != '\0');
    if (w->ticks < RENEWAL_PATIENCE || strcmp(w->told, why) == 0) return;
    memcpy(w->told, why, sizeof w->told);
    dun_log(r->log, DUN_LOG_ERROR,
            "renewal_failed kind=%s why=\"%s\" remedy=\"correct the files; until then their old "
            "content stays in use\"",
            kind_names[kind], why);
}

static void tick_kind(struct renewal *r, enum renew_kind kind)
{
    struct renewal_wait *w = &r->waits[kind];
    struct renew_files changed = {0};
    char why[CONFIG_WHY_MAX] = "";
    uint32_t settle_ticks = 1;
    w->ticks++;
    w->still_ticks++;
    for (struct renewal_file *f = r->files; f < r->files + r->count; f++) {
        if (f->file.kind != kind) continue;
        struct renewal_stamp now = stamp_of(f->file.path);
        if (!same_stamp(&now, &f->seen)) w->still_ticks = 0;
        f->seen = now;
        if (!same_stamp(&now, &f->used)) changed.at[changed.count++] = f->file;
        if (now.inode == f->used.inode && now.size < f->used.size)
            settle_ticks = RENEWAL_SETTLE_SHORTER;
    }
    if (changed.count == 0) {
        *w = (struct renewal_wait){0};
        return;
    }
    /* Files that are written all the time get a turn too. */
    bool may_retry = w->still_ticks > settle_ticks || w->ticks % RENEWAL_PATIENCE == 0;
    if (w->still_ticks != settle_ticks && !(may_retry && w->ticks % RENEWAL_RETRY == 0)) return;
    if (r->apply(r->ctx, &changed, why))
        note_applied(r, kind, &changed);
    else
        note_refused(r, kind, why);
}

void renewal_tick(struct renewal *r)
{
    for (enum renew_kind kind = 0; kind < RENEW_KINDS; kind++)
        tick_kind(r, kind);
}

bool renewal_is_failing(const struct renewal *r)
{
    for (enum renew_kind kind = 0; kind < RENEW_KINDS; kind++)
        if (r->waits[kind].told[0] != '\0') return true;
    return false;
}
