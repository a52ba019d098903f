# What each finding of findings.c means, for docs/reference/findings.md.
# Run scripts/generate after a change. Its --help explains the format.

- |
  # Findings

  The level `down` means that clients are not being served, and `warning` that the cluster is degraded or at risk. A
  `notice` is a reminder that needs no urgent action.
- code: two_clusters
  meaning: >-
    Peers that should form one cluster have formed [two clusters](../run/operations.md#end-two-clusters), each with its
    own data.
- code: not_joined
  meaning: The peer that you asked has not joined the cluster.
- code: no_majority
  meaning: The peer that you asked cannot reach a working majority of the voters.
- code: no_edges
  meaning: Your clients [connect through edges](../run/operations.md#when-no-edge-serves), but no edge can serve them.
- code: all_drained
  meaning: Every ready peer is [drained](../run/operations.md#drain-a-peer), so no peer takes clients.
- code: certificate_expired
  meaning: >-
    A [certificate that is needed](tls.md#expiry-of-certificates) in `client.tls.cert` or
    a `client_ca` has expired, or is not valid yet.
- code: voter_missing
  meaning: >-
    A voter is [out of contact](../run/troubleshooting.md#missing-voters), or has not finished copying the history.
- code: change_stuck
  meaning: A change of voters has made no progress for 20 s.
- code: edges_dead
  meaning: >-
    One or more edges have [died without a clean stop](../run/operations.md#dead-edges), or have lost contact through
    another cluster key.
- code: reload_refused
  meaning: >-
    A peer was told to [reload its configuration](../run/configuration.md#changing-a-running-peer), but rejected the new
    one and still uses the old one.
- code: renewal_failed
  meaning: >-
    A [certificate or key file has changed](../run/configuration.md#renewed-certificates-and-keys), and the peer has
    failed to load it for 20 s.
- code: secrets_differ
  meaning: Two peers do not accept the same tokens or API keys.
- code: not_ready
  meaning: >-
    A voter, a learner or a new candidate is running but [not
    ready](../run/troubleshooting.md#a-peer-runs-but-is-not-ready-readyz-is-503) to serve clients, or a voter is
    shutting down.
- code: edge_not_ready
  meaning: An edge is running but not ready.
- code: other_cluster
  meaning: A peer receives packets from [another cluster](../run/operations.md#cluster-identity), and refuses them.
- code: kafka_failing
  meaning: >-
    A peer [cannot read or write a Kafka topic](../build/kafka.md#when-something-goes-wrong), or has reached a limit on
    Kafka topics or memory. Or only some peers use [topic ids](../build/kafka.md#topic-ids).
- code: files_set_aside
  meaning: >-
    A peer has [kept old data files](../run/data-directory.md#files-that-were-set-aside) instead of overwriting them,
    because they may hold the only copy of some messages.
- code: disk_low
  meaning: >-
    A data directory may outgrow its disk. It can grow to 256 MiB + 4 × `store.max_memory`, which is more than its
    current size plus the free space.
- code: disk_slow
  meaning: A peer's recent writes took more than 500 ms on average to reach the disk, or a write hangs.
- code: cpu_short
  meaning: >-
    A thread of a peer has had [more work than processor time](../run/operations.md#when-a-peer-is-overloaded) for 10 s,
    or while the peer is not ready.
- code: owed_lost
  meaning: >-
    For lack of memory, a voter has dropped messages that [MQTT sessions were
    owed](../run/troubleshooting.md#mqtt-sessions-lose-messages). The finding ends 10 minutes after the last loss.
- code: route_stalled
  meaning: >-
    A route between MQTT and Kafka [has been unable to work](../run/troubleshooting.md#a-route-stalls-or-loses-messages)
    at a peer for 10 s. The finding says why, and for an export how long the memory will last.
- code: route_loss
  meaning: >-
    A route has [lost or skipped messages](../run/troubleshooting.md#a-route-stalls-or-loses-messages). The finding
    ends 10 minutes after the last loss.
- code: values_full
  meaning: >-
    [Last values](../build/last-values.md#limits) and MQTT sessions take 90 % or more of `store.state_memory` at a voter.
    From 100 %, new last values and persistent sessions are refused: those of the largest users first, or everyone's if
    you have set that key. [`dunlin sessions`](tool.md#sessions) names the largest users, and removes sessions.
- code: tree_full
  meaning: A tree has three quarters or more of the [channels that it can hold](limits.md#a-full-tree).
- code: keeps_less
  meaning: >-
    A voter has less `store.max_memory` than most voters, has a namespace option that keeps less, or lacks a namespace.
    The finding names the setting and both values. That voter leads no group, and fetches the messages that it lacks
    once you correct it.
- code: history_set_aside
  meaning: >-
    A peer's new settings have discarded most of a namespace's history. It keeps a copy for a day, from which you can
    [get the history back](../run/data-directory.md#history-that-new-settings-discard). Its log names the namespace in `history_shrinks` or `history_copy_kept`.
- code: history_short
  meaning: >-
    A peer [drops messages before they expire](limits.md#when-memory-is-full), because it has reached
    `store.max_memory`. The finding names the namespace that is cut shortest. A namespace that only keeps to its own
    `max_memory` does not count.
- code: edge_behind
  meaning: An edge is more than 2 s behind its voter, or more than 10 s behind in some channels.
- code: edge_channels_full
  meaning: >-
    An edge's open channels take three quarters of the [memory that its voter grants
    them](limits.md#channels-at-an-edge), so the edge begins to refuse new channels.
- code: certificate_expiring
  meaning: >-
    A [certificate that is needed](tls.md#expiry-of-certificates) expires within 7 days, and is
    in the last quarter of its lifetime.
- code: changing
  meaning: A change of voters is under way.
- code: storage_differs
  meaning: The voters have different values of `store.sync`, or only some of them have a data directory.
- code: namespaces_differ
  meaning: The peers do not all have the same `namespaces` and `mqtt.events_topic` in their configuration.
- code: routes_differ
  meaning: >-
    Ready peers differ in `mqtt.to_kafka` or `mqtt.from_kafka`, or one serves MQTT without the routes that others have.
    What becomes of a message then depends on the peer that receives it, and on the route's holder. A route that no
    voter has does not run.
- code: key_rotation
  meaning: >-
    A peer holds more than one cluster key, so a [key rotation](../run/configuration.md#rotating-the-cluster-key) is
    unfinished.
- code: clock_skew
  meaning: The clocks of two voters, or of an edge and most voters, differ by more than 1 s.
- code: zone_majority
  meaning: >-
    Peers run in three or more zones, but one zone holds at least half of the voters, so its outage would stop the
    cluster.
- code: file_differs
  meaning: The `voters` setting in a peer's configuration does not match the voters that the cluster has now.
- code: file_lacks_voters
  meaning: >-
    No voter has a data directory or a correct `voters` setting. If all voters stopped, none would know who the voters
    are, so the cluster could not start again.
- code: few_voters
  meaning: The cluster has fewer than three voters, so it cannot survive the failure of one.
- code: drained
  meaning: A peer was [drained](../run/operations.md#drain-a-peer), and takes no clients.
- code: restart_needed
  meaning: A peer's configuration has [changes that need a restart](../run/configuration.md#changing-a-running-peer).
- code: primaries_differ
  meaning: >-
    Only some voters have [`cluster.primaries: together`](../run/operations.md#one-voter-for-all-groups), so the primaries
    stay spread.
- code: owed_expired
  meaning: >-
    Like `owed_lost`, but the messages had passed `history_ttl`. That may be
    intended, for devices that never return.
