{{- $name := include "quorlite.name" . -}}
{{- /* The mounted Secrets, by volume name. */ -}}
{{- $secrets := dict
  "config" (dict "path" "/config" "name" (ternary "" $name (empty (include "quorlite.hasConfig" .))))
  "users" (dict "path" "/users" "name" .Values.existingUsersSecret)
  "backup-key" (dict "path" "/backup-key" "name" .Values.existingBackupKeySecret)
  "tls-http" (dict "path" "/tls/http" "name" .Values.tls.http.secretName)
  "tls-node" (dict "path" "/tls/node" "name" .Values.tls.node.secretName) -}}
{{- range $role, $set := include "quorlite.roles" . | fromYaml }}
{{- $selector := dict "matchLabels" (set (include "quorlite.selector" $ | fromYaml) "app.kubernetes.io/component" $role) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
spec:
  serviceName: {{ $set.name }}-headless
  replicas: {{ $set.count }}
  podManagementPolicy: Parallel
  selector: {{- toYaml $selector | nindent 4 }}
  template:
    metadata:
      labels: {{- include "quorlite.podLabels" (list $ $role) | nindent 8 }}
      annotations:
        # Restarts the pods when the backup settings change, because they are read only at startup. Users are reloaded live.
        checksum/backup: {{ list $.Values.backup $.Values.restore | toJson | sha256sum | trunc 16 | quote }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # Shutdown takes -stop-delay, plus up to 10 s to finish in-flight requests.
      terminationGracePeriodSeconds: 60
      serviceAccountName: {{ include "quorlite.serviceAccountName" $ }}
      automountServiceAccountToken: {{ $.Values.serviceAccount.automountToken }}
      {{- include "quorlite.podSettings" $ | nindent 6 }}
      {{- with $.Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        - {{- omit . "labelSelector" | toYaml | nindent 10 }}
          labelSelector: {{- .labelSelector | default $selector | toYaml | nindent 12 }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with $.Values.affinity }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- if not (hasKey ($.Values.affinity | default dict) "podAntiAffinity") }}
        # The scheduler applies no spread constraint to hosts without a zone label, so also prefer separate hosts here.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {{- toYaml $selector | nindent 18 }}
        {{- end }}
      containers:
        - name: quorlited
          image: {{ include "quorlite.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          securityContext: {{- toYaml $.Values.securityContext | nindent 12 }}
          args:
            {{- include "quorlite.args" $ | nindent 12 }}
            {{- if eq $role "replica" }}
            - -raft-non-voter=true
            - -raft-cluster-remove-shutdown=true
            {{- else }}
            - -bootstrap-expect=$(VOTERS)
            {{- if $.Values.restore }}
            - -auto-restore=/config/restore.json
            {{- end }}
            {{- end }}
          env:
            # Nodes retry DNS lookups until their peers appear, so no startup delay is needed.
            - {name: START_DELAY, value: "0"}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            # The name of this pod's own Service.
            - {name: HTTP_ADV_ADDR, value: "$(POD_NAME).{{ $.Release.Namespace }}.svc:4001"}
            - {name: RAFT_ADV_ADDR, value: "$(POD_NAME).{{ $.Release.Namespace }}.svc:4002"}
            - {name: PEERS, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: peers}}}
            {{- if eq $role "voter" }}
            - {name: VOTERS, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: voters}}}
            {{- end }}
            {{- with $.Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $.Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          {{- $scheme := include "quorlite.scheme" $ | upper }}
          readinessProbe:
            httpGet: {path: "/readyz?synced_once", port: http, scheme: {{ $scheme }}}
            periodSeconds: 1
            timeoutSeconds: 2
          # Liveness must not depend on a leader or on the users file, because all pods would restart together.
          livenessProbe:
            httpGet: {path: /health, port: http, scheme: {{ $scheme }}}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          {{- with $.Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /rqlite/file}
            # For SQLite's temporary files.
            - {name: tmp, mountPath: /tmp}
            {{- range $volume, $secret := $secrets }}
            {{- if $secret.name }}
            - {name: {{ $volume }}, mountPath: {{ $secret.path }}, readOnly: true}
            {{- end }}
            {{- end }}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - {name: tmp, emptyDir: {}}
        {{- range $volume, $secret := $secrets }}
        {{- with $secret.name }}
        - name: {{ $volume }}
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- end }}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $.Values.storage.size }}}}
---
# Allow only one pod at a time to be evicted, e.g. during `kubectl drain`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $set.name }}
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector: {{- toYaml $selector | nindent 4 }}
{{- end }}
