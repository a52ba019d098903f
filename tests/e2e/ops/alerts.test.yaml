# Cases for deploy/alerts.yaml; tests/e2e/ops/metrics.mjs has promtool run them.
# In a series, 1x9 stands for ten samples, and _ for one that is missing.
rule_files: [alerts.yaml]
evaluation_interval: 15s
tests:
  # Each of three peers is down for a minute, and then not ready for another one. Meanwhile the others
  # miss it, and some publishes fail.
  - name: a rolling restart is silent
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x9 _x2 0x1 1x40'}
      - {series: 'dunlin_ready{instance="b"}', values: '1x19 _x2 0x1 1x30'}
      - {series: 'dunlin_ready{instance="c"}', values: '1x29 _x2 0x1 1x20'}
      - {series: 'dunlin_finding{code="not_ready",instance="c",peer="c"}', values: '_x32 1x1 stale'}
      - {series: 'dunlin_finding{code="voter_missing",instance="b",peer="a"}', values: '0x9 1x5 0x3 _x2 1x1 0x30'}
      - {series: 'dunlin_finding{code="voter_missing",instance="c",peer="b"}', values: '0x19 1x5 0x3 _x2 1x1 0x20'}
      - {series: 'dunlin_finding{code="voter_missing",instance="a",peer="c"}', values: '0x9 _x2 1x1 0x16 1x5 0x18'}
      - {series: 'dunlin_reforms_total{instance="a"}', values: '0x9 _x2 0x42'}
      - {series: 'dunlin_era_start_time_seconds{instance="a"}', values: '1000x9 _x2 0x1 1000x40'}
      - {series: 'dunlin_era_start_time_seconds{instance="b"}', values: '1000x19 _x2 0x1 1000x30'}
      - {series: 'dunlin_published_total{instance="b"}', values: '0+3000x19 _x2 0+3000x32'}
      - {series: 'dunlin_publish_errors_total{instance="b"}', values: '0x18 6000 _x2 0x32'}
      - {series: 'dunlin_clients{instance="a"}', values: '500x53'}
      - {series: 'dunlin_clients_max{instance="a"}', values: '1000x53'}
      - {series: 'dunlin_edge_moves_total{instance="e"}', values: '0x9 1x5 2x3 3x5 4x3 5x5 6x18'}
      # Kafka is read anew after the start, at once a record that was dropped before.
      - {series: 'dunlin_finding{code="kafka_failing",instance="a"}', values: '0x9 _x2 0x42'}
      - {series: 'dunlin_kafka_lag_records{instance="a",topic="t"}', values: '0x9 _x2 90000 0x41'}
      - {series: 'dunlin_kafka_records_total{instance="a",topic="t"}', values: '0+300x9 _x2 10000+300x42'}
      - {series: 'dunlin_kafka_dropped_total{instance="a",topic="t",reason="no_json"}', values: '1x9 _x2 1x42'}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 26m}
      # They were close to it, so the rules do look at these series.
      - expr: 'count(group by (alertname) (last_over_time(ALERTS{alertstate="pending"}[1h])))'
        eval_time: 26m
        exp_samples: [{labels: '{}', value: 4}]

  - name: of a peer that is cut off, only this peer is missing, whatever it says itself
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x30'}
      - {series: 'dunlin_ready{instance="c"}', values: '1x2 0x28'}
      - {series: 'dunlin_finding{code="not_ready",instance="c",peer="c"}', values: '_x3 1x28'}
      - {series: 'dunlin_finding{code="voter_missing",instance="a",peer="b"}', values: '0x30'}
      - {series: 'dunlin_finding{code="voter_missing",instance="a",peer="c"}', values: '0x2 1x28'}
      - {series: 'dunlin_finding{code="voter_missing",instance="c",peer="a"}', values: '0x2 1x28'}
      - {series: 'dunlin_finding{code="voter_missing",instance="c",peer="b"}', values: '0x2 1x28'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinPeerMissing",alertstate="firing",severity="warning",code="voter_missing",peer="c"}', value: 1}
          - {labels: 'ALERTS{alertname="DunlinPeerNotReady",alertstate="firing",severity="warning",peer="c"}', value: 1}

  - name: a group that keeps lagging at a ready peer
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x30'}
      - {series: 'dunlin_groups_behind{instance="a"}', values: '0x2 1x28'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinGroupsBehind",alertstate="firing",severity="warning",instance="a"}', value: 1}

  - name: two clusters, and a change of voters that does not end
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x40'}
      - {series: 'dunlin_finding{code="two_clusters",instance="a"}', values: '0x2 1x38'}
      - {series: 'dunlin_finding{code="changing",instance="a"}', values: '0x2 1x38'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinTwoClusters",code="two_clusters",alertstate="firing",severity="critical"}', value: 1}
      - expr: 'ALERTS{alertstate="firing",severity="warning"}'
        eval_time: 19m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinChangeStuck",alertstate="firing",severity="warning"}', value: 1}

  - name: all peers are gone
    interval: 30s
    input_series: [{series: 'dunlin_ready{instance="a"}', values: '1x5 _x40'}]
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 15m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinNoPeerServes",alertstate="firing",severity="critical"}', value: 1}

  - name: all peers come back without memory, half an hour later and under other labels
    interval: 1m
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x14'}
      - {series: 'dunlin_era_start_time_seconds{instance="a"}', values: '1000x14'}
      - {series: 'dunlin_ready{instance="b"}', values: '_x45 0 1x30'}
      - {series: 'dunlin_reforms_total{instance="b"}', values: '_x45 0x31'}
      - {series: 'dunlin_era_start_time_seconds{instance="b"}', values: '_x45 0 3700x30'}
    promql_expr_test:
      - {expr: 'ALERTS{alertname="DunlinHistoryLost"}', eval_time: 14m}
      - expr: 'ALERTS{alertname="DunlinHistoryLost"}'
        eval_time: 48m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinHistoryLost",alertstate="firing",severity="critical"}', value: 1}
      - {expr: 'ALERTS{alertname="DunlinHistoryLost"}', eval_time: 60m}

  - name: the other alerts fire
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x60'}
      - {series: 'dunlin_reforms_total{instance="a"}', values: '0x38 64x21'}
      - {series: 'dunlin_published_total{instance="a"}', values: '0+900x60'}
      - {series: 'dunlin_publish_errors_total{instance="a"}', values: '0+100x60'}
      - {series: 'dunlin_publish_commit_seconds_bucket{instance="a",le="0.5"}', values: '0+90x60'}
      - {series: 'dunlin_publish_commit_seconds_bucket{instance="a",le="1"}', values: '0+100x60'}
      - {series: 'dunlin_publish_commit_seconds_bucket{instance="a",le="+Inf"}', values: '0+100x60'}
      - {series: 'dunlin_finding{code="values_full",instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="tree_full",instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="history_short",instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="disk_low",instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="files_set_aside",instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="history_set_aside",instance="a"}', values: '1x60'}
      - {series: 'dunlin_clients{instance="a"}', values: '900x60'}
      - {series: 'dunlin_clients_max{instance="a"}', values: '1000x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DunlinHistoryLost"}', value: 1}
          - {labels: '{alertname="DunlinPublishesFail"}', value: 1}
          - {labels: '{alertname="DunlinPublishesSlow"}', value: 1}
          - {labels: '{alertname="DunlinValuesFull"}', value: 1}
          - {labels: '{alertname="DunlinTreeFull"}', value: 1}
          - {labels: '{alertname="DunlinHistoryShort"}', value: 1}
          - {labels: '{alertname="DunlinDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="DunlinFilesSetAside"}', value: 1}
          - {labels: '{alertname="DunlinHistorySetAside"}', value: 1}
          - {labels: '{alertname="DunlinClientsNearLimit"}', value: 1}

  - name: of Kafka, a broker that is away, a hanging transaction, bad records and lost publishes
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x60'}
      - {series: 'dunlin_finding{code="kafka_failing",instance="a"}', values: '1x60'}
      - {series: 'dunlin_kafka_lag_records{instance="a",topic="hangs"}', values: '3x60'}
      - {series: 'dunlin_kafka_records_total{instance="a",topic="hangs"}', values: '70x60'}
      - {series: 'dunlin_kafka_lag_records{instance="a",topic="fine"}', values: '3000x60'}
      - {series: 'dunlin_kafka_records_total{instance="a",topic="fine"}', values: '0+30000x60'}
      - {series: 'dunlin_kafka_dropped_total{instance="a",topic="t",reason="too_big"}', values: '0x30 1x30'}
      - {series: 'dunlin_kafka_dropped_total{instance="a",topic="t",reason="repeated"}', values: '0+5x60'}
      - {series: 'dunlin_kafka_sent_total{instance="a"}', values: '0+900x60'}
      - {series: 'dunlin_kafka_send_errors_total{instance="a"}', values: '0+50x60'}
      - {series: 'dunlin_kafka_send_unknown_total{instance="a"}', values: '0+50x60'}
    promql_expr_test:
      - expr: 'count by (alertname, topic, reason) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DunlinKafkaFails"}', value: 1}
          - {labels: '{alertname="DunlinKafkaLags",topic="hangs"}', value: 1}
          - {labels: '{alertname="DunlinKafkaRecordsDropped",topic="t",reason="too_big"}', value: 1}
          - {labels: '{alertname="DunlinKafkaPublishesFail"}', value: 1}

  - name: a direct route drops publishes, although it is not stalled
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="a"}', values: '1x60'}
      - {series: 'dunlin_mqtt_direct_dropped_total{instance="a"}', values: '0x30 7x30'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="DunlinRouteLoss"}', value: 1}

  - name: an edge that lags, and one that keeps moving
    interval: 30s
    input_series:
      - {series: 'dunlin_ready{instance="e1"}', values: '1x30'}
      - {series: 'dunlin_ready{instance="e2"}', values: '1x30'}
      - {series: 'dunlin_finding{code="edge_behind",peer="e1"}', values: '0x2 1x28'}
      - {series: 'dunlin_finding{code="edge_behind",peer="e2"}', values: '0x15 1x2 0x12'}
      - {series: 'dunlin_edge_moves_total{instance="e1"}', values: '0x30'}
      - {series: 'dunlin_edge_moves_total{instance="e2"}', values: '0+2x30'}
    promql_expr_test:
      - expr: 'ALERTS{alertstate="firing"}'
        eval_time: 10m
        exp_samples:
          - {labels: 'ALERTS{alertname="DunlinEdgeBehind",alertstate="firing",severity="warning",code="edge_behind",peer="e1"}', value: 1}
          - {labels: 'ALERTS{alertname="DunlinEdgeUnstable",alertstate="firing",severity="warning",instance="e2"}', value: 1}
