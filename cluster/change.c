/* cluster/change.c: see the header. */
#include "cluster/change.h"

#include "base/assert.h"
#include "base/name.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

bool change_refuse(struct change_verdict *out, const char *code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    /* NOLINTNEXTLINE(clang-analyzer-valist.Uninitialized): false for a file that is built twice */
    (void)vsnprintf(out->reason, sizeof out->reason, fmt, ap);
    va_end(ap);
    (void)snprintf(out->code, sizeof out->code, "%s", code);
    return false;
}

void change_warn(struct change_verdict *out, const char *text)
{
    size_t len = strlen(out->warning);
    (void)snprintf(out->warning + len, sizeof out->warning - len, "%s%s", len == 0 ? "" : "; ",
                   text);
}

static bool add_and_remove(const struct change *c, struct change_verdict *out)
{
    struct voter_names *to = &out->voters;
    if (out->present.count == 0)
        return change_refuse(out, "voters_unknown",
                             "this peer has not found the voters yet; ask another one");
    for (uint32_t i = 0; i < out->present.count; i++)
        if (!voter_names_has(&c->remove, out->present.at[i]))
            memcpy(to->at[to->count++], out->present.at[i], sizeof to->at[0]);
    for (uint32_t i = 0; i < c->add.count; i++) {
        if (voter_names_has(to, c->add.at[i])) continue;
        if (to->count == DUN_VOTERS_MAX)
            return change_refuse(out, "too_many",
                                 "a cluster has at most 7 voters; remove one first");
        memcpy(to->at[to->count++], c->add.at[i], sizeof to->at[0]);
    }
    return to->count != 0 ||
           change_refuse(out, "would_lose_majority", "no voter would be left; add another first");
}

static int by_name(const void *a, const void *b)
{
    return strcmp(a, b);
}

bool change_resolve(const struct change *c, struct change_verdict *out)
{
    out->voters = c->type == CHANGE_VOTERS ? c->names : out->present;
    if (c->type != CHANGE_VOTERS) return true;
    if (c->names.count == 0 && !add_and_remove(c, out)) return false;
    qsort(out->voters.at, out->voters.count, sizeof out->voters.at[0], by_name);
    if (out->voters.count % 2 == 0)
        change_warn(out, "an even number of voters survives no more failures than one voter fewer");
    if (out->voters.count == 1)
        change_warn(out,
                    "a single voter survives no failure, and holds the only copy of each message");
    return true;
}

bool change_equal(const struct change *a, const struct change *b)
{
    return a->type == b->type && a->id == b->id && a->force == b->force &&
           a->dry_run == b->dry_run && a->keep_storage == b->keep_storage &&
           voter_names_equal(&a->names, &b->names) && voter_names_equal(&a->add, &b->add) &&
           voter_names_equal(&a->remove, &b->remove);
}

/* ---- encoding; a reader ignores what follows the fields that it knows ---- */

void voter_names_write(struct dun_buf *b, const struct voter_names *names)
{
    DUN_ASSERT(names->count <= DUN_VOTERS_MAX);
    mp_write_array(b, names->count);
    for (uint32_t k = 0; k < names->count; k++)
        mp_write_bytes(b, dun_slice_str(names->at[k]));
}

bool voter_names_read(struct mp_reader *r, struct voter_names *out)
{
    *out = (struct voter_names){0};
    for (uint32_t count = mp_read_array(r, DUN_VOTERS_MAX); out->count < count; out->count++) {
        struct dun_slice name = mp_read_bytes(r, DUN_NAME_MAX);
        if (!dun_name_copy(name, out->at[out->count])) return false;
        if (voter_names_has(out, out->at[out->count])) return false;
    }
    return mp_ok(r);
}

void change_write(struct dun_buf *b, const struct change *c)
{
    mp_write_uint(b, c->type);
    mp_write_uint(b, c->id);
    mp_write_bool(b, c->force);
    mp_write_bool(b, c->dry_run);
    mp_write_bool(b, c->keep_storage);
    voter_names_write(b, &c->names);
    voter_names_write(b, &c->add);
    voter_names_write(b, &c->remove);
}

bool change_read(struct dun_slice bytes, struct change *out)
{
    struct mp_reader r = mp_reader(bytes);
    uint64_t type = mp_read_uint(&r);
    if (type >= CHANGE_TYPES) return false;
    out->type = (enum change_type)type;
    out->id = mp_read_uint(&r);
    out->force = mp_read_bool(&r);
    out->dry_run = mp_read_bool(&r);
    out->keep_storage = mp_read_bool(&r);
    return voter_names_read(&r, &out->names) && voter_names_read(&r, &out->add) &&
           voter_names_read(&r, &out->remove) && (type != CHANGE_FORGET || out->names.count == 1);
}

void change_verdict_write(struct dun_buf *b, const struct change_verdict *v)
{
    mp_write_bytes(b, dun_slice_str(v->code));
    mp_write_bytes(b, dun_slice_str(v->reason));
    mp_write_bytes(b, dun_slice_str(v->warning));
    mp_write_bool(b, v->done);
    mp_write_uint(b, v->id);
    mp_write_uint(b, v->groups_done);
    voter_names_write(b, &v->present);
    voter_names_write(b, &v->voters);
}

static void read_text(struct mp_reader *r, char *out, size_t size)
{
    struct dun_slice text = mp_read_bytes(r, size - 1);
    if (text.len != 0) memcpy(out, text.data, text.len);
    out[text.len] = '\0';
}

bool change_verdict_read(struct dun_slice bytes, struct change_verdict *out)
{
    struct mp_reader r = mp_reader(bytes);
    read_text(&r, out->code, sizeof out->code);
    read_text(&r, out->reason, sizeof out->reason);
    read_text(&r, out->warning, sizeof out->warning);
    out->done = mp_read_bool(&r);
    out->id = mp_read_uint(&r);
    out->groups_done = (uint32_t)mp_read_uint(&r);
    return voter_names_read(&r, &out->present) && voter_names_read(&r, &out->voters);
}
