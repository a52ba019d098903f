/* cluster/rules.h: every rule that the safety of replication rests on, one function each.
 * Why: each rule is a line or two, and easily lost in a change to the code around it. Here a reader
 * finds all of them, each with its source. The simulator can break them one at a time and must find
 * what follows (store/rules.h has the switch). The argument as a whole: tests/model/README.md.
 * R1 to R6 and F1 to F4 are its names for them.
 * Source: Liskov, Cowling, Viewstamped Replication Revisited (2012), "VRR". */
#ifndef DUN_CLUSTER_RULES_H
#define DUN_CLUSTER_RULES_H

#include "cluster/view.h"
#include "store/rules.h"

/* X(constant, name, what it breaks) */
#define CLUSTER_MUTATION_MAP(X)                                                                    \
    X(QUORUM_F, quorum_f, "f copies commit, not f + 1")                                            \
    X(VOTE_QUORUM_F, vote_quorum_f, "f votes start a view, not f + 1")                             \
    X(CHOOSE_LOG_BY_HEAD, choose_log_by_head, "a new view takes the longest log, however old")     \
    X(ACK_BEFORE_COMMIT, ack_before_commit, "a publish is answered when it is prepared")           \
    X(DELIVER_UNCOMMITTED, deliver_uncommitted, "operations are delivered when prepared")          \
    X(ACCEPT_OLD_VIEW, accept_old_view, "messages of an older view are taken as current")          \
    X(REFORM_KEEPS_EPOCH, reform_keeps_epoch, "re-forming after a loss keeps the epoch")           \
    X(SKIP_STAGING, skip_staging, "state is taken over before it has arrived whole")               \
    X(HALF_CONTACT, half_contact, "a peer that we hear is taken to hear us")                       \
    X(REDIALS_ONLY_HEARD, redials_only_heard, "a connection to a silent peer is never replaced")   \
    X(DEPOSES_UNMET, deposes_unmet, "a starting peer deposes a primary that it has yet to meet")   \
    X(READY_BEHIND, ready_behind, "a peer says of a lagging log that it is current")               \
    X(SHED_AT_ONCE, shed_at_once, "an unready peer closes its clients, though none is better")     \
    X(BACKLOG_IS_NEWS, backlog_is_news, "packets that waited out a pause show a better peer")      \
    X(ONE_GROUP_SHEDS_ALL, one_group_sheds_all, "one lagging group makes a peer unready")          \
    X(OWN_PAUSE_BLAMES_OTHERS, own_pause_blames_others, "timeouts run while a peer does not")      \
    X(SLOW_VOTER_LEADS, slow_voter_leads, "a majority waits for a voter that gets ever slower")    \
    X(TOGETHER_ALONE, together_alone, "a voter gathers the groups that another one spreads")       \
    X(BUSY_GROUP_STAYS, busy_group_stays, "a busy group's backups always seem to lag")             \
    X(DRAINING_VOTER_LEADS, draining_voter_leads, "a voter that drains gets its groups back")      \
    X(CHANGE_WITHOUT_BASE, change_without_base, "a change applies to whatever list it finds")      \
    X(REPEAT_BEGINS_AGAIN, repeat_begins_again, "a repeat begins a cancelled change again")        \
    X(SEAL_AFTER_CANCEL, seal_after_cancel, "a change is made while its cancel is in the log")     \
    X(OVERTAKEN_GOES_ON, overtaken_goes_on, "a command undoes the change that came first")         \
    X(HUNG_DISK_VOTES, hung_disk_votes, "a voter whose disk hangs counts towards a majority")      \
    X(DISK_UNTRIED, disk_untried, "a change does not wait for a write at the next voters")         \
    X(ALIVE_IS_HEALTHY, alive_is_healthy, "a candidate that copies nothing is waited for")         \
    X(READY_BEFORE_SEAT, ready_before_seat, "a new candidate is ready while a seat is open")       \
    X(STORAGE_WEAKENS, storage_weakens, "a peer without a directory replaces one that has one")    \
    X(REQUESTS_OVERTAKE, requests_overtake, "a primary takes requests in any order")               \
    X(WALL_CLOCK, wall_clock, "ages are measured by the wall clock of the primary")                \
    X(SNAPSHOT_IN_ONE_STEP, snapshot_in_one_step, "a donor encodes a group in one step")           \
    X(NO_LOG_DURING_SNAPSHOT, no_log_during_snapshot, "the log is sent after the snapshot")        \
    X(FETCH_IGNORES_VIEW, fetch_ignores_view, "a fetch keeps asking for a view that has ended")    \
    X(FETCH_IGNORES_LINK, fetch_ignores_link, "a fetch keeps asking over a link that broke")       \
    X(PRIMARY_DROPS_ALONE, primary_drops_alone, "a primary drops channels by its own settings")    \
    X(ORIGIN_SETS_LIFETIME, origin_sets_lifetime,                                                  \
      "a last value lasts as long as its origin wants")                                            \
    X(SMALL_VOTER_SILENT, small_voter_silent, "a voter that keeps less leads and is copied")       \
    X(NO_REFILL, no_refill, "a corrected voter never gets what it lacks")                          \
    X(JUMP_BEFORE_RESYNC, jump_before_resync, "messages overtake the news of an edge's jump")      \
    X(EDGE_RESUMES_AT_HEAD, edge_resumes_at_head, "an edge comes to a voter without positions")    \
    X(EDGE_RETRIES_AS_NEW, edge_retries_as_new, "an edge repeats a publish as a new one")          \
    X(EDGE_SKIPS_BARRIER, edge_skips_barrier, "a voter answers edges from a log that may lag")     \
    X(EDGE_ANSWER_FIRST, edge_answer_first, "an answer to an edge overtakes messages")             \
    X(EDGE_ONE_CLOCK, edge_one_clock, "an edge takes the highest clock for that of each group")    \
    X(NO_FLOOR_RETENTION, no_floor_retention, "a voter keeps only the history for edges")          \
    X(ONE_CURSOR_AT_A_TIME, one_cursor_at_a_time,                                                  \
      "a channel keeps the link until it has caught up")                                           \
    X(PAGES_GO_FIRST, pages_go_first, "live messages wait for all pages")                          \
    X(IDLE_CHANNELS_FIRST, idle_channels_first, "after a move, publishes wait for all channels")   \
    X(PENALTY_IS_VETO, penalty_is_veto, "every outage excludes a voter, for ever longer")          \
    X(ONLY_ECHOES_COUNT, only_echoes_count, "a voter whose bytes arrive is taken for silent")      \
    X(SCAN_BACKLOG, scan_backlog, "one step works through a cursor's whole backlog")               \
    X(MISSED_UNTOLD, missed_untold, "an edge misses messages without a seq in silence")            \
    X(BARRIER_OVERTAKES, barrier_overtakes, "a barrier's result overtakes its group's messages")   \
    X(WATERMARK_IGNORES_BUSY, watermark_ignores_busy, "the watermark ignores a busy cursor")       \
    X(WATERMARK_AWAITS_ALL, watermark_awaits_all, "a flooded channel holds the watermark back")    \
    X(LOW_WATERMARK_ENDS_LAGS, low_watermark_ends_lags,                                            \
      "a new voter's lower watermark clears lags")                                                 \
    X(LATE_CHANNEL_COVERED, late_channel_covered, "a channel that begins too low does not lag")    \
    X(OP_AFTER_SEAL, op_after_seal, "a log that ends in a SEAL takes operations")                  \
    X(SEAL_COUNTS_NEW_MEMBERS, seal_counts_new_members, "the new members commit a SEAL")           \
    X(COUNT_BY_NAME, count_by_name, "a peer with a member's name is that member")                  \
    X(LEARNER_ACKS, learner_acks, "a learner's acknowledgement counts in a quorum")                \
    X(LEARNER_COMMITS, learner_commits, "a learner applies what it and the primary hold")          \
    X(COPY_WITHOUT_VIEW, copy_without_view, "a copied log is taken for one of a later view")       \
    X(ERA_WITHOUT_ALL, era_without_all, "an era starts without peers that it lists")               \
    X(SEED_AWAITS_VOTES, seed_awaits_votes,                                                        \
      "a seed waits for members that only voted for its era")                                      \
    X(VOTE_IS_NO_PROMISE, vote_is_no_promise, "a voter for a new era returns to the old one")      \
    X(EPOCH_AFTER_TAIL, epoch_after_tail, "the uncommitted tail keeps the old epoch")              \
    X(LEAVER_STOPS_EARLY, leaver_stops_early, "a member falls silent with its SEAL")               \
    X(JOINS_OTHER_CLUSTER, joins_other_cluster, "a packet of another cluster is taken")            \
    X(EDGE_CHANGES_CLUSTER, edge_changes_cluster, "an edge follows any one join address")          \
    X(STRAY_DROPS_FILES, stray_drops_files, "a peer with messages joins another cluster")          \
    X(LEAVES_FOR_GOSSIP, leaves_for_gossip, "a peer drops its history for one that none holds")    \
    X(EXISTING_FOUNDS, existing_founds, "cluster.existing does not prevent a founding")            \
    X(LEVEL_BESIDE_OLD, level_beside_old, "the format level is one that a live peer lacks")        \
    X(OLD_PEER_JOINS, old_peer_joins, "a peer takes part without knowing the format level")        \
    X(ID_BESIDE_OLD, id_beside_old, "files get an id beside a cluster that is not upgraded")       \
    X(FOUNDING_VOTE_BINDS, founding_vote_binds, "a vote for a founding that has lost still binds") \
    X(UNFENCED_OLD_ERA, unfenced_old_era, "an era goes on after a later one is heard")             \
    X(REPLACED_ERA_PREVAILS, replaced_era_prevails, "voters yield to those that they replaced")    \
    X(OVERTAKEN_VOTE_BINDS, overtaken_vote_binds, "a vote binds although a SEAL came first")       \
    X(RESTORE_GIVES_WAY, restore_gives_way, "any peer with a newer log undoes a restore")          \
    X(LOGS_NOT_COMPARED, logs_not_compared, "a log is continued by one that contradicts it")       \
    X(LOSS_KEEPS_EPOCH, loss_keeps_epoch, "a peer gives up its commits under the same epoch")      \
    X(IDLE_CLOCK_JUMPS, idle_clock_jumps, "an idle group's clock is turned back in one step")      \
    X(FOUNDERS_CLOCK, founders_clock, "a deposed first primary's wall clock stays in force")       \
    X(COPY_KEEPS_CLOCK, copy_keeps_clock, "a peer that copies a log keeps its later clock")        \
    X(ERA_FORGETS_CLOCK, era_forgets_clock, "a new era ignores the time that its voters counted")  \
    X(ABSENT_CLOCK_COUNTS, absent_clock_counts, "a peer's clock ages entries that it has missed")  \
    X(SILENT_PEER_GUESSES, silent_peer_guesses, "a peer's old report confirms a downtime")         \
    X(CUT_ENTRY_HOLDS_CLOCK, cut_entry_holds_clock, "a discarded entry keeps a clock ahead")       \
    X(ONE_CLOCK_TRIMS, one_clock_trims, "one wall clock says how long the cluster was down")

