/* cmd/dunlind/config/config_voters.c: see the header.
 * `voters` is a list of names, a number (the peer is a candidate), or absent: with `join` the peer
 * is no voter, and without it a cluster of one. */
#include "cmd/dunlind/config/config_voters.h"

#include "base/alloc.h"
#include "base/name.h"

#include <stdlib.h>
#include <string.h>

enum { REPLACE_AFTER_MS = 60000 /* the default in config_keys.c */ };

bool config_voters_is_number(const char *text)
{
    return text[0] != '\0' && text[strspn(text, "0123456789")] == '\0';
}

static bool joins(const struct config *c)
{
    return c->join.count != 0 || config_source_of(c, "join")->refused;
}

static bool lists_this_peer(const struct config *c)
{
    for (uint32_t i = 0; i < c->voters.count; i++)
        if (c->name == NULL || strcmp(c->voters.at[i], c->name) == 0) return true;
    return false;
}

/* A name may be a number too. Only the file can tell the two apart, by brackets; elsewhere
 * "--name 3 --voters 3" is a cluster of one. */
static bool is_count(struct config *c, const struct config_source *at)
{
    if (c->voters.count != 1 || !config_voters_is_number(c->voters.at[0]) || at->brackets)
        return false;
    if (at->number || !lists_this_peer(c)) return true;
    if (joins(c))
        config_warn(c, at,
                    "voters: %s is taken as this peer's name, so it is the only voter; for a "
                    "number of voters, write it in the file, or rename the peer",
                    c->voters.at[0]);
    return false;
}

static void check_odd(struct config *c, const struct config_source *at, uint32_t count)
{
    if (count % 2 == 0 && !c->dev)
        config_fault(c, at,
                     "voters: %u peers survive no more losses than %u; write one less or one more",
                     count, count - 1);
}

static void check_candidate(struct config *c, const struct config_source *at)
{
    unsigned long long count = strtoull(c->voters.at[0], NULL, 10);
    if (count < 1 || count > DUN_VOTERS_MAX) {
        config_fault(c, at, "voters: %s is out of range; write 1, 3, 5 or 7, or a list of names",
                     c->voters.at[0]);
        return;
    }
    c->voters_wanted = (uint32_t)count;
    check_odd(c, at, c->voters_wanted);
    if (c->bootstrap_expect != 0 && c->bootstrap_expect < count)
        config_fault(c, config_source_of(c, "bootstrap_expect"),
                     "bootstrap_expect: %llu peers cannot found a cluster of %llu voters; write at "
                     "least %llu, or leave it out",
                     (unsigned long long)c->bootstrap_expect, count, count);
    if (count == 1 && c->bootstrap_expect <= 1 && joins(c))
        config_warn(c, at,
                    "voters: with 1, each peer that finds no other founds a cluster of its own; "
                    "write 3, or set bootstrap_expect to the number of peers");
}

/* A new machine may get the file of the others, whose list does not name it. */
static void check_list(struct config *c, const struct config_source *at)
{
    const struct config_source *name = config_source_of(c, "name");
    check_odd(c, at, c->voters.count);
    if (lists_this_peer(c) || name->refused) return;
    if (name->from.len != 0) at = name;
    if (joins(c))
        config_warn(c, at,
                    "name: \"%s\" is not in voters, so this peer founds no cluster, and votes only "
                    "after `dunlin voters add`; if it is meant to be one of them, set --name",
                    c->name);
    else
        config_fault(c, at,
                     "name: \"%s\" is not in voters; set --name to one of them, or set join to "
                     "the address of a running peer",
                     c->name);
}

static void refuse_candidate_key(struct config *c, const char *key)
{
    config_fault(c, config_source_of(c, key),
                 "%s: works only with a number of voters; write for instance voters: 3, or remove "
                 "this key",
                 key);
}

/* An orchestrator passes an empty value where it knows none. */
static const char *unless_empty(const char *text)
{
    return text != NULL && text[0] != '\0' ? text : NULL;
}

static void check_name(struct config *c, const char *key, const char *name, const char *example)
{
    if (name != NULL && !dun_name_ok(dun_slice_str(name)))
        config_fault(c, config_source_of(c, key),
                     "%s: write printable ASCII without blanks, commas and quotes, for instance %s",
                     key, example);
}

void config_voters_finish(struct config *c)
{
    const struct config_source *at = config_source_of(c, "voters");
    check_name(c, "zone", unless_empty(c->zone), "eu-west-1a");
    check_name(c, "cluster.name", unless_empty(c->cluster_name), "shop-production");
    if (at->refused) return;
    if (is_count(c, at)) {
        check_candidate(c, at);
        return;
    }
    if (c->bootstrap_expect != 0) refuse_candidate_key(c, "bootstrap_expect");
    if (c->replace_after_ms != REPLACE_AFTER_MS && c->replace_after_ms != 0)
        refuse_candidate_key(c, "replace_after");
    if (c->voters.count != 0)
        check_list(c, at);
    else if (!joins(c) && c->name != NULL)
        c->voters.at[c->voters.count++] = dun_strdup(c->name);
}

void config_voters_apply(const struct config *c, struct node_config *out)
{
    out->zone = unless_empty(c->zone);
    out->cluster_name = unless_empty(c->cluster_name);
    out->existing = c->cluster_existing;
    if (c->voters_wanted != 0) {
        out->voters_wanted = c->voters_wanted;
        out->bootstrap_expect = (uint32_t)c->bootstrap_expect;
        out->replace_after_ms = c->replace_after_ms;
        return;
    }
    out->voter_count = c->voters.count;
    for (uint32_t i = 0; i < c->voters.count; i++)
        out->voters[i] = c->voters.at[i];
}
