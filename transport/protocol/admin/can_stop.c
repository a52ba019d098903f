/* transport/protocol/admin/can_stop.c: see the header. */
#include "transport/protocol/admin/can_stop.h"

#include "base/assert.h"
#include "transport/health/clients.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

enum outcome { YES, NOT_YET, NO };

__attribute__((format(printf, 3, 4))) static struct stop_verdict
make_verdict(enum outcome outcome, const char *code, const char *format, ...)
{
    struct stop_verdict v = {
        .can_stop = outcome == YES, .may_pass = outcome == NOT_YET, .code = code};
    va_list args;
    va_start(args, format);
    (void)vsnprintf(v.reason, sizeof v.reason, format, args);
    va_end(args);
    return v;
}

/* The voters that would remain. Each pointer is to one such voter, or NULL. */
struct remaining {
    uint32_t count, working;
    uint32_t connected; /* the most working ones that a ready one is in contact with, and itself */
    bool no_spare, kafka_ok, take_clients;
    const struct stop_peer *filling, *reserved;
};

static uint32_t count_contacts(const struct stop_facts *f, uint32_t of)
{
    uint32_t count = 0;
    for (uint32_t i = 1; i < f->count; i++) {
        const struct stop_peer *p = &f->peers[i];
        bool cut = (p->misses >> of & 1) != 0 || (f->peers[of].misses >> i & 1) != 0;
        count += p->voter && p->replicates && !cut;
    }
    return count;
}

static struct remaining survey_voters(const struct stop_facts *f)
{
    struct remaining r = {0};
    for (uint32_t i = 1; i < f->count; i++) {
        const struct stop_peer *p = &f->peers[i];
        if (!p->voter) continue;
        r.count++;
        if (!p->replicates) continue;
        r.working++;
        r.take_clients |= p->ready && !p->drained;
        if (p->reserved_s != 0) r.reserved = p;
        /* A voter that already misses the first peer has left it out of its count. */
        r.no_spare |= p->no_spare && (p->misses & 1) == 0;
        r.kafka_ok |= p->kafka != STOP_KAFKA_FAILS;
        if (p->kafka == STOP_KAFKA_FILLS) r.filling = p;
        if (p->ready && count_contacts(f, i) > r.connected) r.connected = count_contacts(f, i);
    }
    return r;
}

static const char *describe_absence(const struct stop_peer *p)
{
    if (p->disk_hung) return "has a disk that hangs";
    if (p->replied) return "is not ready";
    return p->down ? "is down" : "does not reply";
}

static struct stop_verdict name_absent_voters(const struct stop_facts *f, const struct remaining *r)
{
    char list[sizeof((struct stop_verdict *)0)->reason] = "";
    for (const struct stop_peer *p = f->peers + 1; p < f->peers + f->count; p++) {
        size_t len = strlen(list);
        if (p->voter && !p->replicates)
            (void)snprintf(list + len, sizeof list - len, "%s%s %s", len > 0 ? " and " : "",
                           p->name, describe_absence(p));
    }
    return make_verdict(NOT_YET, "needed_for_majority",
                        "%s, so only %u of %u voters would remain; %s first", list, r->working,
                        r->count + 1,
                        r->count - r->working == 1 ? "bring it back or replace it"
                                                   : "bring one of them back or replace it");
}