#define X(constant, name, text) MUTATION_##constant,
enum cluster_mutation {
    CLUSTER_MUTATION_FIRST = STORE_MUTATION_COUNT - 1, /* the store's come before */
    CLUSTER_MUTATION_MAP(X) CLUSTER_MUTATION_COUNT
};
#undef X

/* ---- the normal case ---- */

/* So many voters must hold an operation before it is committed. VRR 4.1, step 5. */
static inline uint32_t rules_commit_quorum(uint32_t quorum)
{
    return DUN_MUTATE(MUTATION_QUORUM_F) && quorum > 1 ? quorum - 1 : quorum;
}

/* Is an operation committed as soon as the primary has it? Only if nobody else votes. */
static inline bool rules_primary_commits_alone(uint32_t quorum)
{
    return quorum == 1 || DUN_MUTATE(MUTATION_ACK_BEFORE_COMMIT);
}

/* Is an operation committed as soon as a backup has it? Only if the backup and the primary are a
 * quorum. Otherwise the backup waits for the primary's word. VRR 4.1, step 7. */
static inline bool rules_backup_commits(uint32_t quorum)
{
    return quorum <= 2 || DUN_MUTATE(MUTATION_DELIVER_UNCOMMITTED);
}

/* A message of the normal case counts only in the view in which it was sent. VRR 4.1. */
static inline bool rules_view_counts(struct vsr_view theirs, struct vsr_view ours)
{
    int order = vsr_view_cmp(theirs, ours);
    return order == 0 || (order < 0 && DUN_MUTATE(MUTATION_ACCEPT_OLD_VIEW));
}

