# Tests of the rules, for promtool test rules. A check lists all alerts that fire, with their number, so it also finds duplicates.
# In the test of an alert the trouble begins at 10m.
rule_files: [../../../deploy/monitoring/alerts.yml]
evaluation_interval: 1m
tests:
  - name: ChronikClusterDown
    interval: 1m
    input_series:
      - {series: 'up{chronik_cluster="a",instance="n1"}', values: 1x9 0x200}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x9 stale}
    promql_expr_test:
      - {expr: &firing 'count by (alertname, chronik_cluster) (ALERTS{alertstate="firing"})', eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="ChronikClusterDown",chronik_cluster="a"}', value: 1}

  - name: ChronikNoController
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="no-quorum"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="no-controller"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-offline"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-min-isr"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-replicated"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikNoController",chronik_cluster="a"}', value: 1}

  - name: ChronikPartitionsOffline
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-offline"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="ChronikPartitionsOffline",chronik_cluster="a"}', value: 1}

  - name: ChronikPartitionsUnderMinISR
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-min-isr"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="ChronikPartitionsUnderMinISR",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeStalled
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-stalled",node_id="3"}', values: _x10 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 11m, exp_samples: []}
      - expr: *firing
        eval_time: 13m
        exp_samples:
          - {labels: '{alertname="ChronikNodeStalled",chronik_cluster="a"}', value: 1}

  - name: ChronikPartitionsUnreadable
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-unreadable"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikPartitionsUnreadable",chronik_cluster="a"}', value: 1}

  - name: ChronikReplicasDiffer
    interval: 1m
    input_series:
      - {series: 'chronik_ranges_differ_total{chronik_cluster="a",instance="n1"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ChronikReplicasDiffer",chronik_cluster="a"}', value: 1}

  - name: ChronikMetadataDiverged
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="metadata-diverged"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikMetadataDiverged",chronik_cluster="a"}', value: 1}

  - name: ChronikPartitionsUnderReplicated
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-replicated"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikPartitionsUnderReplicated",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeDown
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-unreachable",node_id="3"}', values: _x10 1 1 stale}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-fenced",node_id="3"}', values: _x12 1x200}
      - {series: 'up{chronik_cluster="a",instance="n3"}', values: 1x9 0x200}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-replicated"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ChronikNodeDown",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeRefused
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-wiped",node_id="3"}', values: _x10 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 12m, exp_samples: []}
      - expr: *firing
        eval_time: 14m
        exp_samples:
          - {labels: '{alertname="ChronikNodeRefused",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeRestarting
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{chronik_cluster="a",instance="n1"}', values: 0x9 600+60x30}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ChronikNodeRestarting",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeSlow
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="replica-behind",node_id="3"}', values: _x10 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-replicated"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ChronikNodeSlow",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeLagging
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-lagging",node_id="3"}', values: _x10 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikNodeLagging",chronik_cluster="a"}', value: 1}

  - name: ChronikLinkBroken
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="link-broken"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikLinkBroken",chronik_cluster="a"}', value: 1}

  - name: ChronikDiskFull
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-disk-full",node_id="3"}', values: _x10 1x200}
      - {series: 'chronik_node_info{chronik_cluster="a",instance="n1",node_id="3"}', values: 1x200}
      - {series: 'chronik_disk_free_bytes{chronik_cluster="a",instance="n1"}', values: 1e10x9 1e8x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ChronikDiskFull",chronik_cluster="a"}', value: 1}

  - name: ChronikBudgetNearlyFull
    interval: 1m
    input_series:
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-budget",node_id="3"}', values: 1x200}
      - {series: 'chronik_budget_used_bytes{chronik_cluster="a",instance="n1",kind="groups"}', values: 70x9 85x200}
      - {series: 'chronik_budget_limit_bytes{chronik_cluster="a",instance="n1",kind="groups"}', values: 100x200}
      - {series: 'chronik_budget_used_bytes{chronik_cluster="a",instance="n1",kind="producer-ids"}', values: 100x200}
      - {series: 'chronik_budget_limit_bytes{chronik_cluster="a",instance="n1",kind="producer-ids"}', values: 100x200}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ChronikBudgetNearlyFull",chronik_cluster="a"}', value: 1}

  - name: ChronikWALDamaged
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-wal-damaged",node_id="3"}', values: _x10 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ChronikWALDamaged",chronik_cluster="a"}', value: 1}

  - name: ChronikDiskLow
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_disk_free_bytes{chronik_cluster="a",instance="n1"}', values: 1e10x9 1e9x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 60m
        exp_samples:
          - {labels: '{alertname="ChronikDiskLow",chronik_cluster="a"}', value: 1}

  - name: ChronikDiskFillingUp
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_disk_free_bytes{chronik_cluster="a",instance="n1"}', values: 1e11x9 1e11-1e9x90}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - expr: *firing
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="ChronikDiskFillingUp",chronik_cluster="a"}', value: 1}

  - name: ChronikTrashOnFullDisk
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="trash-on-full-disk"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikTrashOnFullDisk",chronik_cluster="a"}', value: 1}

  - name: ChronikCompactionNoSpace
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="compaction-no-space"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikCompactionNoSpace",chronik_cluster="a"}', value: 1}

  - name: ChronikClockUntrusted
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="clock-wrong"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikClockUntrusted",chronik_cluster="a"}', value: 1}

  - name: ChronikWALNearlyFull
    interval: 1m
    input_series:
      - {series: 'chronik_wal_used_bytes{chronik_cluster="a",instance="n1"}', values: 50x9 75x200}
      - {series: 'chronik_wal_max_bytes{chronik_cluster="a",instance="n1"}', values: 100x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikWALNearlyFull",chronik_cluster="a"}', value: 1}

  - name: ChronikSyncsSlow
    interval: 1m
    input_series:
      - {series: 'chronik_sync_seconds_bucket{chronik_cluster="a",instance="n1",log="wal",le="0.4096"}', values: 0+100x9 900x200}
      - {series: 'chronik_sync_seconds_bucket{chronik_cluster="a",instance="n1",log="wal",le="0.8192"}', values: 0+100x200}
      - {series: 'chronik_sync_seconds_bucket{chronik_cluster="a",instance="n1",log="wal",le="+Inf"}', values: 0+100x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChronikSyncsSlow",chronik_cluster="a"}', value: 1}

  - name: ChronikCertificateExpiring
    interval: 1m
    input_series:
      - {series: 'chronik_certificate_expiry_timestamp_seconds{chronik_cluster="a",instance="n1",setting="tls.cert"}', values: 1000x200}
      - {series: 'chronik_certificate_renewal_timestamp_seconds{chronik_cluster="a",instance="n1",setting="tls.cert"}', values: 0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="ChronikCertificateExpiring",chronik_cluster="a"}', value: 1}

  - name: ChronikCertificateRenewalOverdue
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="certificate-ends"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikCertificateRenewalOverdue",chronik_cluster="a"}', value: 1}

  - name: ChronikCertificateUnusable
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="certificate-unfit"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikCertificateUnusable",chronik_cluster="a"}', value: 1}

  - name: ChronikRequestsFailing
    interval: 1m
    input_series:
      - {series: 'chronik_request_errors_total{chronik_cluster="a",instance="n1",api="Produce",error="KAFKA_STORAGE_ERROR"}', values: 0x9 1+1x200}
      - {series: 'chronik_request_errors_total{chronik_cluster="a",instance="n1",api="Produce",error="NOT_LEADER_OR_FOLLOWER"}', values: 0+1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikRequestsFailing",chronik_cluster="a"}', value: 1}

  - name: ChronikLoginsFailing
    interval: 1m
    input_series:
      - {series: 'chronik_logins_failed_total{chronik_cluster="a",instance="n1",method="sasl"}', values: 1+1x9 100+100x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 26m
        exp_samples:
          - {labels: '{alertname="ChronikLoginsFailing",chronik_cluster="a"}', value: 1}

  - name: ChronikGroupFallingBehind
    interval: 1m
    input_series:
      - {series: 'chronik_group_lag_records{chronik_cluster="a",instance="n1",group="billing",topic="orders"}', values: 0x9 20000+1000x200}
      - {series: 'chronik_group_lag_records{chronik_cluster="a",instance="n1",group="catching-up",topic="orders"}', values: 90000-100x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 24m, exp_samples: []}
      - expr: *firing
        eval_time: 35m
        exp_samples:
          - {labels: '{alertname="ChronikGroupFallingBehind",chronik_cluster="a"}', value: 1}

  - name: ChronikTransactionOpen
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="transaction-open"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikTransactionOpen",chronik_cluster="a"}', value: 1}

  - name: ChronikProducersEvicted
    interval: 1m
    input_series:
      - {series: 'chronik_producers_evicted_active_total{chronik_cluster="a",instance="n1"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 9m, exp_samples: []}
      - expr: *firing
        eval_time: 11m
        exp_samples:
          - {labels: '{alertname="ChronikProducersEvicted",chronik_cluster="a"}', value: 1}

  - name: ChronikStoredRecordsLost
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-object-lost"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikStoredRecordsLost",chronik_cluster="a"}', value: 1}

  - name: ChronikStoreOutageFillsDisk
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-disk-filling"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - expr: *firing
        eval_time: 41m
        exp_samples:
          - {labels: '{alertname="ChronikStoreOutageFillsDisk",chronik_cluster="a"}', value: 1}

  - name: ChronikRestoreFailed
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="restore-failed"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikRestoreFailed",chronik_cluster="a"}', value: 1}

  - name: ChronikStoreUnusable
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-upload-failing"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikStoreUnusable",chronik_cluster="a"}', value: 1}

  - name: ChronikStoreMisconfigured
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-needs-upgrade"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - expr: *firing
        eval_time: 41m
        exp_samples:
          - {labels: '{alertname="ChronikStoreMisconfigured",chronik_cluster="a"}', value: 1}

  - name: ChronikBackupStale
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="backup-stale"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikBackupStale",chronik_cluster="a"}', value: 1}

  - name: ChronikBackupTroubled
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-upload-blocked"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - expr: *firing
        eval_time: 41m
        exp_samples:
          - {labels: '{alertname="ChronikBackupTroubled",chronik_cluster="a"}', value: 1}

  - name: ChronikStoreNotSwept
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="store-sweep-skipped"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="ChronikStoreNotSwept",chronik_cluster="a"}', value: 1}

  - name: ChronikRestoreRunning
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="restore-running"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikRestoreRunning",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorSourceGrew
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-source-grew"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorSourceGrew",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorCutOverStuck
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-cut-over-stuck"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorCutOverStuck",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorHalted
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-halted"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorHalted",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorIncomplete
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-records-lost"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorIncomplete",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorSourceUnreachable
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-source-unreachable"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorSourceUnreachable",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorBehind
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-behind"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorBehind",chronik_cluster="a"}', value: 1}

  - name: ChronikMirrorStateStale
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-access-differs"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-offsets-stale"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-group-diverged"}', values: 0x9 1x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="mirror-settings-stale"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikMirrorStateStale",chronik_cluster="a"}', value: 1}

  - name: ChronikOperationStalled
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="operation-blocked"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 39m, exp_samples: []}
      - expr: *firing
        eval_time: 41m
        exp_samples:
          - {labels: '{alertname="ChronikOperationStalled",chronik_cluster="a"}', value: 1}

  - name: ChronikUpgradeUnfinalized
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x1460}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="upgrade-unfinalized"}', values: 0x9 1x1500}
    promql_expr_test:
      - {expr: *firing, eval_time: 1449m, exp_samples: []}
      - expr: *firing
        eval_time: 1451m
        exp_samples:
          - {labels: '{alertname="ChronikUpgradeUnfinalized",chronik_cluster="a"}', value: 1}

  - name: ChronikTopicsTolerateNoFailure
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="single-replica"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="ChronikTopicsTolerateNoFailure",chronik_cluster="a"}', value: 1}

  - name: ChronikRackMustNotFail
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="rack-holds-quorum"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="ChronikRackMustNotFail",chronik_cluster="a"}', value: 1}

  - name: ChronikNodeHealed
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="node-healed"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="ChronikNodeHealed",chronik_cluster="a"}', value: 1}

  - name: ChronikDamageRepaired
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="damage-repaired"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 10m, exp_samples: []}
      - expr: *firing
        eval_time: 12m
        exp_samples:
          - {labels: '{alertname="ChronikDamageRepaired",chronik_cluster="a"}', value: 1}

  - name: ChronikTargetDown
    interval: 1m
    input_series:
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x200}
      - {series: 'up{chronik_cluster="a",instance="n2"}', values: 1x9 0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikTargetDown",chronik_cluster="a"}', value: 1}

  - name: ChronikStatusUnknown
    interval: 1m
    input_series:
      - {series: 'up{chronik_cluster="a",instance="n1"}', values: 1x200}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x200}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x9 0x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 14m, exp_samples: []}
      - expr: *firing
        eval_time: 16m
        exp_samples:
          - {labels: '{alertname="ChronikStatusUnknown",chronik_cluster="a"}', value: 1}

  - name: ChronikViewPartial
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x200}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="view-partial"}', values: 0x9 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 69m, exp_samples: []}
      - expr: *firing
        eval_time: 71m
        exp_samples:
          - {labels: '{alertname="ChronikViewPartial",chronik_cluster="a"}', value: 1}

  - name: ChronikClusterLabelWrong
    interval: 1m
    input_series:
      - {series: 'chronik_node_info{chronik_cluster="a",instance="n1",cluster_id="x"}', values: 1x200}
      - {series: 'chronik_node_info{chronik_cluster="a",instance="n2",cluster_id="y"}', values: _x10 1x200}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="ChronikClusterLabelWrong",chronik_cluster="a"}', value: 1}

  - name: a node that is cut off is one alert, and its own view counts for nothing
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 2x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-fenced",node_id="3"}', values: 1x30}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n2"}', values: 2x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n2",code="node-fenced",node_id="3"}', values: 1x30}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n3"}', values: 1x30}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n3",code="no-quorum"}', values: 1x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n3",code="node-unreachable",node_id="1"}', values: 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ChronikNodeDown",chronik_cluster="a"}', value: 1}
    alert_rule_test:
      - alertname: ChronikNodeDown
        eval_time: 20m
        exp_alerts:
          - exp_labels: {chronik_cluster: a, node_id: '3', severity: warning}
            exp_annotations: {summary: Node 3 of a is out of service., runbook_url: 'docs/reference/alerts.md#chroniknodedown'}

  - name: a healthy cluster hides nothing of a smaller one, nor does an outage of another
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 5x30}
      - {series: 'up{chronik_cluster="a",instance="n1"}', values: 1x30}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x30}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="no-quorum"}', values: 0x30}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-offline"}', values: 1x30}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="b",instance="n1"}', values: 1x30}
      - {series: 'chronik_findings{chronik_cluster="b",instance="n1",code="no-quorum"}', values: 1x30}
      - {series: 'up{chronik_cluster="c",instance="n1"}', values: 0x30}
      - {series: 'up{job="other",instance="n1"}', values: 0x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ChronikPartitionsOffline",chronik_cluster="a"}', value: 1}
          - {labels: '{alertname="ChronikNoController",chronik_cluster="b"}', value: 1}
          - {labels: '{alertname="ChronikClusterDown",chronik_cluster="c"}', value: 1}

  - name: targets without the label
    interval: 1m
    input_series:
      - {series: 'chronik_build_info{instance="n1"}', values: 1x30}
      - {series: 'chronik_build_info{instance="n2"}', values: 1x30}
    promql_expr_test:
      - expr: *firing
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="ChronikClusterLabelWrong"}', value: 1}

  - name: a rolling restart, in which each node is away for over two minutes and then catches up for four
    interval: 1m
    input_series:
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n1"}', values: 3x9 stale _ 0 3x40}
      - {series: 'up{chronik_cluster="a",instance="n1"}', values: 1x9 0 0 1 1x40}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n1"}', values: 1x9 stale _ 0 1x40}
      - {series: 'process_start_time_seconds{chronik_cluster="a",instance="n1"}', values: 0x9 stale _ 720 720x40}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n1",code="partition-under-replicated"}', values: 0x9 1x21 0x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n2",code="node-fenced",node_id="1"}', values: _x10 1 1 1 stale}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n2"}', values: 3x16 stale _ 0 3x40}
      - {series: 'up{chronik_cluster="a",instance="n2"}', values: 1x16 0 0 1 1x40}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n2"}', values: 1x16 stale _ 0 1x40}
      - {series: 'process_start_time_seconds{chronik_cluster="a",instance="n2"}', values: 0x16 stale _ 1140 1140x40}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n2",code="partition-under-replicated"}', values: 0x9 1x21 0x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n3",code="node-fenced",node_id="2"}', values: _x17 1 1 1 stale}
      - {series: 'chronik_status_answering_nodes{chronik_cluster="a",instance="n3"}', values: 3x23 stale _ 0 3x40}
      - {series: 'up{chronik_cluster="a",instance="n3"}', values: 1x23 0 0 1 1x40}
      - {series: 'chronik_ready{chronik_cluster="a",instance="n3"}', values: 1x23 stale _ 0 1x40}
      - {series: 'process_start_time_seconds{chronik_cluster="a",instance="n3"}', values: 0x23 stale _ 1560 1560x40}
      - {series: 'chronik_findings{chronik_cluster="a",instance="n3",code="partition-under-replicated"}', values: 0x9 1x21 0x30}
      - {series: 'chronik_node_findings{chronik_cluster="a",instance="n1",code="node-fenced",node_id="3"}', values: _x24 1 1 1 stale}
    promql_expr_test:
      - {expr: 'max_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 50m, exp_samples: []}
      - expr: 'count(max_over_time(ALERTS{alertname="ChronikNodeDown",alertstate="pending"}[1h]))'
        eval_time: 50m
        exp_samples: [{labels: '{}', value: 3}]
