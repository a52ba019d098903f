/* cluster/rules.h: every rule that the safety of replication rests on.
 * Why: each rule is a line or two, and easily lost in a change to the code around it. Here a reader
 * finds all of them, each with its source. The simulator can break them one at a time and must find
 * what follows (store/rules.h has the switch). The argument as a whole: tests/model/README.md.
 * R1 to R6 and F1 to F4 are its names for them.
 * Source: Liskov, Cowling, Viewstamped Replication Revisited (2012), "VRR". */
#ifndef DUN_CLUSTER_RULES_H
#define DUN_CLUSTER_RULES_H

#include "cluster/view.h"
#include "store/rules.h"

/* X(rule, the mutation that breaks it, what then happens) */
/* clang-format off */
#define CLUSTER_MUTATION_MAP(X)                                                                    \
    /* ---- the normal case ---- */                                                                \
    X(COMMIT_QUORUM, quorum_f, "f copies commit, not f + 1")                                       \
    X(PRIMARY_AWAITS_QUORUM, ack_before_commit, "a publish is answered when it is prepared")       \
    X(BACKUP_AWAITS_QUORUM, deliver_uncommitted, "operations are delivered when prepared")         \
    X(OLD_VIEW_IS_IGNORED, accept_old_view, "messages of an older view are taken as current")      \
    /* ---- view changes ---- */                                                                   \
    X(VOTE_QUORUM, vote_quorum_f, "f votes start a view, not f + 1")                               \
    X(BETTER_LOG, choose_log_by_head, "a new view takes the longest log, however old")             \
    /* A log of another view is put together aside, and replaces ours when it is complete. A       \
     * half-fetched log must never vote. VRR 5.3. */                                               \
    X(LOG_COMES_WHOLE, skip_staging, "state is taken over before it has arrived whole")            \
    /* ---- state transfer: vsr_stream.h ---- */                                                   \
    /* A donor encodes a chunk at a time. One long step would stop its other groups and its        \
     * heartbeats. */                                                                              \
    X(STREAM_IN_STEPS, snapshot_in_one_step, "a donor encodes a group in one step")                \
    /* A stream carries the operations that commit meanwhile. The log may not hold them to its     \
     * end. */                                                                                     \
    X(STREAM_HAS_LOG, no_log_during_snapshot, "the log is sent after the snapshot")                \
    /* A6. A fetch starts again when its source shows another view. The source would not answer    \
     * it. */                                                                                      \
    X(FETCH_FOLLOWS_VIEW, fetch_ignores_view, "a fetch keeps asking for a view that has ended")    \
    /* A6. A fetch does not wait for a timeout when the link to its source breaks. */              \
    X(FETCH_WATCHES_LINK, fetch_ignores_link, "a fetch keeps asking over a link that broke")       \
    /* ---- members: vsr_seal.c, vsr_copy.c ---- */                                                \
    /* R1. A peer is a member only under the id in its seat. Another id under the same name has    \
     * not promised and does not hold what that member did. */                                     \
    X(MEMBER_NEEDS_ID, count_by_name, "a peer with a member's name is that member")                \
    /* R1. Only members' acknowledgements commit an operation. */                                  \
    X(ONLY_MEMBERS_ACK, learner_acks, "a learner's acknowledgement counts in a quorum")            \
    /* R2. A log that ends in a SEAL takes no operation, also under a new primary. */              \
    X(SEAL_ENDS_LOG, op_after_seal, "a log that ends in a SEAL takes operations")                  \
    /* R2. A SEAL commits by a quorum of the members that it replaces. */                          \
    X(OLD_MEMBERS_SEAL, seal_counts_new_members, "the new members commit a SEAL")                  \
    X(COPY_VIEW, copy_without_view, "a copied log is taken for one of a later view")               \
    /* R5. A learner and the primary are no quorum, so a learner applies only what it is told      \
     * to. */                                                                                      \
    X(LEARNER_WAITS, learner_commits, "a learner applies what it and the primary hold")            \
    /* R6. A member that leaves stays as a learner: it may be the only one that knows of the       \
     * SEAL. */                                                                                    \
    X(LEAVER_STAYS, leaver_stops_early, "a member falls silent with its SEAL")                     \
    /* A member that forgot its removal in a power cut would begin an era of its own. */           \
    X(LEAVER_SYNCS, leaver_forgets, "a member reports its removal before that is synced")          \
    /* ---- new eras: vsr_era.c ---- */                                                            \
    /* F2. Every peer that a proposal lists must vote. One that cannot be reached may hold what    \
     * nobody else does. */                                                                        \
    X(ERA_NEEDS_LISTED, era_without_all, "an era starts without peers that it lists")              \
    /* F3. A vote is a promise to do nothing more in an older era. */                              \
    X(VOTE_IS_PROMISE, vote_is_no_promise, "a voter for a new era returns to the old one")         \
    /* A member cannot enter a configuration that only a seed has, whether it is in that era or    \
     * has only voted for it. So the seed counts its seat as empty, and proposes the next era. */  \
    X(SEED_GIVES_UP_SEAT, seed_awaits_votes,                                                       \
      "a seed waits for members that only voted for its era")                                      \
    /* F3. EPOCH goes before the uncommitted tail, whose positions may have gone to other          \
     * messages. */                                                                                \
    X(EPOCH_BEFORE_TAIL, epoch_after_tail, "the uncommitted tail keeps the old epoch")             \
    X(LOSS_NEEDS_EPOCH, reform_keeps_epoch, "re-forming after a loss keeps the epoch")             \
    /* ---- identity/, and voters/founding.c ---- */                                               \
    /* C1. Peers with different ids share no members, groups or edge sessions. */                  \
    X(CLUSTERS_STAY_APART, joins_other_cluster, "a packet of another cluster is taken")            \
    /* C3. A peer without a history leaves its cluster only when it reaches no peer that has one,  \
     * and most of its join addresses report another, or a minute has passed. */                   \
    X(EDGE_KEEPS_CLUSTER, edge_changes_cluster, "an edge follows any one join address")            \
    /* K2. A peer with messages in its files waits for its operator beside another cluster. */     \
    X(STRAY_KEEPS_FILES, stray_drops_files, "a peer with messages joins another cluster")          \
    /* A peer leaves its history only for one that a peer holds. Those that merely see one may     \
     * have old gossip, and ours may be the last. */                                               \
    X(STRAY_NEEDS_HOLDER, leaves_for_gossip, "a peer drops its history for one that none holds")   \
    /* Peers that remember nothing cannot know whether there is a cluster. Their operator can. */  \
    X(EXISTING_FOUNDS_NOTHING, existing_founds, "cluster.existing does not prevent a founding")    \
    /* Candidates with directories may replace machines that are only down, so they wait. */       \
    X(DISKS_AWAIT_INIT, disks_found_alone, "candidates with directories found without a command")  \
    X(FOUNDING_NEEDS_MOST, half_founds, "any three candidates at the join addresses found")        \
    X(INIT_NEEDS_MOST, init_at_both_sides, "both sides of a split accept dunlin cluster init")     \
    /* Candidates that never hear of a founding may found again, so it must reach most of them. */ \
    X(SERVING_NEEDS_HOLDERS, unknown_cluster_serves, "a cluster serves before enough know of it")  \
    X(HOLDER_REMEMBERS, holder_forgets, "a candidate forgets a cluster that may still serve")      \
    X(RESTORE_TAKES_ID, restore_keeps_id, "a restored cluster has the id of its original")         \
    X(RESTORE_STARTS_APART, restore_starts_as_original, "restored peers start in their original")  \
    X(RESTORE_NEEDS_SEAT, any_restore_leads, "a peer with a copy follows any cluster of its past") \
    X(SEAT_MUST_BE_FREE, seat_is_shared, "a copy may take the name of a live voter")               \
    /* A cluster gets no format level that one of its live peers does not know (format.h). */      \
    X(LEVEL_WAITS_FOR_ALL, level_beside_old, "the format level is one that a live peer lacks")     \
    /* A peer that does not know the format level would store or pass on what it misreads. */      \
    X(LEVEL_IS_REQUIRED, old_peer_joins, "a peer takes part without knowing the format level")     \
    /* A peer that joined a running cluster of a lower level would raise it under older peers. */  \
    X(KEEPS_OUT_OF_OLD_CLUSTER, joins_old_cluster,                                                 \
      "a peer joins a cluster that is not upgraded")                                               \
    /* C5. Among the same ids only one founding can start, so a vote for another one promises      \
     * nothing. */                                                                                 \
    X(FOUNDING_VOTE_IS_VOID, founding_vote_binds,                                                  \
      "a vote for a founding that has lost still binds")                                           \
    /* C6. A peer that hears a member of a later era of its cluster stops, even with a quorum. */  \
    X(LATER_ERA_FENCES, unfenced_old_era, "an era goes on after a later one is heard")             \
    /* ---- vsr_replaced.c, vsr_restore.c ---- */                                                  \
    X(ERA_PREVAILS, replaced_era_prevails, "voters yield to those that they replaced")             \
    /* B3. A vote for an era binds nobody if the configuration that it gives up for lost was       \
     * sealed. */                                                                                  \
    X(OVERTAKEN_VOTE_IS_VOID, overtaken_vote_binds, "a vote binds although a SEAL came first")     \
    /* B2. Restored files take no other peer's log, unless the voters have overruled the           \
     * restore. */                                                                                 \
    X(RESTORE_STANDS, restore_gives_way, "any peer with a newer log undoes a restore")             \
    /* ---- files: vsr_loss.c ---- */                                                              \
    /* K3. Before a peer continues its committed log with another's, the two are compared. */      \
    X(LOGS_ARE_COMPARED, logs_not_compared, "a log is continued by one that contradicts it")       \
    /* K3. A peer gives up what only it has committed when the epoch has changed, and no           \
     * earlier. */                                                                                 \
    X(LOSS_CHANGES_EPOCH, loss_keeps_epoch, "a peer gives up its commits under the same epoch")    \
    /* ---- time: vsr_clock.c, node_time.c ---- */                                                 \
    X(STAMP_IGNORES_WALL, wall_clock, "ages are measured by the wall clock of the primary")        \
    X(ENTRY_SETS_CLOCK, entry_keeps_clock, "a later clock ages the entries that a peer copies")    \
    X(READING_NEEDS_LOG, any_log_counts, "a peer's clock ages entries that it has missed")         \
    X(VIEW_KEEPS_READINGS, view_forgets_clock, "a view ignores the time that its voters counted")  \
    X(LAG_BEHIND_QUORUM, one_clock_lags, "one wall clock says when the cluster stopped")           \
    X(DOWNTIME_NEEDS_QUORUM, one_clock_trims, "one wall clock says when the cluster started")      \
    X(LARGEST_LAG_COUNTS, outdated_lag, "a voter that stopped early tells the downtime")           \
    X(VIEW_AWAITS_WALLS, slow_clock_decides, "the first two of three clocks tell the downtime")    \
    X(TIME_ADDS_LAG, stamp_is_time, "a message's time is that of its group's clock")               \
    /* ---- what clients rely on ---- */                                                           \
    X(CONTACT_MS, half_contact, "a peer that we hear is taken to hear us")                         \
    /* A peer that starts meets the others one after the other, and has a majority before it has   \
     * met all. For a moment, it relies on their word that a primary lives. */                     \
    X(AWAITS_UNMET_PRIMARY, deposes_unmet,                                                         \
      "a starting peer deposes a primary that it has yet to meet")                                 \
    /* An unanswered connection is replaced even if the other peer is not heard: its own           \
     * connection may be dead too, and then each would wait for the other. */                      \
    X(REDIALS_UNHEARD, redials_only_heard, "a connection to a silent peer is never replaced")      \
    X(TRUSTED_TRIP_MS, slow_voter_leads, "a majority waits for a voter that gets ever slower")     \
    /* Voters with different aims would hand groups back and forth; see (5) of                     \
     * vsr/vsr_handover.c. */                                                                      \
    X(TOGETHER_NEEDS_ALL, together_alone, "a voter gathers the groups that another one spreads")   \
    X(BACKUP_HOLDS, busy_group_stays, "a busy group's backups always seem to lag")                 \
    X(DRAINER_GETS_NO_GROUP, draining_voter_leads, "a voter that drains gets its groups back")     \
    /* A log that is not current is known to lag, so that new subscriptions wait for it. */        \
    X(GROUP_LAGS, ready_behind, "a peer says of a lagging log that it is current")                 \
    X(LAG_STAYS_IN_GROUP, one_group_sheds_all, "one lagging group makes a peer unready")           \
    /* An unready peer sends its clients away only if there is a better place for them. */         \
    X(SHEDDING_NEEDS_BETTER, shed_at_once,                                                         \
      "an unready peer closes its clients, though none is better")                                 \
    X(BACKLOG_AGE_MS, backlog_is_news, "packets that waited out a pause show a better peer")       \
    /* Time in which we did not run counts against no other peer. */                               \
    X(OWN_PAUSE_EXCUSES, own_pause_blames_others, "timeouts run while a peer does not")            \
    /* The requests of one origin enter a log in the order of their numbers: publish/admit.c. */   \
    X(REQUESTS_KEEP_ORDER, requests_overtake, "a primary takes requests in any order")             \
    /* ---- edges ---- */                                                                          \
    /* An edge reports a channel's jump before the messages that follow it. */                     \
    X(EDGE_TELLS_JUMP_IN_ORDER, jump_before_resync,                                                \
      "messages overtake the news of an edge's jump")                                              \
    X(EDGE_RESUMES_IN, edge_resumes_at_head, "an edge comes to a voter without positions")         \
    X(EDGE_REPEATS_AS_NEW, edge_retries_as_new, "an edge repeats a publish as a new one")          \
    /* A voter judges a position that its log does not reach only after a read barrier. */         \
    X(EDGE_NEEDS_BARRIER, edge_skips_barrier, "a voter answers edges from a log that may lag")     \
    /* An edge gets an answer after its channel's messages that were committed before it. */       \
    X(EDGE_ANSWERS_LAST, edge_answer_first, "an answer to an edge overtakes messages")             \
    /* A read barrier's result waits for all of the edge's channels in its group. */               \
    X(EDGE_BARRIER_WAITS, barrier_overtakes, "a barrier's result overtakes its group's messages")  \
    /* Cursors take turns on an edge's link. */                                                    \
    X(EDGE_CURSORS_TAKE_TURNS, one_cursor_at_a_time,                                               \
      "a channel keeps the link until it has caught up")                                           \
    /* Pages get a share of an edge's link, and no more. */                                        \
    X(EDGE_PAGES_SHARE, pages_go_first, "live messages wait for all pages")                        \
    /* After a move, publishes and busy channels go before the idle channels. */                   \
    X(EDGE_BUSY_FIRST, idle_channels_first, "after a move, publishes wait for all channels")       \
    /* A penalty orders the voters and excludes none. Silence of all voters earns none. */         \
    X(EDGE_FORGIVES, penalty_is_veto, "every outage excludes a voter, for ever longer")            \
    /* Any packet of a voter that hears the edge is a sign of life, however long it was queued. */ \
    X(EDGE_COUNTS_ANY_PACKET, only_echoes_count, "a voter whose bytes arrive is taken for silent") \
    /* No step takes time in proportion to a backlog. */                                           \
    X(EDGE_BOUNDS_WORK, scan_backlog, "one step works through a cursor's whole backlog")           \
    /* A watermark stays below the next message of every busy cursor that is not excluded. */      \
    X(WATERMARK_WAITS, watermark_ignores_busy, "the watermark ignores a busy cursor")              \
    /* A cursor that is late is excluded from the watermark, so that only its own subscribers      \
     * wait. */                                                                                    \
    X(WATERMARK_EXCLUDES, watermark_awaits_all, "a flooded channel holds the watermark back")      \
    /* A channel that has caught up with a voter still lags, until that voter has reached the      \
     * edge's watermark. */                                                                        \
    X(LAG_AWAITS_WATERMARK, low_watermark_ends_lags, "a new voter's lower watermark clears lags")  \
    /* A channel lags from its start if it begins below the watermark, at a voter that may be      \
     * behind. */                                                                                  \
    X(LATE_CHANNEL_LAGS, late_channel_covered, "a channel that begins too low does not lag")       \
    X(CHANGE_NEEDS_BASE, change_without_base, "a change applies to whatever list it finds")        \
    /* The voters remember how a change has ended, because its command may still be repeated. */   \
    X(CHANGE_ENDS_ONCE, repeat_begins_again, "a repeat begins a cancelled change again")           \
    /* A record that is not applied yet may cancel the change, so the SEAL waits for it. */        \
    X(SEAL_AWAITS_RECORD, seal_after_cancel, "a change is made while its cancel is in the log")    \
    /* A command ends if another change came first, unless it may_follow that one without harm. */ \
    X(OVERTAKEN_ENDS, overtaken_goes_on, "a command undoes the change that came first")            \
    /* A voter whose disk hangs still sends heartbeats, but a majority that needs it commits       \
     * nothing. */                                                                                 \
    X(HUNG_DISK_IS_ABSENT, hung_disk_votes, "a voter whose disk hangs counts towards a majority")  \
    X(NEXT_VOTERS_HOLD, disk_untried, "a change does not wait for a write at the next voters")     \
    /* A candidate that makes no progress gives way to the next one. */                            \
    X(CANDIDATE_FAILS, alive_is_healthy, "a candidate that copies nothing is waited for")          \
    /* Whoever replaces machines stops the next one as soon as a new one is ready. */              \
    X(READY_NEEDS_SEATS, ready_before_seat, "a new candidate is ready while a seat is open")       \
    /* A channel is dropped only if a majority can spare it, since its messages go at every        \
     * peer. */                                                                                    \
    X(MAJORITY_DECIDES_DROP, primary_drops_alone, "a primary drops channels by its own settings")  \
    /* The settings of the peer that takes a publish do not end a last value early. */             \
    X(VALUES_LAST_AS_USUAL, origin_sets_lifetime,                                                  \
      "a last value lasts as long as its origin wants")                                            \
    /* A voter that retains less than the others gossips that, or copies would spread its loss. */ \
    X(SMALLER_VOTER_SAYS_SO, small_voter_silent, "a voter that keeps less leads and is copied")    \
    /* A replica fetches the messages that its settings keep and another voter has. */             \
    X(LACK_IS_REFILLED, no_refill, "a corrected voter never gets what it lacks")                   \
    /* Only the operator may weaken the voters' storage. */                                        \
    X(STORAGE_COUNTS, storage_weakens, "a peer without a directory replaces one that has one")     \
    /* An edge is told when it has missed a message that has no seq. */                            \
    X(EDGE_TELLS_MISSED, missed_untold, "an edge misses messages without a seq in silence")        \
    /* An edge dates a publish by the clock of its group. By a later clock, its id would stay in   \
     * the group's table of origins until the group had caught up, and a full table takes no       \
     * other. */                                                                                   \
    X(EDGE_KNOWS_CLOCKS, edge_one_clock, "an edge takes the highest clock for that of each group") \
    X(EDGE_TAKES_STAMPS, edge_keeps_clock, "an edge's later clock ages a new message")             \
    X(EDGE_RECENT_MS, no_floor_retention, "a voter keeps only the history for edges")