/* ---- view changes ---- */

/* So many voters with memory must vote for a view before it starts. VRR 4.2, step 3. */
static inline uint32_t rules_vote_quorum(uint32_t quorum)
{
    return DUN_MUTATE(MUTATION_VOTE_QUORUM_F) && quorum > 1 ? quorum - 1 : quorum;
}

/* Should a view start from log @a and not from @b? The log that was normal in the later view wins,
 * then the longer one. VRR 4.2, step 3. */
static inline bool rules_better_log(struct vsr_view a_view, uint64_t a_head, struct vsr_view b_view,
                                    uint64_t b_head)
{
    int order = DUN_MUTATE(MUTATION_CHOOSE_LOG_BY_HEAD) ? 0 : vsr_view_cmp(a_view, b_view);
    return order > 0 || (order == 0 && a_head > b_head);
}

/* A log of another view is put together aside, and replaces ours when it is complete. A
 * half-fetched log must never vote. VRR 5.3. */
static inline bool rules_log_comes_whole(void)
{
    return !DUN_MUTATE(MUTATION_SKIP_STAGING);
}

/* ---- state transfer: vsr_stream.h ---- */

/* A donor encodes a chunk at a time. One long step would stop its other groups and its heartbeats. */
static inline bool rules_stream_in_steps(void)
{
    return !DUN_MUTATE(MUTATION_SNAPSHOT_IN_ONE_STEP);
}