static struct stop_verdict judge_voter(const struct stop_facts *f, const struct remaining *r)
{
    const struct stop_peer *self = &f->peers[0];
    uint32_t voters = r->count + 1;
    uint32_t quorum = voters / 2 + 1;
    if (r->count < quorum)
        return make_verdict(NO, "too_few_voters",
                            "a cluster of %u needs every voter; grow it to three first", voters);
    if (r->working + self->replicates < quorum)
        return make_verdict(NO, "no_majority",
                            "no majority of the voters is known to work, and %s may hold the only "
                            "copy of a message; bring back the voters that dunlin status names, or "
                            "ask another peer",
                            self->name);
    if (r->working < quorum) return name_absent_voters(f, r);
    if (r->connected < quorum)
        return make_verdict(NOT_YET, "needed_for_majority",
                            "the other voters are not ready, or not in contact with each other; "
                            "dunlin status shows which");
    if (self->down) return make_verdict(YES, "already_down", "it is down already");
    if (r->reserved != NULL)
        return make_verdict(NOT_YET, "reserved",
                            "%s is about to stop; wait until it is back or replaced, or until its "
                            "reservation ends in %" PRIu64 " s",
                            r->reserved->name, r->reserved->reserved_s);
    if (!self->drained && !r->take_clients && !f->others_take_clients)
        return make_verdict(NOT_YET, "last_peer",
                            "no other peer takes clients; run dunlin drain PEER --undo");
    if (self->replicates && (r->no_spare || self->no_spare))
        return make_verdict(NOT_YET, "copying",
                            "another voter does not hold all groups yet; wait for it");
    if (self->kafka == STOP_KAFKA_OK && r->filling != NULL)
        return make_verdict(NOT_YET, "kafka_history",
                            "%s is still reading its Kafka history; wait for it", r->filling->name);
    if (self->kafka == STOP_KAFKA_OK && !r->kafka_ok)
        return make_verdict(NOT_YET, "kafka_history",
                            "no other voter reads from Kafka; dunlin status shows why");
    return make_verdict(YES, "ok", "%u of %u voters remain, and %u are needed", r->working, voters,
                        quorum);
}

static struct stop_verdict judge_edge(const struct stop_facts *f)
{
    const struct stop_peer *self = &f->peers[0];
    const struct stop_peer *without_kafka = NULL;
    if (self->replied && !self->ready) return make_verdict(YES, "ok", "it takes no clients");
    for (const struct stop_peer *p = self + 1; p < self + f->count; p++) {
        if (!p->edge || !p->ready || p->reserved_s != 0) continue;
        if (p->kafka <= STOP_KAFKA_OK || self->kafka != STOP_KAFKA_OK)
            return make_verdict(YES, "ok", "%s is ready for its clients", p->name);
        without_kafka = p;
    }
    if (without_kafka != NULL)
        return make_verdict(NOT_YET, "kafka_history",
                            "%s has not read its Kafka history; wait for it", without_kafka->name);
    return make_verdict(
        NOT_YET, "last_edge",
        "no other edge takes clients; start one, unless clients also connect to voters");
}

static struct stop_verdict judge_peer(const struct stop_facts *f)
{
    const struct stop_peer *self = &f->peers[0];
    struct remaining r = survey_voters(f);
    /* Without a working voter even the roles may be out of date. */
    if (!self->voter && r.working == 0)
        return make_verdict(NO, "no_majority",
                            "no voter is known to work; start the voters, or ask another peer");
    if (!f->known)
        return make_verdict(NO, "unknown_peer", "no peer has this name; dunlin status lists them");
    if (f->changing && !self->down)
        return make_verdict(NOT_YET, "changing",
                            "a change of voters is under way; wait for its end");
    if (self->voter) return judge_voter(f, &r);
    if (self->down) return make_verdict(YES, "already_down", "it is down already");
    struct clients_facts clients = {.edge_required = f->edge_required,
                                    .candidates = self->candidate};
    if (self->edge && (clients_evidence(clients) & CLIENTS_FOR_STOP) == 0) return judge_edge(f);
    return make_verdict(YES, "ok", "it does not vote");
}

struct stop_verdict can_stop(const struct stop_facts *f)
{
    DUN_ASSERT(f->count >= 1 && f->count <= STOP_PEERS_MAX);
    struct stop_verdict v = judge_peer(f);
    size_t len = strlen(v.reason);
    /* It is no refusal, since the machine may be about to go for good. */
    if (v.can_stop && f->peers[0].reload_refused)
        (void)snprintf(
            v.reason + len, sizeof v.reason - len,
            "; but it has refused changed files, so run dunlind --check before a restart");
    return v;
}
