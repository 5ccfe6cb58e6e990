# Tests the alerting rules against a healthy cluster and a failing cluster. Run: promtool test rules alerts-test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 30s
tests:
  - name: transient problems fire no alerts
    interval: 30s
    input_series:
      - {series: 'up{job="quorlite",instance="n1"}', values: "1x9 0 0 1x10"}
      - {series: 'quorlite_problem{job="quorlite",instance="n1",name="long_write",severity="warning",member="n1"}', values: "_x10 1 1 stale"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 5m30s, exp_samples: []}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: []}

  - name: each problem fires one alert with its own severity, until the problem ends
    interval: 30s
    input_series:
      - {series: 'up{job="quorlite",instance="n1"}', values: "1x20"}
      - {series: 'up{job="quorlite",instance="n2"}', values: "1x20"}
      - {series: 'up{job="quorlite",instance="n3"}', values: "0x10 1x10"}
      - {series: 'quorlite_problem{job="quorlite",instance="n1",name="node_unreachable",severity="warning",member="n3"}', values: "1x10 stale"}
      - {series: 'quorlite_problem{job="quorlite",instance="n2",name="node_unreachable",severity="warning",member="n3"}', values: "1x10 stale"}
      - {series: 'quorlite_problem{job="quorlite",instance="n1",name="archive_failing",severity="critical",member="n1"}', values: "1x10 stale"}
    promql_expr_test:
      - expr: 'count by (alertname, name, severity) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="QuorliteProblem",name="node_unreachable",severity="warning"}', value: 1}
          - {labels: '{alertname="QuorliteProblem",name="archive_failing",severity="critical"}', value: 1}
          - {labels: '{alertname="QuorliteNodeDown",severity="warning"}', value: 1}
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 6m, exp_samples: []}

  - name: the alerts for a blocked node name the entry and the node that has its result
    interval: 30s
    input_series:
      - {series: 'quorlite_blocked_entry_index{job="quorlite",instance="n1"}', values: "0x10"}
      - {series: 'quorlite_blocked_entry_index{job="quorlite",instance="n2"}', values: "12345678x10"}
      - {series: 'quorlite_problem{job="quorlite",instance="n2",name="only_copy",severity="critical",member="n1"}', values: "1x10"}
      - {series: 'quorlite_problem{job="quorlite",instance="n2",name="result_differs",severity="critical",member="n2"}', values: "1x10"}
      - {series: 'quorlite_problem{job="quorlite",instance="n2",name="disk_low",severity="warning",member="n2"}', values: "1x10"}
    alert_rule_test:
      - alertname: QuorliteProblem
        eval_time: 1m
        exp_alerts:
          - exp_labels: {job: quorlite, name: only_copy, severity: critical, member: n1}
            exp_annotations:
              summary: n1 has the problem only_copy
              description: >-
                A node is blocked at log entry 12345678. Only n1 has the entry's result, so keep that node running.
                Run `quorlite doctor` for the details and a remedy.
              runbook: docs/operations/troubleshooting.md#problems
          - exp_labels: {job: quorlite, name: result_differs, severity: critical, member: n2}
            exp_annotations:
              summary: n2 has the problem result_differs
              description: A node is blocked at log entry 12345678. Run `quorlite doctor` for the details and a remedy.
              runbook: docs/operations/troubleshooting.md#problems
          - exp_labels: {job: quorlite, name: disk_low, severity: warning, member: n2}
            exp_annotations:
              summary: n2 has the problem disk_low
              description: Run `quorlite doctor` for the details and a remedy.
              runbook: docs/operations/troubleshooting.md#problems

  - name: the loss of all nodes is critical
    interval: 30s
    input_series:
      - {series: 'up{job="quorlite",instance="n1"}', values: "0x10"}
      - {series: 'up{job="quorlite",instance="n2"}', values: "0x10"}
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 1m
        exp_samples:
          - {labels: '{alertname="QuorliteNodeDown",severity="warning"}', value: 2}
          - {labels: '{alertname="QuorliteClusterDown",severity="critical"}', value: 1}