/* A stream carries the operations that commit meanwhile. The log may not hold them to its end. */
static inline bool rules_stream_has_log(void)
{
    return !DUN_MUTATE(MUTATION_NO_LOG_DURING_SNAPSHOT);
}

/* A6. A fetch starts again when its source shows another view. The source would not answer it. */
static inline bool rules_fetch_follows_view(void)
{
    return !DUN_MUTATE(MUTATION_FETCH_IGNORES_VIEW);
}

/* A6. A fetch does not wait for a timeout when the link to its source breaks. */
static inline bool rules_fetch_watches_link(void)
{
    return !DUN_MUTATE(MUTATION_FETCH_IGNORES_LINK);
}

/* ---- members: vsr_seal.c, vsr_copy.c ---- */

/* R1. A peer is a member only under the id in its seat. Another id under the same name has not
 * promised and does not hold what that member did. */
static inline bool rules_id_counts(bool same_id)
{
    return same_id || DUN_MUTATE(MUTATION_COUNT_BY_NAME);
}

/* R1. Only members' acknowledgements commit an operation. */
static inline bool rules_ack_counts(bool member)
{
    return member || DUN_MUTATE(MUTATION_LEARNER_ACKS);
}

/* R2. A log that ends in a SEAL takes no operation, also under a new primary. */
static inline bool rules_seal_ends_log(void)
{
    return !DUN_MUTATE(MUTATION_OP_AFTER_SEAL);
}

/* R2. A SEAL commits by a quorum of the members that it replaces. */
static inline bool rules_old_members_seal(void)
{
    return !DUN_MUTATE(MUTATION_SEAL_COUNTS_NEW_MEMBERS);
}

/* R4. A copy is in the view that its log belongs to, whatever view its source is changing to. */
static inline struct vsr_view rules_copy_view(struct vsr_view log_view, struct vsr_view view)
{
    return DUN_MUTATE(MUTATION_COPY_WITHOUT_VIEW) && vsr_config_cmp(view, log_view) == 0 ? view
                                                                                         : log_view;
}

/* R5. A learner and the primary are no quorum, so a learner applies only what it is told to. */
static inline bool rules_own_copy_counts(bool member)
{
    return member || DUN_MUTATE(MUTATION_LEARNER_COMMITS);
}

/* R6. A member that leaves stays as a learner: it may be the only one that knows of the SEAL. */
static inline bool rules_leaver_stays(void)
{
    return !DUN_MUTATE(MUTATION_LEAVER_STOPS_EARLY);
}

/* ---- new eras: vsr_era.c ---- */

/* F2. Every peer that a proposal lists must vote. One that cannot be reached may hold what nobody
 * else does. */
static inline bool rules_era_needs_listed(void)
{
    return !DUN_MUTATE(MUTATION_ERA_WITHOUT_ALL);
}

/* F3. A vote is a promise to do nothing more in an older era. */
static inline bool rules_vote_is_promise(void)
{
    return !DUN_MUTATE(MUTATION_VOTE_IS_NO_PROMISE);
}

/* A member cannot enter a configuration that only a seed has, whether it is in that era or has only
 * voted for it. So the seed counts its seat as empty, and proposes the next era. */
static inline bool rules_seed_gives_up_seat(bool in_era)
{
    return in_era || !DUN_MUTATE(MUTATION_SEED_AWAITS_VOTES);
}

/* F3. EPOCH goes before the uncommitted tail, whose positions may have gone to other messages. */
static inline bool rules_epoch_before_tail(void)
{
    return !DUN_MUTATE(MUTATION_EPOCH_AFTER_TAIL);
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
    return epoch == 0 || !DUN_MUTATE(MUTATION_REFORM_KEEPS_EPOCH);
}