/* clang-format on */

#define X(rule, name, text) BREAK_##rule,
enum cluster_mutation {
    CLUSTER_MUTATION_FIRST = STORE_MUTATION_COUNT - 1, /* the store's come before */
    CLUSTER_MUTATION_MAP(X) CLUSTER_MUTATION_COUNT
};
#undef X

/* So many voters must hold an operation before it is committed. VRR 4.1, step 5. */
static inline uint32_t rules_commit_quorum(uint32_t quorum)
{
    return !RULE(COMMIT_QUORUM) && quorum > 1 ? quorum - 1 : quorum;
}

/* Is an operation committed as soon as the primary has it? Only if nobody else votes. */
static inline bool rules_primary_commits_alone(uint32_t quorum)
{
    return quorum == 1 || !RULE(PRIMARY_AWAITS_QUORUM);
}

/* Is an operation committed as soon as a backup has it? Only if the backup and the primary are a
 * quorum. Otherwise the backup waits for the primary's word. VRR 4.1, step 7. */
static inline bool rules_backup_commits(uint32_t quorum)
{
    return quorum <= 2 || !RULE(BACKUP_AWAITS_QUORUM);
}

/* A message of the normal case counts only in the view in which it was sent. VRR 4.1. */
static inline bool rules_view_counts(struct vsr_view theirs, struct vsr_view ours)
{
    int order = vsr_view_cmp(theirs, ours);
    return order == 0 || (order < 0 && !RULE(OLD_VIEW_IS_IGNORED));
}

