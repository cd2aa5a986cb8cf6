# Prometheus rules for Chronik. Every target needs the label chronik_cluster: see prometheus.yml.
# runbook_url is relative to the manual; docs/monitoring.md says how to point it at your copy.
groups:
  # One group, so that the alerts see what was recorded in the same evaluation.
  - name: chronik
    rules:
      # Every node judges the whole cluster. Only those that reach the most nodes count: one that is cut off sees an outage that is none.
      - record: chronik_cluster_instance:chronik_status_answering_nodes:best
        expr: |
          chronik_status_answering_nodes
          == on (chronik_cluster) group_left max by (chronik_cluster) (chronik_status_answering_nodes)
      - record: chronik_cluster:chronik_findings:max
        expr: max by (chronik_cluster, code) (chronik_findings and on (chronik_cluster, instance) chronik_cluster_instance:chronik_status_answering_nodes:best)
      - record: chronik_cluster_node:chronik_node_findings:max
        expr: max by (chronik_cluster, code, node_id) (chronik_node_findings and on (chronik_cluster, instance) chronik_cluster_instance:chronik_status_answering_nodes:best)
      - record: chronik_cluster_node:out_of_service:max
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code=~"node-unreachable|node-fenced|node-unregistered|node-wiped|node-refused|node-disk-lost"})
      - record: chronik_cluster_instance:not_serving:max
        expr: group by (chronik_cluster, instance) (up{chronik_cluster!=""} == 0 or chronik_ready == 0)
      - record: chronik_cluster_group:chronik_group_lag_records:sum
        expr: sum by (chronik_cluster, group) (max by (chronik_cluster, group, topic) (chronik_group_lag_records))

      # Outages
      - alert: ChronikClusterDown
        expr: |
          group by (chronik_cluster) (max_over_time(up{chronik_cluster!=""}[1h]))
          unless on (chronik_cluster) chronik_ready == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'No node of {{ $labels.chronik_cluster }} is ready, or none can be scraped.'
          runbook_url: docs/reference/alerts.md#chronikclusterdown
      - alert: ChronikNoController
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"no-controller|no-quorum"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.chronik_cluster }} has no controller, or no majority of its voters.'
          runbook_url: docs/reference/alerts.md#chroniknocontroller
      - alert: ChronikPartitionsOffline
        expr: |
          max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="partition-offline"}) > 0
          unless on (chronik_cluster) chronik_cluster:chronik_findings:max{code=~"no-controller|no-quorum"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Partitions of {{ $labels.chronik_cluster }} have no leader.'
          runbook_url: docs/reference/alerts.md#chronikpartitionsoffline
      - alert: ChronikPartitionsUnderMinISR
        expr: |
          max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="partition-under-min-isr"}) > 0
          unless on (chronik_cluster) chronik_cluster:chronik_findings:max{code=~"no-controller|no-quorum"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Partitions of {{ $labels.chronik_cluster }} refuse records with acks=all.'
          runbook_url: docs/reference/alerts.md#chronikpartitionsunderminisr
      - alert: ChronikNodeStalled
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code="node-stalled"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} makes no progress, and is not fenced.'
          runbook_url: docs/reference/alerts.md#chroniknodestalled

      # Data
      - alert: ChronikPartitionsUnreadable
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="partition-unreadable"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Partitions of {{ $labels.chronik_cluster }} have damaged records that no replica can replace.'
          runbook_url: docs/reference/alerts.md#chronikpartitionsunreadable
      - alert: ChronikReplicasDiffer
        expr: |
          sum by (chronik_cluster) (chronik_ranges_differ_total) > 0
          or max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="replicas-differ"}) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Replicas of {{ $labels.chronik_cluster }} hold different records.'
          runbook_url: docs/reference/alerts.md#chronikreplicasdiffer
      - alert: ChronikMetadataDiverged
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="metadata-diverged"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Nodes of {{ $labels.chronik_cluster }} disagree on the metadata.'
          runbook_url: docs/reference/alerts.md#chronikmetadatadiverged
      - alert: ChronikPartitionsUnderReplicated
        expr: |
          max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"partition-under-replicated|partition-repairing"}) > 0
          unless on (chronik_cluster) chronik_cluster:chronik_findings:max{code=~"no-controller|no-quorum"} > 0
          unless on (chronik_cluster) chronik_cluster_node:out_of_service:max
          unless on (chronik_cluster) chronik_cluster_node:chronik_node_findings:max{code=~"node-stalled|node-slow|replica-behind|link-broken"}
          unless on (chronik_cluster) time() - process_start_time_seconds < 300
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Partitions of {{ $labels.chronik_cluster }} lack an in-sync replica.'
          runbook_url: docs/reference/alerts.md#chronikpartitionsunderreplicated

      # Nodes
      - alert: ChronikNodeDown
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code=~"node-unreachable|node-fenced|node-unregistered"})
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} is out of service.'
          runbook_url: docs/reference/alerts.md#chroniknodedown
      - alert: ChronikNodeRefused
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code=~"node-wiped|node-refused|node-disk-lost"})
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} does not have the disk that the cluster knows.'
          runbook_url: docs/reference/alerts.md#chroniknoderefused
      - alert: ChronikNodeRestarting
        expr: changes(process_start_time_seconds{chronik_cluster!=""}[30m]) >= 5
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.chronik_cluster }} has restarted five times in 30 minutes.'
          runbook_url: docs/reference/alerts.md#chroniknoderestarting
      - alert: ChronikNodeSlow
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code=~"node-slow|replica-behind"})
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} is slower than the other replicas.'
          runbook_url: docs/reference/alerts.md#chroniknodeslow
      - alert: ChronikBudgetNearlyFull
        expr: |
          max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code="node-budget"})
          and on (chronik_cluster) chronik_budget_used_bytes{kind!~"fetch-sessions|producer-ids"} / chronik_budget_limit_bytes >= 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} has little memory left for what clients create.'
          runbook_url: docs/reference/alerts.md#chronikbudgetnearlyfull
      - alert: ChronikNodeLagging
        expr: |
          max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code=~"node-lagging|node-metadata-damaged"})
          unless on (chronik_cluster, node_id) chronik_cluster_node:out_of_service:max
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} lacks entries of the metadata log.'
          runbook_url: docs/reference/alerts.md#chroniknodelagging
      - alert: ChronikLinkBroken
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="link-broken"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes of {{ $labels.chronik_cluster }} run, but cannot reach each other.'
          runbook_url: docs/reference/alerts.md#chroniklinkbroken

      # Disks
      - alert: ChronikDiskFull
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code="node-disk-full"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} has a full disk.'
          runbook_url: docs/reference/alerts.md#chronikdiskfull
      - alert: ChronikWALDamaged
        expr: max by (chronik_cluster, node_id) (chronik_cluster_node:chronik_node_findings:max{code="node-wal-damaged"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.node_id }} of {{ $labels.chronik_cluster }} cannot replace a damaged part of its write-ahead log.'
          runbook_url: docs/reference/alerts.md#chronikwaldamaged
      - alert: ChronikDiskLow
        expr: |
          chronik_disk_free_bytes < 2^30
          unless on (chronik_cluster, instance) (chronik_node_info and on (chronik_cluster, node_id) chronik_cluster_node:chronik_node_findings:max{code="node-disk-full"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.chronik_cluster }} has less than 1 GiB of free disk space.'
          runbook_url: docs/reference/alerts.md#chronikdisklow
      - alert: ChronikDiskFillingUp
        expr: |
          predict_linear(chronik_disk_free_bytes[1h], 4 * 3600) < 0
          and chronik_disk_free_bytes >= 2^30
          unless on (chronik_cluster, instance) (chronik_node_info and on (chronik_cluster, node_id) chronik_cluster_node:chronik_node_findings:max{code="node-disk-full"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.instance }} of {{ $labels.chronik_cluster }} will be full within four hours.'
          runbook_url: docs/reference/alerts.md#chronikdiskfillingup
      - alert: ChronikTrashOnFullDisk
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="trash-on-full-disk"}) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: 'Deleted topics of {{ $labels.chronik_cluster }} use space on a disk that is nearly full.'
          runbook_url: docs/reference/alerts.md#chroniktrashonfulldisk
      - alert: ChronikCompactionNoSpace
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="compaction-no-space"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'A node of {{ $labels.chronik_cluster }} lacks the disk space to compact.'
          runbook_url: docs/reference/alerts.md#chronikcompactionnospace
      - alert: ChronikClockUntrusted
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"clock-wrong|expiry-waits"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'A node of {{ $labels.chronik_cluster }} has a wrong clock, or deletes nothing by time.'
          runbook_url: docs/reference/alerts.md#chronikclockuntrusted
      - alert: ChronikWALNearlyFull
        expr: chronik_wal_used_bytes / chronik_wal_max_bytes > 0.7
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The write-ahead log of {{ $labels.instance }} of {{ $labels.chronik_cluster }} is nearly full.'
          runbook_url: docs/reference/alerts.md#chronikwalnearlyfull
      - alert: ChronikSyncsSlow
        expr: histogram_quantile(0.99, sum by (chronik_cluster, instance, le) (rate(chronik_sync_seconds_bucket{log="wal"}[5m]))) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Syncs to the disk of {{ $labels.instance }} of {{ $labels.chronik_cluster }} take more than 0.5 s.'
          runbook_url: docs/reference/alerts.md#chroniksyncsslow

      # Certificates
      - alert: ChronikCertificateExpiring
        expr: |
          count by (chronik_cluster) (
            chronik_certificate_expiry_timestamp_seconds - time()
            < (chronik_certificate_expiry_timestamp_seconds - chronik_certificate_renewal_timestamp_seconds) / 4
          )
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A certificate or authority of {{ $labels.chronik_cluster }} is about to expire, or has expired.'
          runbook_url: docs/reference/alerts.md#chronikcertificateexpiring
      - alert: ChronikCertificateRenewalOverdue
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="certificate-ends"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The renewal of a certificate or authority of {{ $labels.chronik_cluster }} is overdue.'
          runbook_url: docs/reference/alerts.md#chronikcertificaterenewaloverdue
      - alert: ChronikCertificateUnusable
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"certificate-not-loaded|certificate-unfit|certificate-foreign-list"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A node of {{ $labels.chronik_cluster }} cannot use one of its certificate files.'
          runbook_url: docs/reference/alerts.md#chronikcertificateunusable

      # Clients
      - alert: ChronikRequestsFailing
        expr: sum by (chronik_cluster, error) (rate(chronik_request_errors_total{error=~"UNKNOWN_SERVER_ERROR|KAFKA_STORAGE_ERROR|CORRUPT_MESSAGE"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Clients of {{ $labels.chronik_cluster }} keep getting {{ $labels.error }}.'
          runbook_url: docs/reference/alerts.md#chronikrequestsfailing
      - alert: ChronikLoginsFailing
        expr: sum by (chronik_cluster, method) (rate(chronik_logins_failed_total[5m])) > 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Logins to {{ $labels.chronik_cluster }} keep failing ({{ $labels.method }}).'
          runbook_url: docs/reference/alerts.md#chronikloginsfailing
      - alert: ChronikGroupFallingBehind
        expr: |
          chronik_cluster_group:chronik_group_lag_records:sum > 10000
          and chronik_cluster_group:chronik_group_lag_records:sum > chronik_cluster_group:chronik_group_lag_records:sum offset 15m
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Consumer group {{ $labels.group }} of {{ $labels.chronik_cluster }} keeps falling behind.'
          runbook_url: docs/reference/alerts.md#chronikgroupfallingbehind
      - alert: ChronikTransactionOpen
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="transaction-open"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A transaction in {{ $labels.chronik_cluster }} keeps read_committed consumers waiting.'
          runbook_url: docs/reference/alerts.md#chroniktransactionopen
      - alert: ChronikProducersEvicted
        expr: sum by (chronik_cluster) (increase(chronik_producers_evicted_active_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.chronik_cluster }} forgets active producers, whose retries may be stored twice.'
          runbook_url: docs/reference/alerts.md#chronikproducersevicted

      # The object store
      - alert: ChronikStoredRecordsLost
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="store-object-lost"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Consumers of {{ $labels.chronik_cluster }} cannot read stored records, because objects are missing or damaged.'
          runbook_url: docs/reference/alerts.md#chronikstoredrecordslost
      - alert: ChronikStoreOutageFillsDisk
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="store-disk-filling"}) > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: 'Tiered topics fill the disks of {{ $labels.chronik_cluster }}, because uploads fail.'
          runbook_url: docs/reference/alerts.md#chronikstoreoutagefillsdisk
      - alert: ChronikRestoreFailed
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="restore-failed"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The restore of a backup into {{ $labels.chronik_cluster }} has failed.'
          runbook_url: docs/reference/alerts.md#chronikrestorefailed
      - alert: ChronikStoreUnusable
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"store-unreachable|store-denied|store-full|store-missing|store-unsupported|store-not-owned|store-upload-failing"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Nodes of {{ $labels.chronik_cluster }} cannot use the object store.'
          runbook_url: docs/reference/alerts.md#chronikstoreunusable
      - alert: ChronikStoreMisconfigured
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"store-misconfigured|store-needs-upgrade"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The store of {{ $labels.chronik_cluster }} is not in use on all nodes.'
          runbook_url: docs/reference/alerts.md#chronikstoremisconfigured
      - alert: ChronikBackupStale
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="backup-stale"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.chronik_cluster }} has no recent complete backup.'
          runbook_url: docs/reference/alerts.md#chronikbackupstale
      - alert: ChronikBackupTroubled
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"backup-incomplete|backup-failed|backup-damaged|store-upload-blocked"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Backups of {{ $labels.chronik_cluster }} fail, are incomplete or damaged, or wait for a transaction.'
          runbook_url: docs/reference/alerts.md#chronikbackuptroubled
      - alert: ChronikStoreNotSwept
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"store-sweep-stopped|store-sweep-skipped"}) > 0
        for: 60m
        labels: {severity: warning}
        annotations:
          summary: 'The sweep of {{ $labels.chronik_cluster }} leaves objects that should be deleted.'
          runbook_url: docs/reference/alerts.md#chronikstorenotswept
      - alert: ChronikRestoreRunning
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="restore-running"}) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: 'Clients of {{ $labels.chronik_cluster }} wait for a restore.'
          runbook_url: docs/reference/alerts.md#chronikrestorerunning

      # Mirrors
      - alert: ChronikMirrorSourceGrew
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="mirror-source-grew"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The source of a mirror in {{ $labels.chronik_cluster }} has received records after a cut-over.'
          runbook_url: docs/reference/alerts.md#chronikmirrorsourcegrew
      - alert: ChronikMirrorCutOverStuck
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="mirror-cut-over-stuck"}) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A promotion or failover in {{ $labels.chronik_cluster }} has not ended, and partitions are still read-only.'
          runbook_url: docs/reference/alerts.md#chronikmirrorcutoverstuck
      - alert: ChronikMirrorHalted
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="mirror-halted"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A mirror in {{ $labels.chronik_cluster }} has halted partitions.'
          runbook_url: docs/reference/alerts.md#chronikmirrorhalted
      - alert: ChronikMirrorIncomplete
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"mirror-records-lost|mirror-cannot-check|mirror-topics-skipped|mirror-copy-damaged"}) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'A mirror in {{ $labels.chronik_cluster }} lacks records or topics, or cannot check its source.'
          runbook_url: docs/reference/alerts.md#chronikmirrorincomplete
      - alert: ChronikMirrorSourceUnreachable
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="mirror-source-unreachable"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A mirror in {{ $labels.chronik_cluster }} cannot read its source.'
          runbook_url: docs/reference/alerts.md#chronikmirrorsourceunreachable
      - alert: ChronikMirrorBehind
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="mirror-behind"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A mirror in {{ $labels.chronik_cluster }} has fallen behind its source, or its fetches fail.'
          runbook_url: docs/reference/alerts.md#chronikmirrorbehind
      - alert: ChronikMirrorStateStale
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"mirror-access-differs|mirror-offsets-stale|mirror-group-diverged|mirror-settings-stale"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A mirror in {{ $labels.chronik_cluster }} does not copy group offsets, or topics, settings and ACLs.'
          runbook_url: docs/reference/alerts.md#chronikmirrorstatestale

      # Changes and settings
      - alert: ChronikOperationStalled
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"operation-blocked|operation-stalled|move-stalled"}) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'A rebalance, removal or move in {{ $labels.chronik_cluster }} makes no progress.'
          runbook_url: docs/reference/alerts.md#chronikoperationstalled
      - alert: ChronikUpgradeUnfinalized
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="upgrade-unfinalized"}) > 0
        for: 1d
        labels: {severity: info}
        annotations:
          summary: 'The upgrade of {{ $labels.chronik_cluster }} is not finalized.'
          runbook_url: docs/reference/alerts.md#chronikupgradeunfinalized
      - alert: ChronikTopicsTolerateNoFailure
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"min-isr-needs-all|single-replica"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: 'Topics of {{ $labels.chronik_cluster }} fail as soon as one node is away.'
          runbook_url: docs/reference/alerts.md#chroniktopicstoleratenofailure
      - alert: ChronikRackMustNotFail
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"rack-holds-quorum|rack-holds-partitions|rack-missing"}) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The loss of one rack can stop partitions of {{ $labels.chronik_cluster }}.'
          runbook_url: docs/reference/alerts.md#chronikrackmustnotfail
      - alert: ChronikNodeHealed
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="node-healed"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: 'A node of {{ $labels.chronik_cluster }} is back after a heal, and lacks its share of the replicas.'
          runbook_url: docs/reference/alerts.md#chroniknodehealed
      - alert: ChronikDamageRepaired
        expr: max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code="damage-repaired"}) > 0
        for: 1m
        labels: {severity: info}
        annotations:
          summary: 'A node of {{ $labels.chronik_cluster }} has repaired damaged records from the store.'
          runbook_url: docs/reference/alerts.md#chronikdamagerepaired

      # The monitoring itself
      - alert: ChronikTargetDown
        expr: |
          chronik_cluster_instance:not_serving:max
          and on (chronik_cluster) chronik_ready == 1
          unless on (chronik_cluster) (count by (chronik_cluster) (chronik_cluster_instance:not_serving:max) <= count by (chronik_cluster) (chronik_cluster_node:out_of_service:max))
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.chronik_cluster }} cannot be scraped or is not ready, and the cluster does not miss it.'
          runbook_url: docs/reference/alerts.md#chroniktargetdown
      - alert: ChronikStatusUnknown
        expr: |
          max by (chronik_cluster) (chronik_status_answering_nodes) == 0
          and on (chronik_cluster) chronik_ready == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'No node of {{ $labels.chronik_cluster }} can judge the cluster.'
          runbook_url: docs/reference/alerts.md#chronikstatusunknown
      - alert: ChronikViewPartial
        expr: |
          max by (chronik_cluster) (chronik_cluster:chronik_findings:max{code=~"view-partial|not-checked"}) > 0
          unless on (chronik_cluster) chronik_cluster:chronik_findings:max{code="link-broken"} > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: 'Some nodes of {{ $labels.chronik_cluster }} do not report their state.'
          runbook_url: docs/reference/alerts.md#chronikviewpartial
      - alert: ChronikClusterLabelWrong
        expr: |
          group by (chronik_cluster) (chronik_build_info{chronik_cluster=""})
          or count by (chronik_cluster) (group by (chronik_cluster, cluster_id) (chronik_node_info)) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Targets lack the label chronik_cluster, or several clusters share its value "{{ $labels.chronik_cluster }}".'
          runbook_url: docs/reference/alerts.md#chronikclusterlabelwrong
