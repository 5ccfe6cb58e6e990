{{- define "quorlite.name" -}}
{{- $name := .Release.Name -}}
{{- if not (contains .Chart.Name $name) -}}{{- $name = printf "%s-%s" $name .Chart.Name -}}{{- end -}}
{{- $name | trunc 40 | trimSuffix "-" -}}
{{- end -}}

{{- /* Selector labels for all pods of this release. */ -}}
{{- define "quorlite.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "quorlite.labels" -}}
{{ include "quorlite.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end -}}

{{- define "quorlite.hasConfig" -}}
{{- if or .Values.users .Values.backup .Values.restore }}yes{{ end -}}
{{- end -}}

{{- /* The quorlited flags that voters and read replicas share. */ -}}
{{- define "quorlite.args" -}}
- -disco-mode=dns
- {{ printf "-disco-config={\"name\":\"%s-headless\"}" (include "quorlite.name" .) | squote }}
- -join-interval=1s
- -join-attempts=120
- -stop-delay=5s
{{- if .Values.users }}
- -auth=/config/users.json
- -join-as=_system_quorlite
{{- end }}
{{- if .Values.backup }}
- -auto-backup=/config/backup.json
{{- end }}
{{- if .Values.restore }}
- -auto-restore=/config/restore.json
{{- end }}
{{- if .Values.tls.http.secretName }}
- -http-cert=/tls/http/tls.crt
- -http-key=/tls/http/tls.key
{{- end }}
{{- with .Values.tls.node }}
{{- if .secretName }}
- -node-cert=/tls/node/tls.crt
- -node-key=/tls/node/tls.key
- -node-ca-cert=/tls/node/ca.crt
- -node-verify-client={{ .verifyClient }}
{{- with .verifyServerName }}
- -node-verify-server-name={{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- if .Values.foreignKeys }}
- -fk=true
{{- end }}
{{- range .Values.extraArgs }}
- {{ . | quote }}
{{- end }}
{{- end -}}