/* So many voters with memory must vote for a view before it starts. VRR 4.2, step 3. */
static inline uint32_t rules_vote_quorum(uint32_t quorum)
{
    return !RULE(VOTE_QUORUM) && quorum > 1 ? quorum - 1 : quorum;
}

/* Should a view start from log @a and not from @b? The log that was normal in the later view wins,
 * then the longer one. VRR 4.2, step 3. */
static inline bool rules_better_log(struct vsr_view a_view, uint64_t a_head, struct vsr_view b_view,
                                    uint64_t b_head)
{
    int order = RULE(BETTER_LOG) ? vsr_view_cmp(a_view, b_view) : 0;
    return order > 0 || (order == 0 && a_head > b_head);
}

/* R4. A copy is in the view that its log belongs to, whatever view its source is changing to. */
static inline struct vsr_view rules_copy_view(struct vsr_view log_view, struct vsr_view view)
{
    return !RULE(COPY_VIEW) && vsr_config_cmp(view, log_view) == 0 ? view : log_view;
}

/* F3. Nothing is lost if the members that vote meet every quorum. Of an even number, fewer than a
 * quorum do. */
static inline bool rules_nothing_lost(uint32_t members, uint32_t seats, uint32_t quorum)
{
    return members > seats - quorum;
}

/* After a loss the channels get a new epoch, so that clients learn of it. @epoch is the present
 * one, 0 if there is none. */
