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

{{/* Makes a version valid as a label. Flux, for example, appends "+DIGEST" to the chart's version. */}}
{{- define "quorlite.labelValue" -}}
{{ . | replace "+" "_" | trunc 63 | trimAll "-_." | quote }}
{{- end -}}

{{- define "quorlite.labels" -}}
{{ include "quorlite.selector" . }}
app.kubernetes.io/version: {{ include "quorlite.labelValue" .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "quorlite.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- with omit (.Values.commonLabels | default dict) "app.kubernetes.io/name" "app.kubernetes.io/instance" "app.kubernetes.io/component" }}
{{ toYaml . }}
{{- end }}
{{- end -}}

{{- /* The labels of a pod. Takes the root context and the component. Values cannot override the selector labels. */ -}}
{{- define "quorlite.podLabels" -}}
{{- $root := first . -}}
{{- $own := set (include "quorlite.selector" $root | fromYaml) "app.kubernetes.io/component" (last .) -}}
{{ merge $own ($root.Values.podLabels | default dict) ($root.Values.commonLabels | default dict) | toYaml }}
{{- end -}}

{{- /* Maps each role that has pods to the name of its StatefulSet and the number of pods. */ -}}
{{- define "quorlite.roles" -}}
voter: {name: {{ include "quorlite.name" . | quote }}, count: {{ .Values.replicaCount }}}
{{- if .Values.readReplicaCount }}
replica: {name: "{{ include "quorlite.name" . }}-replica", count: {{ .Values.readReplicaCount }}}
{{- end }}
{{- end -}}

{{- define "quorlite.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{- define "quorlite.scheme" -}}
{{ ternary "http" "https" (empty .Values.tls.http.secretName) }}
{{- end -}}

{{- define "quorlite.serviceAccountName" -}}
{{ .Values.serviceAccount.name | default (ternary (include "quorlite.name" .) "default" .Values.serviceAccount.create) }}
{{- end -}}

{{- /* The pod settings that the nodes and the scale-down hook share. */ -}}
{{- define "quorlite.podSettings" -}}
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /*
The users file. Takes the root context and the nodes' password. The server uses only the last entry with a given name,
so the permission that the readiness probe needs is merged into the operator's entry for "*".
*/ -}}
{{- define "quorlite.users" -}}
{{- $anonymous := dict "username" "*" "perms" list -}}
{{- $users := list (dict "username" "_system_quorlite" "password" (last .) "perms" (list "join" "join-read-replica" "remove")) -}}
{{- $names := list -}}
{{- range (first .).Values.users -}}
{{- if eq .username "_system_quorlite" }}{{ fail "users: the name _system_quorlite is reserved; set nodePassword to choose its password" }}{{ end -}}
{{- if has .username $names }}{{ fail (printf "users: %q is listed more than once; merge the entries" .username) }}{{ end -}}
{{- $names = append $names .username -}}
{{- if eq .username "*" }}{{ $anonymous = deepCopy . }}{{ else }}{{ $users = append $users . }}{{ end -}}
{{- end -}}
{{ append $users (set $anonymous "perms" (append $anonymous.perms "ready" | uniq)) | toJson }}
{{- end -}}

{{- define "quorlite.hasConfig" -}}
{{- if or .Values.users .Values.backup .Values.restore }}yes{{ end -}}
{{- end -}}

{{- /* The quorlited flags that voters and read replicas share. */ -}}
{{- define "quorlite.args" -}}
- -join=$(PEERS)
- -join-interval=1s
- -join-attempts=120
- -stop-delay=5s
{{- if or .Values.users .Values.existingUsersSecret }}
- -auth={{ ternary "/config" "/users" (empty .Values.existingUsersSecret) }}/users.json
- -join-as=_system_quorlite
{{- end }}
{{- if .Values.backup }}
- -auto-backup=/config/backup.json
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
{{- if regexMatch "^--?http-verify-client(=(1|t|T|true|True|TRUE))?$" . }}
{{- fail "extraArgs: -http-verify-client would restart every pod, because probes cannot present a client certificate; use users instead" }}
{{- end }}
- {{ . | quote }}
{{- end }}
{{- end -}}
