{{- if and (has .Values.service.type (list "NodePort" "LoadBalancer")) (not (or .Values.users .Values.existingUsersSecret)) }}
{{- fail (printf "service: without authentication, a %s service gives everyone full access; set users or existingUsersSecret" .Values.service.type) }}
{{- end }}
{{- range $role, $set := include "quorlite.roles" . | fromYaml }}
---
# The service for clients. Any ready node can handle any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $set.name }}
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
  {{- with $.Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.service.type }}
  selector:
    {{- include "quorlite.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - name: http
      port: {{ $.Values.service.port }}
      targetPort: http
      appProtocol: {{ include "quorlite.scheme" $ }}
---
# The headless service that a StatefulSet requires. It includes pods that are not ready yet.
apiVersion: v1
kind: Service
metadata:
  name: {{ $set.name }}-headless
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quorlite.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - name: http
      port: 4001
      appProtocol: {{ include "quorlite.scheme" $ }}
    - name: raft
      port: 4002
      appProtocol: tcp
{{- range until (int $set.count) }}
---
# The address that one node advertises. Its cluster IP outlives the pod, so a DNS cache cannot delay the node's return.
apiVersion: v1
kind: Service
metadata:
  name: {{ $set.name }}-{{ . }}
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $set.name }}-{{ . }}
  ports:
    - name: http
      port: 4001
      appProtocol: {{ include "quorlite.scheme" $ }}
    - name: raft
      port: 4002
      appProtocol: tcp
{{- end }}
{{- end }}