static inline bool rules_loss_needs_epoch(uint64_t epoch)
{
    return epoch == 0 || RULE(LOSS_NEEDS_EPOCH);
}

/* B3. An era prevails over another if its voters were chosen later, so that @choice_order is positive.
 * Which era @is_later decides only between equals. So voters never yield to those that they replaced. */
static inline bool rules_era_prevails(int choice_order, bool is_later)
{
    return choice_order == 0 || !RULE(ERA_PREVAILS) ? is_later : choice_order > 0;
}

/* When a voter was last in contact: it had a packet that we sent at @echo_ms. That we heard it, at
 * @heard_ms, does not show that it hears us. */
static inline uint64_t rules_contact_ms(uint64_t echo_ms, uint64_t heard_ms)
{
    return RULE(CONTACT_MS) ? echo_ms : heard_ms;
}

/* The round trip for which a primary is waited for. One that is slow beside a quick majority gets
 * that majority's: its own grows with the queue on its link, and would excuse ever longer waits. */
static inline uint64_t rules_trusted_trip_ms(uint64_t own_ms, uint64_t majority_ms)
{
    return own_ms < majority_ms || !RULE(TRUSTED_TRIP_MS) ? own_ms : majority_ms;
}

/* What a backup is known to hold. In a busy group, the @head in its last heartbeat is far behind. */
static inline uint64_t rules_backup_holds(uint64_t ack, uint64_t head)
{
    return ack > head && RULE(BACKUP_HOLDS) ? ack : head;
}

