{{- $name := include "quorlite.name" . -}}
{{- $roles := dict "voter" $name -}}
{{- if .Values.readReplicaCount }}{{ $_ := set $roles "replica" (printf "%s-replica" $name) }}{{ end -}}
{{- range $role, $service := $roles }}
---
# The service for clients. Any ready node can handle any request.
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}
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
    - {name: http, port: {{ $.Values.service.port }}, targetPort: http}
---
# The headless service for peer discovery. It includes pods that are not ready yet.
apiVersion: v1
kind: Service
metadata:
  name: {{ $service }}-headless
  labels: {{- include "quorlite.labels" $ | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quorlite.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $role }}
  ports:
    - {name: http, port: 4001}
    - {name: raft, port: 4002}
{{- end }}
