# A three-node cluster that bootstraps automatically: kubectl apply -f quorlite.yaml. See docs/operations/kubernetes.md.
# tests/deployment/kubernetes tests this manifest by running each of its pods.

# The service for clients. Any ready node can handle any request.
apiVersion: v1
kind: Service
metadata: {name: quorlite}
spec:
  selector: {app: quorlite}
  ports:
    - {name: http, port: 4001}
---
# The headless service for peer discovery. It includes pods that are not ready yet.
apiVersion: v1
kind: Service
metadata: {name: quorlite-headless}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: quorlite}
  ports:
    - {name: http, port: 4001}
    - {name: raft, port: 4002}
---
# Allow only one pod at a time to be evicted, e.g. during `kubectl drain`.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: quorlite}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app: quorlite}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: quorlite}
spec:
  serviceName: quorlite-headless
  replicas: 3
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: quorlite}
  template:
    metadata:
      labels: {app: quorlite}
    spec:
      # Shutdown takes -stop-delay, plus up to 10 s to finish in-flight requests.
      terminationGracePeriodSeconds: 60
      securityContext: {runAsNonRoot: true, runAsUser: 1000, runAsGroup: 1000, fsGroup: 1000}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quorlite}
      containers:
        - name: quorlited
          image: quorlite:0.1.0-rc.1
          args:
            - -disco-mode=dns
            - -disco-config={"name":"quorlite-headless"}
            - -bootstrap-expect=3
            # Keep serving until Kubernetes has removed the pod from the service's endpoints.
            - -stop-delay=5s
          env:
            # Nodes retry DNS lookups until their peers appear, so no startup delay is needed.
            - {name: START_DELAY, value: "0"}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          # A new or restarted node receives no traffic until it has the data.
          readinessProbe:
            httpGet: {path: "/readyz?synced_once", port: http}
            periodSeconds: 1
            timeoutSeconds: 2
          # Liveness must not depend on a leader: restarting pods makes a quorum loss worse.
          livenessProbe:
            httpGet: {path: "/readyz?noleader", port: http}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /rqlite/file}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
