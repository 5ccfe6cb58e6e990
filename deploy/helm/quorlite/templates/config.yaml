{{- if include "quorlite.hasConfig" . -}}
{{- $name := include "quorlite.name" . -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "quorlite.labels" . | nindent 4 }}
stringData:
  {{- if .Values.users }}
  {{- $password := .Values.nodePassword }}
  {{- $before := lookup "v1" "Secret" .Release.Namespace $name }}
  {{- if and (not $password) $before }}{{ $password = index $before.data "node-password" | default "" | b64dec }}{{ end }}
  {{- if not $password }}{{ $password = randAlphaNum 32 }}{{ end }}
  node-password: {{ $password | quote }}
  {{- /* Probes do not authenticate, so allow anonymous readiness checks. */}}
  {{- $node := dict "username" "_system_quorlite" "password" $password "perms" (list "join" "join-read-replica" "remove") }}
  {{- $probe := dict "username" "*" "perms" (list "ready") }}
  users.json: {{ concat (list $node $probe) .Values.users | toJson | quote }}
  {{- end }}
  {{- with .Values.backup }}
  backup.json: {{ toJson . | quote }}
  {{- end }}
  {{- with .Values.restore }}
  restore.json: {{ toJson . | quote }}
  {{- end }}
{{- end }}
