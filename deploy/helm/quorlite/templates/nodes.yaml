{{- $name := include "quorlite.name" . -}}
{{- $roles := dict "voter" (dict "name" $name "count" .Values.replicaCount) -}}
{{- if .Values.readReplicaCount }}
{{- $_ := set $roles "replica" (dict "name" (printf "%s-replica" $name) "count" .Values.readReplicaCount) }}
{{- end -}}
{{- range $role, $set := $roles }}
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
  selector:
    matchLabels: &labels
      {{- include "quorlite.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
  template:
    metadata:
      labels: *labels
      annotations:
        # Restarts the pods when the backup settings change, because they are read only at startup. Users are reloaded live.
        checksum/backup: {{ list $.Values.backup $.Values.restore | toJson | sha256sum | trunc 16 | quote }}
        {{- with $.Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      # Shutdown takes -stop-delay, plus up to 10 s to finish in-flight requests.
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: *labels
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: quorlited
          image: {{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            {{- include "quorlite.args" $ | nindent 12 }}
            {{- if eq $role "replica" }}
            - -raft-non-voter=true
            - -raft-cluster-remove-shutdown=true
            {{- else }}
            - -bootstrap-expect={{ $.Values.replicaCount }}
            {{- end }}
          env:
            # Nodes retry DNS lookups until their peers appear, so no startup delay is needed.
            - {name: START_DELAY, value: "0"}
            {{- with $.Values.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with $.Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          {{- $scheme := ternary "HTTPS" "HTTP" (ne $.Values.tls.http.secretName "") }}
          readinessProbe:
            httpGet: {path: "/readyz?synced_once", port: http, scheme: {{ $scheme }}}
            periodSeconds: 1
            timeoutSeconds: 2
          # Liveness must not depend on a leader: restarting pods makes a quorum loss worse.
          livenessProbe:
            httpGet: {path: "/readyz?noleader", port: http, scheme: {{ $scheme }}}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          {{- with $.Values.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /rqlite/file}
            {{- if include "quorlite.hasConfig" $ }}
            - {name: config, mountPath: /config, readOnly: true}
            {{- end }}
            {{- range $port, $tls := $.Values.tls }}
            {{- if $tls.secretName }}
            - {name: tls-{{ $port }}, mountPath: /tls/{{ $port }}, readOnly: true}
            {{- end }}
            {{- end }}
      volumes:
        {{- if include "quorlite.hasConfig" $ }}
        - name: config
          secret: {secretName: {{ $name }}, defaultMode: 0440}
        {{- end }}
        {{- range $port, $tls := $.Values.tls }}
        {{- with $tls.secretName }}
        - name: tls-{{ $port }}
          secret: {secretName: {{ . }}, defaultMode: 0440}
        {{- end }}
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
  selector:
    matchLabels:
      {{- include "quorlite.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $role }}
{{- end }}
