/* cluster/peers/agreement.c: see the header. */
#include "cluster/peers/agreement.h"

#include "cluster/credentials.h"

#include <stdio.h>

enum {
    SURVEY_MS = 200, /* the least time between two walks over all members */
    GRACE_MS = 5000  /* for a reload to reach all peers */
};

struct named {
    const char *name;
    struct credentials credentials;
};

/* The largest set of voters that agree with one of them. That one comes first. */
struct consensus {
    struct named at[DUN_VOTERS_MAX];
    uint32_t count;
    bool binding;
};

/* A dead voter counts with what it had last, so that its death changes no other peer's readiness. */
static void look_up_peer(const struct peers *peers, const char *name, struct named *out)
{
    struct swim_member m;
    struct meta meta;
    *out = (struct named){.name = name};
    if (strcmp(name, peers->local->name) == 0)
        out->credentials = *peers->local->config.credentials;
    else if (swim_find(peers->swim, name, &m) && meta_read(m.meta, &meta))
        credentials_decode(meta.credentials, &out->credentials);
}

static bool voters_agree(const struct credentials *one, const struct credentials *other)
{
    return credentials_comparable(one, other) &&
           credentials_refused(one, other) == CREDENTIAL_NONE &&
           credentials_refused(other, one) == CREDENTIAL_NONE;
}

static void find_consensus(const struct peers *peers, const struct voter_names *voters,
                           struct consensus *out)
{
    struct named all[DUN_VOTERS_MAX];
    for (uint32_t i = 0; i < voters->count; i++)
        look_up_peer(peers, voters->at[i], &all[i]);
    out->count = 0;
    for (uint32_t i = 0; i < voters->count && out->count < voters->count; i++) {
        struct consensus c = {0};
        for (uint32_t k = 0; k < voters->count; k++) {
            const struct named *other = &all[(i + k) % voters->count];
            if (voters_agree(&all[i].credentials, &other->credentials)) c.at[c.count++] = *other;
        }
        if (c.count > out->count) *out = c;
    }
    out->binding = out->count > voters->count / 2;
}

/* A peer passes if it passes against any voter of the consensus. */
static enum credential find_failure(const struct consensus *c, const struct credentials *peer,
                                    bool votes)
{
    enum credential kind = CREDENTIAL_NONE;
    for (uint32_t i = 0; c->binding && i < c->count; i++) {
        const struct credentials *voter = &c->at[i].credentials;
        kind = votes ? credentials_absent(peer, voter) : credentials_refused(peer, voter);
        if (kind == CREDENTIAL_NONE) break;
    }
    return kind;
}

static void note_difference(struct credentials_status *s, const struct named *one,
                            const struct named *other)
{
    if (s->setting != NULL) return;
    enum credential kind = credentials_unequal(&one->credentials, &other->credentials);
    if (kind == CREDENTIAL_NONE) return;
    s->setting = credential_setting(kind);
    (void)snprintf(s->peer, sizeof s->peer, "%s", one->name);
    (void)snprintf(s->other, sizeof s->other, "%s", other->name);
}

/* Edges may have kinds that the voters lack, but peers of one role should be the same in all.
 * @first is the first peer of @next's role that has fingerprints. */
static void compare_in_role(struct credentials_status *s, const struct named *next,
                            struct named *first)
{
    if (first->credentials.count == 0) *first = *next;
    note_difference(s, next, first);
    note_difference(s, first, next);
}

/* Sets @a->status. Returns true if enough other peers of our role could take our clients. */
static bool survey_members(struct agreement *a, const struct peers *peers,
                           const struct consensus *c)
{
    bool we_vote = voter_names_has(&a->voters, peers->local->name);
    struct named first_voter = {0};
    struct named first_edge = {0};
    uint32_t serving = 0;
    uint32_t failing = 0;
    a->status = (struct credentials_status){0};
    for (uint32_t i = 0; i < swim_count(peers->swim); i++) {
        struct swim_member m = swim_member_at(peers->swim, i);
        struct meta meta;
        struct named peer = {.name = m.name};
        if (!gossip_read_live(&m, &meta)) continue;
        bool votes = voter_names_has(&a->voters, m.name);
        credentials_decode(meta.credentials, &peer.credentials);
        if (peer.credentials.cluster_keys > 1)
            (void)snprintf(a->status.rotating, sizeof a->status.rotating, "%s", m.name);
        if (c->count == 0) continue;
        note_difference(&a->status, &peer, &c->at[0]);
        compare_in_role(&a->status, &peer, votes ? &first_voter : &first_edge);
        if (votes != we_vote || !credentials_comparable(&peer.credentials, &c->at[0].credentials))
            continue;
        if (find_failure(c, &peer.credentials, votes) != CREDENTIAL_NONE)
            failing++;
        else
            serving += meta.state.ready && m.state == SWIM_ALIVE;
    }
    return serving != 0 && serving >= failing;
}

void agreement_tick(struct agreement *a, const struct peers *peers,
                    const struct voter_names *voters)
{
    const struct credentials *own = peers->local->config.credentials;
    uint64_t now_ms = peers->shared->now_ms;
    if (own == NULL || now_ms - a->survey_ms < SURVEY_MS) return;
    if (a->changes == swim_changes(peers->swim) && voter_names_equal(&a->voters, voters)) return;
    a->changes = swim_changes(peers->swim);
    a->voters = *voters;
    a->survey_ms = now_ms;
    struct consensus c;
    find_consensus(peers, voters, &c);
    a->unfit = peers->sees_history && find_failure(&c, own, false) != CREDENTIAL_NONE;
    if (!survey_members(a, peers, &c) || !a->unfit)
        a->dispensable_ms = 0;
    else if (a->dispensable_ms == 0)
        a->dispensable_ms = now_ms;
}

void agreement_status(const struct agreement *a, const struct peers *peers, struct node_status *s)
{
    const struct local *local = peers->local;
    s->credentials = a->status;
    s->credentials.unfit = a->unfit;
    if (local->config.credentials == NULL || s->code[0] != '\0') return;
    if (local->was_ready &&
        (a->dispensable_ms == 0 || peers->shared->now_ms - a->dispensable_ms < GRACE_MS))
        return;
    /* The last survey may predate the voters' names, and a new peer must not be ready in between. */
    struct consensus c;
    find_consensus(peers, &s->change.names, &c);
    enum credential kind =
        find_failure(&c, local->config.credentials, voter_names_has(&s->change.names, local->name));
    if (kind == CREDENTIAL_NONE) return;
    bool reloads =
        kind != CREDENTIAL_JWKS_URL && kind != CREDENTIAL_BACKEND && kind != CREDENTIAL_ANONYMOUS;
    s->code = "credentials_differ";
    (void)snprintf(s->reason, sizeof s->reason,
                   "this peer would refuse what the voters accept: set %s as at %.32s, and %s",
                   credential_setting(kind), c.at[0].name, reloads ? "reload" : "restart");
}

bool agreement_is_unfit(const struct peers *peers, const char *name)
{
    if (peers->local->config.credentials == NULL) return false;
    struct voter_names voters = {.count = peers->groups->voters.count};
    struct consensus c;
    struct named peer;
    memcpy(voters.at, peers->groups->voters.names, sizeof voters.at);
    find_consensus(peers, &voters, &c);
    look_up_peer(peers, name, &peer);
    return find_failure(&c, &peer.credentials, false) != CREDENTIAL_NONE;
}