/* ---- identity/, and voters/founding.c ---- */

/* C1. Peers with different ids share no members, groups or edge sessions. */
static inline bool rules_is_own_cluster(bool same_id)
{
    return same_id || DUN_MUTATE(MUTATION_JOINS_OTHER_CLUSTER);
}

/* C3. A peer without a history leaves its cluster only when it reaches no peer that has one, and most
 * of its join addresses report another, or a minute has passed. */
static inline bool rules_edge_keeps_cluster(void)
{
    return !DUN_MUTATE(MUTATION_EDGE_CHANGES_CLUSTER);
}

/* K2. A peer with messages in its files waits for its operator beside another cluster. */
static inline bool rules_stray_keeps_files(void)
{
    return !DUN_MUTATE(MUTATION_STRAY_DROPS_FILES);
}

/* A peer leaves its history only for one that a peer @holds. Those that merely see one may have old
 * gossip, and ours may be the last. */
static inline bool rules_stray_may_leave(bool holds)
{
    return holds || DUN_MUTATE(MUTATION_LEAVES_FOR_GOSSIP);
}

/* Peers that remember nothing cannot know whether there is a cluster. Their operator can. */
static inline bool rules_existing_founds_nothing(void)
{
    return !DUN_MUTATE(MUTATION_EXISTING_FOUNDS);
}

/* A cluster gets no format level that one of its live peers does not know (format.h). */
static inline bool rules_level_waits_for_all(void)
{
    return !DUN_MUTATE(MUTATION_LEVEL_BESIDE_OLD);
}

/* A peer that does not know the format level would store or pass on what it misreads. */
static inline bool rules_level_is_required(void)
{
    return !DUN_MUTATE(MUTATION_OLD_PEER_JOINS);
}

/* An id would spread to the peers of a cluster that is not upgraded, and end their way back. */
static inline bool rules_keeps_out_of_old_cluster(void)
{
    return !DUN_MUTATE(MUTATION_ID_BESIDE_OLD);
}

/* C5. Among the same ids only one founding can start, so a vote for another one promises nothing. */
static inline bool rules_founding_vote_is_void(void)
{
    return !DUN_MUTATE(MUTATION_FOUNDING_VOTE_BINDS);
}

/* C6. A peer that hears a member of a later era of its cluster stops, even with a quorum. */
static inline bool rules_later_era_fences(void)
{
    return !DUN_MUTATE(MUTATION_UNFENCED_OLD_ERA);
}

/* ---- vsr_replaced.c, vsr_restore.c ---- */

/* B3. An era prevails over another if its voters were chosen later, so that @choice_order is positive.
 * Which era @is_later decides only between equals. So voters never yield to those that they replaced. */
static inline bool rules_era_prevails(int choice_order, bool is_later)
{
    return choice_order == 0 || DUN_MUTATE(MUTATION_REPLACED_ERA_PREVAILS) ? is_later
                                                                           : choice_order > 0;
}

/* B3. A vote for an era binds nobody if the configuration that it gives up for lost was @sealed. */
static inline bool rules_overtaken_vote_is_void(bool sealed)
{
    return sealed && !DUN_MUTATE(MUTATION_OVERTAKEN_VOTE_BINDS);
}

/* B2. Restored files take no other peer's log, unless the voters have @overruled the restore. */
static inline bool rules_restore_stands(bool overruled)
{
    return !overruled && !DUN_MUTATE(MUTATION_RESTORE_GIVES_WAY);
}

/* ---- files: vsr_loss.c, vsr_clock.c ---- */

/* K3. Before a peer continues its committed log with another's, the two are compared. */
static inline bool rules_logs_are_compared(void)
{
    return !DUN_MUTATE(MUTATION_LOGS_NOT_COMPARED);
}

/* K3. A peer gives up what only it has committed when the epoch has changed, and no earlier. */
static inline bool rules_loss_changes_epoch(void)
{
    return !DUN_MUTATE(MUTATION_LOSS_KEEPS_EPOCH);
}

/* K5. So many wall clocks must show that a time has come, before messages and keys age by it. */
static inline uint32_t rules_clocks_that_agree(uint32_t majority)
{
    return DUN_MUTATE(MUTATION_ONE_CLOCK_TRIMS) ? 1 : majority;
}

/* K5. We continue a silent peer's last report by our own clock, so it would only repeat our guess. */
static inline bool rules_guess_counts(bool heard_lately)
{
    return heard_lately || DUN_MUTATE(MUTATION_SILENT_PEER_GUESSES);
}

