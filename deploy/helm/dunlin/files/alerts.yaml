# Written by scripts/generate from deploy/alerts.yaml.
groups:
  - name: dunlin
    rules:
      - alert: DunlinNoPeerServes
        expr: >-
          absent(dunlin_ready == 1) or min(dunlin_finding{code="no_majority"}) == 1
          or min(dunlin_finding{code="all_drained"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No Dunlin peer serves clients.
          description: >-
            Start the peers that are down; a majority of the voters must run and reach each other. Do not
            restart those that run: messages live in their memory. /readyz of each peer says what it waits for,
            or that it is drained.
          runbook: docs/run/troubleshooting.md#a-peer-runs-but-is-not-ready-readyz-is-503

      - alert: DunlinNoEdgeServes
        expr: >-
          max by (code, peer) (dunlin_finding{code="no_edges"} and on (instance) dunlin_ready == 1) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No edge serves clients."
          description: "Clients that are sent only to edges cannot connect. Start edges, and read the logs of the old ones."
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      - alert: DunlinCertificateExpired
        expr: >-
          max by (code, peer) (dunlin_finding{code="certificate_expired"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A certificate of {{ $labels.peer }} has expired, or is not valid yet."
          description: "Clients or API callers cannot connect. `dunlin status` names the certificate to renew."
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      - alert: DunlinHistoryLost
        # If all peers restart, none is left to count a reform. They may be down for up to a day.
        expr: >-
          sum(increase(dunlin_reforms_total[10m])) > 0
          or max(dunlin_era_start_time_seconds > 0)
          != last_over_time(max(dunlin_era_start_time_seconds > 0)[1d:1m] offset 10m)
        labels: {severity: critical}
        annotations:
          summary: A majority of the voters lost its memory, and with it perhaps acknowledged messages.
          description: >-
            The cluster serves again, and clients are told (epoch_changed). Find out why several peers
            stopped at once, before it happens again.
          runbook: docs/run/troubleshooting.md#a-majority-died-at-once

      - alert: DunlinPeerMissing
        expr: max by (code, peer) (dunlin_finding{code="voter_missing"} and on (instance) dunlin_ready == 1) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ or $labels.peer "A voter" }} is missing. One more failure may stop the cluster.'
          description: >-
            `dunlin status` says why. Start the peer again, or repair its network. If its host is gone, start a
            new one under the same name, or run `dunlin voters replace`.
          runbook: docs/run/troubleshooting.md#a-host-died-for-good

      - alert: DunlinTwoClusters
        expr: max by (code) (dunlin_finding{code="two_clusters"}) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: The peers form two clusters with unrelated histories.
          description: >-
            Clients of one do not get the messages of the other. `dunlin status` describes both, and
            says how to keep either.
          runbook: docs/run/troubleshooting.md#there-are-two-clusters

      - alert: DunlinChangeStuck
        expr: max(dunlin_finding{code=~"changing|change_stuck"}) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: A change of voters, or an upgrade, does not end.
          description: "`dunlin status` names the peer that it waits for. Start that one, or run `dunlin voters cancel`."
          runbook: docs/run/troubleshooting.md#a-change-of-voters-is-refused-or-does-not-end

      - alert: DunlinPeerNotReady
        expr: max by (peer) (dunlin_finding{code=~"not_ready|edge_not_ready|not_joined"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} runs, but does not serve clients."
          description: "`code` and `reason` in its /readyz say why, and what to do."
          runbook: docs/run/troubleshooting.md#a-peer-runs-but-is-not-ready-readyz-is-503

      - alert: DunlinDegraded
        expr: >-
          max by (code, peer) (
          dunlin_finding{code=~"edges_dead|reload_refused|renewal_failed|change_stuck|other_cluster|disk_slow|cpu_short|edge_channels_full|clock_skew|certificate_expiring"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The cluster has the finding {{ $labels.code }}{{ with $labels.peer }} at {{ . }}{{ end }}."
          description: "`dunlin status` gives the reason and the remedy."
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      # These are normal while a new configuration is rolled out.
      - alert: DunlinMisconfigured
        expr: >-
          max by (code) (
          dunlin_finding{code=~"(secrets|namespaces|routes)_differ|(storage|file)_differs|key_rotation|zone_majority|file_lacks_voters|keeps_less"}) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The cluster has the finding {{ $labels.code }}."
          description: "`dunlin status` gives the reason and the remedy."
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      # These may be intended.
      - alert: DunlinAdvice
        expr: >-
          max by (code, peer) (dunlin_finding{code=~"few_voters|drained|restart_needed|primaries_differ|owed_expired"}) == 1
        for: 1h
        labels: {severity: info}
        annotations:
          summary: "The cluster has the finding {{ $labels.code }}."
          description: "`dunlin status` gives the reason and the remedy."
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      - alert: DunlinGroupsBehind
        expr: dunlin_groups_behind > 0 and on (instance) dunlin_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is ready, but some of its channels lag."
          description: >-
            A channel gets more than the link to this peer or its processor can carry. Its subscribers there are late,
            and new ones wait.
          runbook: docs/run/troubleshooting.md#some-channels-lag

      - alert: DunlinEdgeBehind
        expr: max by (code, peer) (dunlin_finding{code="edge_behind"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The edge {{ $labels.peer }} is behind its voter."
          description: Its clients get their messages late. Look for a full processor or link, there and at the voter.
          runbook: docs/run/troubleshooting.md#an-edge-lags-or-keeps-changing-voters

      - alert: DunlinEdgeUnstable
        # A rolling restart makes an edge move a few times.
        expr: increase(dunlin_edge_moves_total[10m]) > 20
        labels: {severity: warning}
        annotations:
          summary: "The edge {{ $labels.instance }} keeps losing its voter."
          description: Its clients notice a pause each time. Look for a bad link, and for a host that stalls.
          runbook: docs/run/troubleshooting.md#an-edge-lags-or-keeps-changing-voters

      - alert: DunlinPublishesFail
        expr: >-
          sum(rate(dunlin_publish_errors_total[5m]))
          / (sum(rate(dunlin_publish_errors_total[5m])) + sum(rate(dunlin_published_total[5m]))) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the publishes fail."
          description: The publishers' errors say why; the table in the runbook says what to do for each.
          runbook: docs/run/troubleshooting.md#publishers-get-errors

      - alert: DunlinPublishesSlow
        expr: >-
          histogram_quantile(0.99, sum by (le) (rate(dunlin_publish_commit_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "1 % of the publishes take longer than {{ $value | humanizeDuration }}."
          description: >-
            Look for a host that stalls (processor, swap, steal time) and for a slow network between the peers.
          runbook: docs/run/troubleshooting.md#publishers-get-errors

      - alert: DunlinOwedLost
        expr: max by (code) (dunlin_finding{code="owed_lost"}) == 1
        labels: {severity: warning}
        annotations:
          summary: MQTT sessions have lost messages for lack of memory.
          description: "`dunlin sessions usage` names the largest backlogs. Remove abandoned sessions, or add memory."
          runbook: docs/run/troubleshooting.md#mqtt-sessions-lose-messages

      - alert: DunlinValuesFull
        expr: max by (code, peer) (dunlin_finding{code="values_full"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Last values and MQTT sessions take over 90 % of store.state_memory at {{ $labels.peer }}."
          description: >-
            From 100 %, new values and persistent sessions are refused, first those of the users that
            `dunlin sessions usage` names. Delete some, or raise store.state_memory if it is set, and else store.max_memory.
          runbook: docs/run/troubleshooting.md#publishers-get-errors

      - alert: DunlinTreeFull
        expr: max by (code) (dunlin_finding{code="tree_full"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A tree has over three quarters of the channels that it can hold."
          description: >-
            Above seven eighths, idle channels are dropped, and returning clients may be told of gaps.
            `dunlin status` names the tree. Move some of its channels to another tree.
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      - alert: DunlinHistoryShort
        expr: max by (code, peer) (dunlin_finding{code="history_short"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} drops messages early, for lack of memory."
          description: >-
            Clients that return may miss messages. `dunlin status` names the namespace.
            Raise store.max_memory, or limit that namespace with history_size, history_ttl or max_memory.
            In MQTT's namespace, each of those also drops messages that wait for sessions.
          runbook: docs/run/troubleshooting.md#clients-get-errors

      - alert: DunlinDiskNearlyFull
        expr: max by (code, peer) (dunlin_finding{code="disk_low"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} has less room for its data directory than it may need."
          description: A full disk ends the peer. Provide four times store.max_memory.
          runbook: docs/run/troubleshooting.md#a-disk-is-full-slow-or-damaged

      - alert: DunlinFilesSetAside
        expr: max by (code, peer) (dunlin_finding{code="files_set_aside"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} has set files aside, which may hold the only copy of some messages."
          description: Read them with dunlin store salvage, and then remove them with dunlin store remove.
          runbook: docs/run/troubleshooting.md#a-disk-is-full-slow-or-damaged

      - alert: DunlinHistorySetAside
        expr: max by (code, peer) (dunlin_finding{code="history_set_aside"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "New settings at {{ $labels.peer }} have discarded most of a namespace's history."
          description: The peer keeps a copy for a day. dunlin status says how to get the history back.
          runbook: docs/run/troubleshooting.md#the-cluster-has-a-finding

      - alert: DunlinClientsNearLimit
        expr: dunlin_clients / dunlin_clients_max > 0.8
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of the clients it can have."
          description: >-
            If a peer fails, the others need room for its clients. Raise LimitNOFILE of the service, or add peers.
          runbook: docs/run/troubleshooting.md#clients-get-errors

      # Without Kafka there are none of these metrics, and the rules below are silent.
      - alert: DunlinKafkaFails
        expr: max by (code, peer) (dunlin_finding{code="kafka_failing"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }} cannot read or write all of its Kafka topics."
          description: >-
            No broker answers, a login is refused or a topic is missing: `dunlin status` says which, and what to do.
            Clients keep what they had.
          runbook: docs/run/troubleshooting.md#records-of-kafka-do-not-arrive

      - alert: DunlinKafkaLags
        expr: dunlin_kafka_lag_records / rate(dunlin_kafka_records_total[5m]) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is more than a minute behind the topic {{ $labels.topic }}."
          description: >-
            If it reads nothing at all, a transaction in the topic hangs. Else look for a host without processor time to
            spare, and for quotas of the brokers.
          runbook: docs/run/troubleshooting.md#records-of-kafka-do-not-arrive

      - alert: DunlinKafkaRecordsDropped
        expr: >-
          max by (topic, reason) (increase(dunlin_kafka_dropped_total{reason!~"repeated|tombstone"}[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "Records of the topic {{ $labels.topic }} cannot become messages: {{ $labels.reason }}."
          description: The log says kafka_record_dropped with the offset of one. Correct its producer, or the configuration.
          runbook: docs/run/troubleshooting.md#records-of-kafka-do-not-arrive

      - alert: DunlinKafkaPublishesFail
        expr: >-
          sum(rate(dunlin_kafka_send_errors_total[5m]) + rate(dunlin_kafka_send_unknown_total[5m])) / sum(
          rate(dunlin_kafka_send_errors_total[5m]) + rate(dunlin_kafka_send_unknown_total[5m])
          + rate(dunlin_kafka_sent_total[5m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the publishes into Kafka fail."
          description: The log says kafka_publish_failed with the cause and the remedy.
          runbook: docs/run/troubleshooting.md#records-of-kafka-do-not-arrive

      # This waits only a minute, because an export's backlog is filling the memory.
      - alert: DunlinRouteStalled
        expr: max by (code, peer) (dunlin_finding{code="route_stalled"}) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A route between MQTT and Kafka is stalled at {{ $labels.peer }}."
          description: "`dunlin status` names the route and the cause, and says how long the memory will last."
          runbook: docs/run/troubleshooting.md#a-route-stalls-or-loses-messages

      - alert: DunlinRouteLoss
        expr: >-
          max by (code) (dunlin_finding{code="route_loss"}) == 1
          or sum(increase(dunlin_mqtt_direct_dropped_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: A route between MQTT and Kafka has lost messages.
          description: >-
            `dunlin status` names the route and its holder, whose log says route_loss. If it names none, a direct route
            has dropped publishes with QoS 0.
          runbook: docs/run/troubleshooting.md#a-route-stalls-or-loses-messages
