# Prometheus alerting rules. List this file under rule_files. Each alert's `runbook` is the documentation page that explains
# how to resolve it. The scrape job must be named quorlite; see docs/operations/monitoring.md.
#
# The nodes detect their own problems. The other rules cover only what a node cannot report about itself.
groups:
  - name: quorlite
    rules:
      - alert: QuorliteProblem
        # Several nodes can report the same problem. The alert inherits the severity label.
        expr: max by (job, name, severity, member) (quorlite_problem) == 1
        for: 1m
        annotations:
          summary: "{{ $labels.member }} has the problem {{ $labels.name }}"
          description: >-
            {{ if eq $labels.name "result_differs" "only_copy" "resync_needs_space" -}}
            {{ range printf `max(quorlite_blocked_entry_index{job=%q}) > 0` $labels.job | query -}}
            A node is blocked at log entry {{ printf "%.0f" .Value }}. {{ end }}{{ end -}}
            {{ if eq $labels.name "only_copy" -}}
            Only {{ $labels.member }} has the entry's result, so keep that node running. {{ end -}}
            Run `quorlite doctor` for the details and a remedy.
          runbook: docs/operations/troubleshooting.md#problems

      - alert: QuorliteNodeDown
        expr: up{job="quorlite"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is unreachable"
          description: Restart the node, and it will catch up automatically. Until then, the cluster's fault tolerance is reduced.
          runbook: docs/operations/troubleshooting.md#node-fails-to-start-or-exits

      - alert: QuorliteClusterDown
        expr: max by (job) (up{job="quorlite"}) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "All nodes of {{ $labels.job }} are unreachable"
          description: No node is left to report problems. Start the nodes, or repair the network between them and Prometheus.
          runbook: docs/operations/troubleshooting.md#node-fails-to-start-or-exits