/* K5. The clock of a peer that has @voted for a new era counts there, although it has yet to enter it. */
static inline bool rules_era_inherits_clock(bool voted)
{
    return voted && !DUN_MUTATE(MUTATION_ERA_FORGETS_CLOCK);
}

/* K5. A peer's clock says nothing of the age of a log that ends at @head, if that log is of another
 * view than the peer's own and goes beyond its @commit. */
static inline bool rules_clock_is_outdated(bool same_view, uint64_t commit, uint64_t head)
{
    return !same_view && commit < head && !DUN_MUTATE(MUTATION_ABSENT_CLOCK_COUNTS);
}

/* ---- what clients rely on ---- */

/* When a voter was last in contact: it had a packet that we sent at @echo_ms. That we heard it, at
 * @heard_ms, does not show that it hears us. */
static inline uint64_t rules_contact_ms(uint64_t echo_ms, uint64_t heard_ms)
{
    return DUN_MUTATE(MUTATION_HALF_CONTACT) ? heard_ms : echo_ms;
}

/* A peer that starts meets the others one after the other, and has a majority before it has met all. For
 * a moment, it relies on their word that a primary lives. */
static inline bool rules_awaits_unmet_primary(void)
{
    return !DUN_MUTATE(MUTATION_DEPOSES_UNMET);
}

/* An unanswered connection is replaced even if the other peer is not @heard: its own connection
 * may be dead too, and then each would wait for the other. */
static inline bool rules_redials(bool heard)
{
    return heard || !DUN_MUTATE(MUTATION_REDIALS_ONLY_HEARD);
}

/* The round trip for which a primary is waited for. One that is slow beside a quick majority gets
 * that majority's: its own grows with the queue on its link, and would excuse ever longer waits. */
static inline uint64_t rules_trusted_trip_ms(uint64_t own_ms, uint64_t majority_ms)
{
    return own_ms < majority_ms || DUN_MUTATE(MUTATION_SLOW_VOTER_LEADS) ? own_ms : majority_ms;
}

/* Voters with different aims would hand groups back and forth; see (5) of vsr/vsr_handover.c. */
static inline bool rules_voter_allows_together(bool wants_it)
{
    return wants_it || DUN_MUTATE(MUTATION_TOGETHER_ALONE);
}

/* What a backup is known to hold. In a busy group, the @head in its last heartbeat is far behind. */
static inline uint64_t rules_backup_holds(uint64_t ack, uint64_t head)
{
    return ack > head && !DUN_MUTATE(MUTATION_BUSY_GROUP_STAYS) ? ack : head;
}

/* A voter that drains gets no group, except from another one that drains. */
static inline bool rules_successor_drains(bool it_drains, bool we_drain)
{
    return it_drains && !we_drain && !DUN_MUTATE(MUTATION_DRAINING_VOTER_LEADS);
}

/* A log that is not current is known to lag, so that new subscriptions wait for it. */
static inline bool rules_group_lags(bool current)
{
    return !current && !DUN_MUTATE(MUTATION_READY_BEHIND);
}

/* A lagging group delays only its own channels. A peer is behind if most of its groups are. */
static inline bool rules_may_serve(uint32_t groups_behind, uint32_t groups)
{
    return groups_behind <= (DUN_MUTATE(MUTATION_ONE_GROUP_SHEDS_ALL) ? 0 : groups / 2);
}

/* An unready peer sends its clients away only if there is a @better place for them. */
static inline bool rules_sheds(bool better)
{
    return better || DUN_MUTATE(MUTATION_SHED_AT_ONCE);
}

/* A packet that is read just after a pause may be as old as the pause. */
static inline uint64_t rules_backlog_age_ms(uint64_t pause_ms)
{
    return DUN_MUTATE(MUTATION_BACKLOG_IS_NEWS) ? 0 : pause_ms;
}

/* Time in which we did not run counts against no other peer. */
static inline bool rules_own_pause_excuses(void)
{
    return !DUN_MUTATE(MUTATION_OWN_PAUSE_BLAMES_OTHERS);
}

/* The requests of one origin enter a log in the order of their numbers: publish/admit.c. */
static inline bool rules_requests_keep_order(void)
{
    return !DUN_MUTATE(MUTATION_REQUESTS_OVERTAKE);
}

