{{- $name := include "quorlite.name" . -}}
# Deleting a voter's pod does not remove the voter from the cluster, so scaling from three pods to one would lose the
# quorum. This hook removes the departing voters first. If it fails, Helm stops before it changes any resource.
#
# The hook runs before every upgrade and rollback, because `helm rollback` and Argo CD cannot compare replicaCount with
# the running cluster when they render the chart. All its references are optional, because they may not exist yet.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale-down
  labels: {{- include "quorlite.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  # Shorter than Helm's default timeout, so that a pod that starts late removes no voter after the upgrade has failed.
  activeDeadlineSeconds: 280
  template:
    metadata:
      labels: {{- include "quorlite.podLabels" (list . "scale-down") | nindent 8 }}
      # A service mesh's sidecar would keep the Job from completing.
      annotations: {sidecar.istio.io/inject: "false", linkerd.io/inject: disabled}
    spec:
      restartPolicy: Never
      {{- if not .Values.serviceAccount.create }}
      # An existing ServiceAccount may provide the image pull secrets.
      serviceAccountName: {{ include "quorlite.serviceAccountName" . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "quorlite.podSettings" . | nindent 6 }}
      {{- with (.Values.affinity | default dict).nodeAffinity }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: scale-down
          image: {{ include "quorlite.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          securityContext: {{- toYaml .Values.securityContext | nindent 12 }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {cpu: 500m, memory: 128Mi}
          command:
            - sh
            - -c
            - |
              {{- .Files.Get "files/scale-down.sh" | trim | nindent 14 }}
          env:
            - {name: STATEFUL_SET, value: {{ $name | quote }}}
            - {name: POD_DOMAIN, value: {{ $name }}-headless.{{ .Release.Namespace }}.svc}
            # Helm updates the ConfigMap only after the hook has succeeded.
            - {name: CURRENT_VOTERS, valueFrom: {configMapKeyRef: {name: {{ $name }}, key: voters, optional: true}}}
            - {name: DESIRED_VOTERS, value: {{ .Values.replicaCount | quote }}}
            - name: QUORLITE_URL
              value: {{ include "quorlite.scheme" . }}://{{ $name }}.{{ .Release.Namespace }}.svc:{{ .Values.service.port }}
            {{- if or .Values.users .Values.existingUsersSecret }}
            - {name: QUORLITE_USER, value: _system_quorlite}
            - name: QUORLITE_PASSWORD
              valueFrom:
                secretKeyRef: {name: {{ .Values.existingUsersSecret | default $name | quote }}, key: node-password, optional: true}
            {{- end }}
          {{- with .Values.tls.http.secretName }}
          volumeMounts:
            - {name: ca, mountPath: /tls, readOnly: true}
      volumes:
        - name: ca
          secret: {secretName: {{ quote . }}, optional: true, items: [{key: ca.crt, path: ca.crt}]}
          {{- end }}
