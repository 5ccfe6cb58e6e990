# Three nodes that form a cluster by themselves: kubectl apply -f quorlite.yaml. See docs/operations/kubernetes.md.
# scripts/kubernetes runs what stands here, pod by pod.

# For clients: any node that is ready takes any request.
apiVersion: v1
kind: Service
metadata: {name: quorlite}
spec:
  selector: {app: quorlite}
  ports:
    - {name: http, port: 4001}
---
# For the nodes, which find each other by this name before they are ready.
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
# Machines that are emptied take one node at a time.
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
      # A node needs -stop-delay, and up to 10 s for requests in progress.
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
          image: quorlite:0.1.0
          args:
            - -disco-mode=dns
            - -disco-config={"name":"quorlite-headless"}
            - -bootstrap-expect=3
            # Longer than Kubernetes takes to send requests elsewhere.
            - -stop-delay=5s
          env:
            # A node looks its peers up again until DNS knows them: it need not wait before it starts.
            - {name: START_DELAY, value: "0"}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 1
            timeoutSeconds: 2
          # Not whether there is a leader: without a majority, restarts make it worse.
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