/* Entries are stamped by the group's clock, which no wall clock can move on. */
static inline uint64_t rules_entry_ms(uint64_t clock_ms, uint64_t wall_ms)
{
    return DUN_MUTATE(MUTATION_WALL_CLOCK) && wall_ms > clock_ms ? wall_ms : clock_ms;
}

/* A log that ends at @head has at most the founding entry, so its clock may be a deposed primary's. */
static inline bool rules_clock_is_provisional(uint64_t head)
{
    return head <= 1 && !DUN_MUTATE(MUTATION_FOUNDERS_CLOCK);
}

/* An idle group's clock is turned in small steps. After one large turn back, the next message would look
 * that old to peers that have yet to hear of it. */
static inline bool rules_idle_clock_turns(void)
{
    return !DUN_MUTATE(MUTATION_IDLE_CLOCK_JUMPS);
}

/* A peer takes the clock that comes with a log even if its own is later. By its own clock, the
 * messages in that log would look older than they are. */
static inline bool rules_copy_sets_clock_back(void)
{
    return !DUN_MUTATE(MUTATION_COPY_KEEPS_CLOCK);
}

/* A deposed primary may have dated entries later than its successor's clock shows. Once those are cut
 * from its log, they no longer keep it from following that clock. */
static inline bool rules_clock_forgets_cut_entries(void)
{
    return !DUN_MUTATE(MUTATION_CUT_ENTRY_HOLDS_CLOCK);
}

/* ---- edges ---- */

/* An edge reports a channel's jump before the messages that follow it. */
static inline bool rules_edge_tells_jump_in_order(void)
{
    return !DUN_MUTATE(MUTATION_JUMP_BEFORE_RESYNC);
}

/* An edge tells each new voter where it is in a channel. Epoch 0 would mean: at the end. */
static inline uint64_t rules_edge_resumes_in(uint64_t epoch)
{
    return DUN_MUTATE(MUTATION_EDGE_RESUMES_AT_HEAD) ? 0 : epoch;
}

/* An edge's publish has the same number through every voter, so it counts once. */
static inline bool rules_edge_repeats_as_new(uint32_t sends)
{
    return sends != 0 && DUN_MUTATE(MUTATION_EDGE_RETRIES_AS_NEW);
}

/* A voter judges a position that its log does not reach only after a read barrier. */
static inline bool rules_edge_needs_barrier(bool log_will_do)
{
    return !log_will_do && !DUN_MUTATE(MUTATION_EDGE_SKIPS_BARRIER);
}

/* An edge gets an answer after its channel's messages that were committed before it. */
static inline bool rules_edge_answers_last(void)
{
    return !DUN_MUTATE(MUTATION_EDGE_ANSWER_FIRST);
}

/* A read barrier's result waits for all of the edge's channels in its group. */
static inline bool rules_edge_barrier_waits(void)
{
    return !DUN_MUTATE(MUTATION_BARRIER_OVERTAKES);
}

/* Cursors take turns on an edge's link. */
static inline bool rules_edge_cursors_take_turns(void)
{
    return !DUN_MUTATE(MUTATION_ONE_CURSOR_AT_A_TIME);
}

/* Pages get a share of an edge's link, and no more. */
static inline bool rules_edge_pages_share(void)
{
    return !DUN_MUTATE(MUTATION_PAGES_GO_FIRST);
}

/* After a move, publishes and busy channels go before the idle channels. */
static inline bool rules_edge_busy_first(void)
{
    return !DUN_MUTATE(MUTATION_IDLE_CHANNELS_FIRST);
}

/* A penalty orders the voters and excludes none. Silence of all voters earns none. */
static inline bool rules_edge_forgives(void)
{
    return !DUN_MUTATE(MUTATION_PENALTY_IS_VETO);
}

/* Any packet of a voter that hears the edge is a sign of life, however long it was queued. */
static inline bool rules_edge_counts_any_packet(void)
{
    return !DUN_MUTATE(MUTATION_ONLY_ECHOES_COUNT);
}

/* No step takes time in proportion to a backlog. */
static inline bool rules_edge_bounds_work(void)
{
    return !DUN_MUTATE(MUTATION_SCAN_BACKLOG);
}

/* A watermark stays below the next message of every busy cursor that is not excluded. */
static inline bool rules_watermark_waits(bool some_are_busy)
{
    return some_are_busy && !DUN_MUTATE(MUTATION_WATERMARK_IGNORES_BUSY);
}

/* A cursor that is @late is excluded from the watermark, so that only its own subscribers wait. */
static inline bool rules_watermark_excludes(bool late)
{
    return late && !DUN_MUTATE(MUTATION_WATERMARK_AWAITS_ALL);
}

