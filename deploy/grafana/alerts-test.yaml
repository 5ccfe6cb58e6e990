# Tests the alerting rules against a healthy cluster and a failing cluster. Run: promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - name: transient problems fire no alerts
    interval: 30s
    input_series:
      - {series: 'up{job="quorlite",instance="n1"}', values: "1x10 0 1x600"}
      - {series: 'quorlite_raft_has_leader{job="quorlite",instance="n1"}', values: "1x10 0 1x600"}
      - {series: 'quorlite_raft_committed_index{job="quorlite",instance="n1"}', values: "10+10x600"}
      - {series: 'quorlite_raft_applied_index{job="quorlite",instance="n1"}', values: "8+10x600"}
      - {series: 'quorlite_ready{job="quorlite",instance="n1"}', values: "0x5 1x600"}
      - {series: 'quorlite_disk_watermark_bytes{job="quorlite",instance="n1"}', values: "67108864x600"}
      - {series: 'quorlite_disk_free_bytes{job="quorlite",instance="n1"}', values: "10000000000-100000x600"}
      - {series: 'quorlite_blocked_entry_index{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_quarantined{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_divergence_alarms_total{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_verification_age_seconds{job="quorlite",instance="n1"}', values: "86400+30x600"}
      - {series: 'quorlite_raft_follower_lag_entries{job="quorlite",instance="n1",follower="n2"}', values: "50x600"}
      - {series: 'quorlite_raft_leader_changes_total{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_panics_total{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_auto_backup_failing{job="quorlite",instance="n1"}', values: "0x20 1x20 0x600"}
      - {series: 'quorlite_auto_backup_overdue{job="quorlite",instance="n1"}', values: "0x30 1x10 0x600"}
      - {series: 'quorlite_archive_age_seconds{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_users_file_invalid{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_certificate_expiry_timestamp_seconds{job="quorlite",instance="n1",port="raft"}', values: "700000x600"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 20m, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5h, exp_samples: []}

  - name: persistent problems fire every alert
    interval: 30s
    input_series:
      - {series: 'up{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_raft_has_leader{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_raft_committed_index{job="quorlite",instance="n1"}', values: "10+10x600"}
      - {series: 'quorlite_raft_applied_index{job="quorlite",instance="n1"}', values: "9x600"}
      - {series: 'quorlite_ready{job="quorlite",instance="n1"}', values: "0x600"}
      - {series: 'quorlite_disk_watermark_bytes{job="quorlite",instance="n1"}', values: "67108864x600"}
      - {series: 'quorlite_disk_free_bytes{job="quorlite",instance="n1"}', values: "700000000-1000000x600"}
      - {series: 'quorlite_blocked_entry_index{job="quorlite",instance="n1"}', values: "12x600"}
      - {series: 'quorlite_stalled{job="quorlite",instance="n1",member="n2",cause="replication"}', values: "1x600"}
      - {series: 'quorlite_quarantined{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_verification_age_seconds{job="quorlite",instance="n1"}', values: "259200+30x600"}
      - {series: 'quorlite_raft_follower_lag_entries{job="quorlite",instance="n1",follower="n2"}', values: "10001x600"}
      - {series: 'quorlite_write_stage_duration_seconds_bucket{job="quorlite",instance="n1",stage="flush",le="0.25"}', values: "0x600"}
      - {series: 'quorlite_write_stage_duration_seconds_bucket{job="quorlite",instance="n1",stage="flush",le="+Inf"}', values: "0+9x600"}
      - {series: 'quorlite_write_stage_duration_seconds_bucket{job="quorlite",instance="n1",stage="flush",le="1"}', values: "0+9x600"}
      - {series: 'quorlite_raft_leader_changes_total{job="quorlite",instance="n1"}', values: "0+1x600"}
      - {series: 'quorlite_http_events_total{job="quorlite",instance="n1",event="queued_executions_failed"}', values: "0+1x600"}
      - {series: 'quorlite_panics_total{job="quorlite",instance="n1"}', values: "0+1x600"}
      - {series: 'quorlite_auto_backup_failing{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_auto_backup_overdue{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_archive_age_seconds{job="quorlite",instance="n1"}', values: "61x600"}
      - {series: 'quorlite_users_file_invalid{job="quorlite",instance="n1"}', values: "1x600"}
      - {series: 'quorlite_certificate_expiry_timestamp_seconds{job="quorlite",instance="n1",port="raft"}', values: "600000x600"}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 4h
        exp_samples:
          - {labels: '{alertname="QuorliteNoLeader"}', value: 1}
          - {labels: '{alertname="QuorliteWritesStalled"}', value: 1}
          - {labels: '{alertname="QuorliteMemberStalled"}', value: 1}
          - {labels: '{alertname="QuorliteEntryBlocked"}', value: 1}
          - {labels: '{alertname="QuorliteNodeDown"}', value: 1}
          - {labels: '{alertname="QuorliteNodeNotReady"}', value: 1}
          - {labels: '{alertname="QuorliteDiskNearlyFull"}', value: 1}
          - {labels: '{alertname="QuorliteDiskFillingUp"}', value: 1}
          - {labels: '{alertname="QuorliteReplicaDivergence"}', value: 1}
          - {labels: '{alertname="QuorliteVerificationOverdue"}', value: 1}
          - {labels: '{alertname="QuorliteHighReplicationLag"}', value: 1}
          - {labels: '{alertname="QuorliteHighFsyncLatency"}', value: 1}
          - {labels: '{alertname="QuorliteFrequentLeaderChanges"}', value: 1}
          - {labels: '{alertname="QuorliteQueuedWritesLost"}', value: 1}
          - {labels: '{alertname="QuorlitePanic"}', value: 1}
          - {labels: '{alertname="QuorliteBackupFailing"}', value: 1}
          - {labels: '{alertname="QuorliteBackupOverdue"}', value: 1}
          - {labels: '{alertname="QuorliteLogArchiveLagging"}', value: 1}
          - {labels: '{alertname="QuorliteUsersFileInvalid"}', value: 1}
          - {labels: '{alertname="QuorliteCertificateExpiring"}', value: 1}
