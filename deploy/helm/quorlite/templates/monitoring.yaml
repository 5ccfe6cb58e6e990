{{- $name := include "quorlite.name" . -}}
{{- $labels := include "quorlite.labels" . | fromYaml -}}
{{- /* Each release has its own job, so that its alerts ignore the other clusters that Prometheus scrapes. */ -}}
{{- $job := printf "%s/%s" .Release.Namespace $name -}}
{{- if .Values.podMonitor.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{- merge dict (.Values.podMonitor.labels | default dict) $labels | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "quorlite.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      scheme: {{ include "quorlite.scheme" . }}
      interval: {{ .Values.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
      {{- with .Values.podMonitor.basicAuth }}
      basicAuth: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if .Values.tls.http.secretName }}
      tlsConfig:
        {{- with .Values.podMonitor.tlsConfig }}
        {{- toYaml . | nindent 8 }}
        {{- else }}
        serverName: {{ $name }}.{{ .Release.Namespace }}.svc
        ca:
          secret: {name: {{ .Values.tls.http.secretName | quote }}, key: ca.crt}
        {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- merge dict (.Values.prometheusRule.labels | default dict) $labels | toYaml | nindent 4 }}
{{- /* files/alerts.yaml is a copy of deploy/grafana/alerts.yaml, because a chart cannot read files outside its directory. */}}
{{- $matcher := printf "{job=%q}" $job }}
{{- $rules := .Files.Get "files/alerts.yaml" | replace `{job="quorlite"}` $matcher | replace "(quorlite_problem)" (printf "(quorlite_problem%s)" $matcher) }}
spec: {{- fromYaml $rules | toYaml | nindent 2 }}
{{- end }}
