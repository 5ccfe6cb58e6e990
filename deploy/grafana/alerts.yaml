# Alerts for Prometheus: name this file under rule_files. Each text says what to do; `runbook` is the page of the documentation
# with the commands. They expect the job to be called quorlite, as docs/operations/monitoring.md has it.
groups:
  - name: quorlite
    rules:
      - alert: QuorliteNoLeader
        expr: max by (job) (quorlite_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: Nobody can write to {{ $labels.job }}
          description: Most of its voters do not run, or do not reach each other. Start them again. Reads of level none still work.
          runbook: docs/operations/troubleshooting.md#no-leader

      - alert: QuorliteWritesHang
        expr: quorlite_raft_committed_index > quorlite_raft_applied_index and changes(quorlite_raft_applied_index[2m]) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: All writes wait behind one on {{ $labels.instance }}
          description: >-
            Ask each node for /status?key=store.raft. If apply_waits_for names a full disk, make room there. Otherwise skip the write
            that applying_index names.
          runbook: docs/operations/troubleshooting.md#writes-hang

      - alert: QuorliteWriteCrashesNodes
        expr: quorlite_held_entry_index > 0
        labels: {severity: critical}
        annotations:
          summary: Write {{ $value }} ends the process of {{ $labels.instance }}, which holds it
          description: >-
            If another voter has applied it, the node mends itself. Otherwise upgrade, give it more memory, or skip the write. Its /readyz
            has the commands.
          runbook: docs/operations/troubleshooting.md#a-write-crashes-nodes

      - alert: QuorliteNodeDown
        expr: up{job="quorlite"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: Start it again. It catches up by itself. Until then the cluster can lose fewer nodes.
          runbook: docs/operations/troubleshooting.md#node-fails-to-start-or-exits

      - alert: QuorliteNodeNotReady
        expr: quorlite_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs, and serves nothing"
          description: Ask it for /readyz, which says what it waits for.
          runbook: docs/operations/troubleshooting.md#node-is-not-ready

      - alert: QuorliteDiskNearlyFull
        expr: quorlite_disk_free_bytes < 4 * quorlite_disk_watermark_bytes
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk left"
          description: Below quorlite_disk_watermark_bytes writes are refused. Make room, or make the disk larger.
          runbook: docs/operations/troubleshooting.md#disk-nearly-full

      - alert: QuorliteDiskFillsUp
        expr: predict_linear(quorlite_disk_free_bytes[6h], 24 * 3600) < quorlite_disk_watermark_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} will be full within a day
          description: See what grows, quorlite_database_bytes or quorlite_log_bytes or something else. Make the disk larger in time.
          runbook: docs/operations/troubleshooting.md#disk-nearly-full

      - alert: QuorliteReplicasDiffer
        expr: quorlite_quarantined == 1 or increase(quorlite_divergence_alarms_total[1h]) > 0
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} reports that nodes hold different data"
          description: A node in quarantine fetches a sound copy by itself. Check its disk and memory. If none is in quarantine, find the wrong one.
          runbook: docs/operations/troubleshooting.md#replica-divergence

      - alert: QuorliteFollowerBehind
        expr: quorlite_raft_follower_lag_entries > 10000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.follower }} is {{ $value | humanize }} entries behind the leader"
          description: Its disk or network is too slow for the writes, or it does not run. If the leader fails meanwhile, there may be no majority.
          runbook: docs/operations/troubleshooting.md#replication-lag

      - alert: QuorliteSlowDisk
        expr: histogram_quantile(0.99, sum by (job, instance, le) (rate(quorlite_write_stage_duration_seconds_bucket{stage="flush"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The disk of {{ $labels.instance }} needs {{ $value | humanizeDuration }} to flush a write
          description: Every write waits for this. Look what else uses the disk, or take a faster one.
          runbook: docs/operations/troubleshooting.md#slow-writes

      - alert: QuorliteLeaderChangesOften
        expr: max by (job) (increase(quorlite_raft_leader_changes_total[1h])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has changed its leader {{ $value | humanize }} times in an hour"
          description: Writes wait for about a second each time. Look for nodes that restart, or machines that stall; on a slow network raise -raft-heartbeat-timeout.
          runbook: docs/operations/troubleshooting.md#frequent-leader-elections

      - alert: QuorliteQueuedWritesLost
        expr: increase(quorlite_http_events_total{event="queued_executions_failed"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has given up queued writes"
          description: Its log says which batch failed, and why. Clients that must know whether a write is done do not use ?queue.
          runbook: docs/operations/troubleshooting.md#lost-queued-writes

      - alert: QuorlitePanicked
        expr: increase(quorlite_panics_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has met a fault of the program"
          description: Its log says where ("panicked at"). What failed was started again, or answered with an error. Please report it with these lines.
          runbook: docs/operations/troubleshooting.md#panics

      - alert: QuorliteBackupFails
        expr: quorlite_auto_backup_failing == 1
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot make its automatic backup"
          description: Run `quorlited backup check` with the file of -auto-backup, on that machine. It says what is wrong.
          runbook: docs/operations/backup-and-restore.md

      - alert: QuorliteArchiveBehind
        expr: quorlite_archive_age_seconds > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: Writes of the last {{ $value | humanizeDuration }} would be lost with the disks of {{ $labels.job }}
          description: Ask {{ $labels.instance }} for /status?key=auto_backups. `last_error` under `archive` says what is wrong.
          runbook: docs/operations/point-in-time-recovery.md

      - alert: QuorliteUsersFileRefused
        expr: quorlite_users_file_refused == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not take its file of users"
          description: The users are those of the last good file. Ask it for /status?key=http.auth_error, which says what is wrong.
          runbook: docs/operations/access-control.md