/* A voter that drains gets no group, except from another one that drains. */
static inline bool rules_successor_drains(bool it_drains, bool we_drain)
{
    return it_drains && !we_drain && RULE(DRAINER_GETS_NO_GROUP);
}

/* A lagging group delays only its own channels. A peer is behind if most of its groups are. */
static inline bool rules_may_serve(uint32_t groups_behind, uint32_t groups)
{
    return groups_behind <= (RULE(LAG_STAYS_IN_GROUP) ? groups / 2 : 0);
}

/* A packet that is read just after a pause may be as old as the pause. */
static inline uint64_t rules_backlog_age_ms(uint64_t pause_ms)
{
    return RULE(BACKLOG_AGE_MS) ? pause_ms : 0;
}

/* An edge tells each new voter where it is in a channel. Epoch 0 would mean: at the end. */
static inline uint64_t rules_edge_resumes_in(uint64_t epoch)
{
    return RULE(EDGE_RESUMES_IN) ? epoch : 0;
}

/* An edge's publish has the same number through every voter, so it counts once. */
static inline bool rules_edge_repeats_as_new(uint32_t sends)
{
    return sends != 0 && !RULE(EDGE_REPEATS_AS_NEW);
}

/* A change of voters applies only to the list from which it was computed. */
static inline bool rules_change_applies(uint64_t base_hash, uint64_t present_hash)
{
    return base_hash == present_hash || !RULE(CHANGE_NEEDS_BASE);
}

/* A disk shows that it works only by a write. So before the SEAL, the next voters must have stored
 * the record of their change, which is in the log by @record_op. */
static inline uint64_t rules_next_voters_hold(uint64_t record_op)
{
    return RULE(NEXT_VOTERS_HOLD) ? record_op : 0;
}

/* A voter keeps every message for as long as an edge may need to come from another voter. */
static inline uint64_t rules_edge_recent_ms(uint64_t ms)
{
    return RULE(EDGE_RECENT_MS) ? ms : 0;
}

#endif
