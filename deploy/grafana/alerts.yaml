# Prometheus alerting rules. List this file under rule_files. Each alert's `runbook` is the documentation page that explains
# how to resolve it. The scrape job must be named quorlite; see docs/operations/monitoring.md.
groups:
  - name: quorlite
    rules:
      - alert: QuorliteNoLeader
        expr: max by (job) (quorlite_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has no leader and cannot accept writes"
          description: A quorum of voters is down or partitioned. Restart the nodes or repair the network. Reads at level none still work.
          runbook: docs/operations/troubleshooting.md#no-leader

      - alert: QuorliteWritesStalled
        expr: quorlite_raft_committed_index > quorlite_raft_applied_index and changes(quorlite_raft_applied_index[2m]) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A stuck log entry is blocking all writes on {{ $labels.instance }}
          description: >-
            Check /status?key=store.raft on each node. If apply_wait_reason reports a full disk, free up disk space. Otherwise, wait for
            the entry that applying_index reports.
          runbook: docs/operations/troubleshooting.md#writes-hang

      - alert: QuorliteMemberStalled
        # The node has already waited before it reports a stall.
        expr: max by (job, member, cause) (quorlite_stalled) == 1
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is stalled ({{ $labels.cause }})"
          description: Run .doctor in the shell, or check /status?key=store.stalls on the leader, for the probable cause and a hint.
          runbook: docs/operations/troubleshooting.md#stalls

      - alert: QuorliteEntryBlocked
        expr: quorlite_blocked_entry_index > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is blocked at log entry {{ $value }}, which crashes the node or needs too much memory"
          description: >-
            If another voter has applied the entry, the node recovers automatically. Otherwise, upgrade the node or give it more memory,
            and restart it.
          runbook: docs/operations/troubleshooting.md#a-write-crashes-nodes

      - alert: QuorliteNodeDown
        expr: up{job="quorlite"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: Restart the node, and it will catch up automatically. Until then, the cluster's fault tolerance is reduced.
          runbook: docs/operations/troubleshooting.md#node-fails-to-start-or-exits

      - alert: QuorliteNodeNotReady
        expr: quorlite_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready"
          description: The node's /readyz response reports what it is waiting for.
          runbook: docs/operations/troubleshooting.md#node-is-not-ready

      - alert: QuorliteDiskNearlyFull
        expr: quorlite_disk_free_bytes < 4 * quorlite_disk_watermark_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of free disk space"
          description: Writes that grow the database are rejected below quorlite_disk_watermark_bytes. Free up disk space or enlarge the volume.
          runbook: docs/operations/troubleshooting.md#disk-nearly-full

      - alert: QuorliteDiskFillingUp
        expr: predict_linear(quorlite_disk_free_bytes[6h], 24 * 3600) < quorlite_disk_watermark_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          description: Check whether quorlite_database_bytes, quorlite_log_bytes or other files are growing. Enlarge the volume before it is full.
          runbook: docs/operations/troubleshooting.md#disk-nearly-full

      - alert: QuorliteReplicaDivergence
        expr: quorlite_quarantined == 1 or quorlite_database_corrupt == 1 or increase(quorlite_divergence_alarms_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} is quarantined or has detected replica divergence"
          description: A quarantined node resyncs automatically. Check its disk and memory. If no node is quarantined, identify the diverged replica.
          runbook: docs/operations/troubleshooting.md#replica-divergence

      # Three days is three times the default -content-hash-interval. Adjust it if you change that flag.
      - alert: QuorliteVerificationOverdue
        expr: quorlite_verification_age_seconds > 3 * 24 * 3600
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not completed a verification for {{ $value | humanizeDuration }}"
          description: Corruption or divergence on this node may go unnoticed. Check store.divergence.verification in /status.
          runbook: docs/operations/troubleshooting.md#verification-is-overdue

      - alert: QuorliteHighReplicationLag
        expr: quorlite_raft_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} is {{ $value | humanize }} entries behind the leader"
          description: The follower is down, or its disk or network cannot keep up. If the leader fails now, the cluster may lose its quorum.
          runbook: docs/operations/troubleshooting.md#replication-lag

      - alert: QuorliteHighFsyncLatency
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(quorlite_write_stage_duration_seconds_bucket{stage="flush"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The p99 fsync latency on {{ $labels.instance }} is {{ $value | humanizeDuration }}
          description: Every write waits for an fsync. Check for other processes that use the disk, or use a faster disk.
          runbook: docs/operations/troubleshooting.md#slow-writes

      - alert: QuorliteFrequentLeaderChanges
        expr: max by (job) (increase(quorlite_raft_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} had {{ $value | humanize }} leader changes in the last hour"
          description: Each election pauses writes for about a second. Check for restarting nodes or stalled machines. On a slow network, increase -raft-heartbeat-timeout.
          runbook: docs/operations/troubleshooting.md#frequent-leader-elections

      - alert: QuorliteQueuedWritesLost
        expr: increase(quorlite_http_events_total{event="queued_executions_failed"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has discarded queued writes"
          description: The node's log reports which batch failed and why. Clients that need to know the outcome of a write should not use ?queue.
          runbook: docs/operations/troubleshooting.md#lost-queued-writes

      - alert: QuorlitePanic
        expr: increase(quorlite_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has panicked"
          description: This is a bug. The failed task was restarted, or the request returned an error. Please report the "panicked at" lines from the node's log.
          runbook: docs/operations/troubleshooting.md#panics

      - alert: QuorliteBackupFailing
        expr: quorlite_auto_backup_failing == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: Automatic backups are failing on {{ $labels.instance }}
          description: Run `quorlited backup check` with the -auto-backup configuration file on that machine to find the cause.
          runbook: docs/operations/backup-and-restore.md

      - alert: QuorliteBackupOverdue
        expr: max by (job) (quorlite_auto_backup_overdue) == 1
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: Changes in {{ $labels.job }} have gone without a backup for two intervals
          description: Check last_error and uploaded_bytes in /status?key=auto_backups on the leader.
          runbook: docs/operations/backup-and-restore.md

      - alert: QuorliteLogArchiveLagging
        expr: quorlite_archive_age_seconds > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: The log archive of {{ $labels.job }} is {{ $value | humanizeDuration }} behind
          description: Unarchived writes would be lost if all disks failed. Check archive.last_error in /status?key=auto_backups on {{ $labels.instance }}.
          runbook: docs/operations/point-in-time-recovery.md

      - alert: QuorliteUsersFileInvalid
        expr: quorlite_users_file_invalid == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has an invalid users file"
          description: The last valid version of the file is still in effect. Check /status?key=http.auth_error for the cause.
          runbook: docs/operations/access-control.md

      - alert: QuorliteCertificateExpiring
        expr: quorlite_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The {{ $labels.port }} certificate of {{ $labels.instance }} expires in less than 7 days
          description: Once it has expired, new connections to this port fail. Replace the certificate and key files. No restart is needed.
          runbook: docs/operations/tls.md#certificate-rotation