/* A channel that has caught up with a voter still lags, until that voter has @reached the edge's
 * watermark. */
static inline bool rules_watermark_ends_lags(bool reached)
{
    return reached || DUN_MUTATE(MUTATION_LOW_WATERMARK_ENDS_LAGS);
}

/* A channel lags from its start if it begins below the watermark, at a voter that may be behind. */
static inline bool rules_late_channel_lags(bool may_be_behind)
{
    return may_be_behind && !DUN_MUTATE(MUTATION_LATE_CHANNEL_COVERED);
}

/* A change of voters applies only to the list from which it was computed. */
static inline bool rules_change_applies(uint64_t base_hash, uint64_t present_hash)
{
    return base_hash == present_hash || DUN_MUTATE(MUTATION_CHANGE_WITHOUT_BASE);
}

/* The voters remember how a change has ended, because its command may still be repeated. */
static inline bool rules_change_ends_once(void)
{
    return !DUN_MUTATE(MUTATION_REPEAT_BEGINS_AGAIN);
}

/* A record that is not applied yet may cancel the change, so the SEAL waits for it. */
static inline bool rules_change_may_seal(bool record_unapplied)
{
    return !record_unapplied || DUN_MUTATE(MUTATION_SEAL_AFTER_CANCEL);
}

/* A command ends if another change came first, unless it @may_follow that one without harm. */
static inline bool rules_overtaken_ends(bool may_follow)
{
    return !may_follow && !DUN_MUTATE(MUTATION_OVERTAKEN_GOES_ON);
}

/* A voter whose disk hangs still sends heartbeats, but a majority that needs it commits nothing. */
static inline bool rules_hung_disk_is_absent(void)
{
    return !DUN_MUTATE(MUTATION_HUNG_DISK_VOTES);
}

/* A disk shows that it works only by a write. So before the SEAL, the next voters must have stored
 * the record of their change, which is in the log by @record_op. */
static inline uint64_t rules_next_voters_hold(uint64_t record_op)
{
    return DUN_MUTATE(MUTATION_DISK_UNTRIED) ? 0 : record_op;
}

/* A candidate that makes no progress gives way to the next one. */
static inline bool rules_candidate_fails(bool stalled)
{
    return stalled && !DUN_MUTATE(MUTATION_ALIVE_IS_HEALTHY);
}

/* Whoever replaces machines stops the next one as soon as a new one is ready. */
static inline bool rules_ready_needs_seats(void)
{
    return !DUN_MUTATE(MUTATION_READY_BEFORE_SEAT);
}

/* A channel is dropped only if a majority can spare it, since its messages go at every peer. */
static inline bool rules_majority_decides_drop(bool can_ask)
{
    return can_ask && !DUN_MUTATE(MUTATION_PRIMARY_DROPS_ALONE);
}

/* The settings of the peer that takes a publish do not end a last value early. */
static inline bool rules_values_last_as_usual(bool settings_differ)
{
    return settings_differ && !DUN_MUTATE(MUTATION_ORIGIN_SETS_LIFETIME);
}

/* A voter that retains less than the others gossips that, or copies would spread its loss. */
static inline bool rules_smaller_voter_says_so(bool holds_less)
{
    return holds_less && !DUN_MUTATE(MUTATION_SMALL_VOTER_SILENT);
}

/* A replica fetches the messages that its settings keep and another voter has. */
static inline bool rules_lack_is_refilled(bool lacks)
{
    return lacks && !DUN_MUTATE(MUTATION_NO_REFILL);
}

/* Only the operator may weaken the voters' storage. */
static inline bool rules_storage_counts(void)
{
    return !DUN_MUTATE(MUTATION_STORAGE_WEAKENS);
}

/* An edge is told when it has missed a message that has no seq. */
static inline bool rules_edge_tells_missed(void)
{
    return !DUN_MUTATE(MUTATION_MISSED_UNTOLD);
}

/* An edge dates a publish by the clock of its group. By a later clock, its id would stay in the
 * group's table of origins until the group had caught up, and a full table takes no other. */
static inline bool rules_edge_knows_clocks(bool they_differ)
{
    return they_differ && !DUN_MUTATE(MUTATION_EDGE_ONE_CLOCK);
}

/* A voter keeps every message for as long as an edge may need to come from another voter. */
static inline uint64_t rules_edge_recent_ms(uint64_t ms)
{
    return DUN_MUTATE(MUTATION_NO_FLOOR_RETENTION) ? 0 : ms;
}

#endif
