{{- $name := include "quorlite.name" . -}}
{{- if and .Values.users .Values.existingUsersSecret }}{{ fail "set either users or existingUsersSecret, but not both" }}{{ end -}}
{{- $peers := list -}}
{{- range until (int .Values.replicaCount) }}{{ $peers = append $peers (printf "%s-%d.%s.svc:4002" $name . $.Release.Namespace) }}{{ end -}}
# Each node reads these settings when it starts. They are not part of the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "quorlite.labels" . | nindent 4 }}
data:
  voters: {{ .Values.replicaCount | quote }}
  peers: {{ join "," $peers | quote }}
{{- if include "quorlite.hasConfig" . }}
---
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
  users.json: {{ include "quorlite.users" (list . $password) | quote }}
  {{- end }}
  {{- $key := ternary dict (dict "key_file" "/backup-key/backup.key") (empty .Values.existingBackupKeySecret) }}
  {{- with .Values.backup }}
  backup.json: {{ merge (deepCopy .) $key | toJson | quote }}
  {{- end }}
  {{- with .Values.restore }}
  restore.json: {{ merge (deepCopy .) $key | toJson | quote }}
  {{- end }}
{{- end }}
