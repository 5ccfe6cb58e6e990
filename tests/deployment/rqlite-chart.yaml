# For the rqlite-chart scenario of tests/deployment/test_kubernetes.py, which creates the Secrets.
apiVersion: v1
kind: Service
metadata: {name: rqlite}
spec:
  selector: {app: rqlite}
  ports: [{name: http, port: 4001}]
---
apiVersion: v1
kind: Service
metadata: {name: rqlite-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: rqlite}
  ports: [{name: raft, port: 4002}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: rqlite}
spec:
  serviceName: rqlite-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: rqlite}
  template:
    metadata:
      labels: {app: rqlite}
    spec:
      securityContext: {runAsNonRoot: true, fsGroup: 1000, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: rqlite
          image: quorlite:latest
          imagePullPolicy: Never
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          args:
            - -auth=/config/users.json
            - -join-as=_system_rqlite
            - -node-cert=/tls/tls.crt
            - -node-key=/tls/tls.key
            - -node-ca-cert=/tls/ca.crt
            - -node-verify-server-name=cluster
            - -node-verify-client
            - -disco-mode=dns-srv
            - -disco-config={"name":"rqlite-headless","service":"raft"}
            - -bootstrap-expect=3
            - -auto-backup=/config/backup.json
            - -join-interval=1s
            - -join-attempts=120
            - -raft-shutdown-stepdown
            - -fk=true
          env:
            - {name: DATA_DIR, value: /rqlite}
          readinessProbe:
            httpGet:
              path: /readyz
              port: 4001
              # _system_probes:p
              httpHeaders: [{name: Authorization, value: Basic X3N5c3RlbV9wcm9iZXM6cA==}]
            periodSeconds: 2
          volumeMounts:
            - {name: data, mountPath: /rqlite}
            - {name: config, mountPath: /config}
            - {name: tls, mountPath: /tls}
      volumes:
        - {name: config, secret: {secretName: config}}
        - {name: tls, secret: {secretName: nodes}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
