# A three-node cluster that bootstraps automatically. See docs/operations/kubernetes.md. Set the image below, and run:
#
#   kubectl apply -f deploy/kubernetes/quorlite.yaml
#
# To scale up, change the ConfigMap together with the StatefulSet. It sets -bootstrap-expect, which keeps pods with empty
# volumes from forming a second cluster.
#
#   kubectl patch configmap quorlite -p '{"data": {"voters": "5"}}'
#   kubectl scale statefulset quorlite --replicas=5
#
# To scale down, first remove the voters with the highest ordinals:
#
#   kubectl exec quorlite-0 -- quorlite node remove quorlite-4 &&
#     kubectl exec quorlite-0 -- quorlite node remove quorlite-3 &&
#     kubectl patch configmap quorlite -p '{"data": {"voters": "3"}}' &&
#     kubectl scale statefulset quorlite --replicas=3
#
# tests/deployment/test_kubernetes.py tests this manifest.

# The service for clients. Any ready node can handle any request.
apiVersion: v1
kind: Service
metadata: {name: quorlite}
spec:
  selector: {app: quorlite}
  ports:
    - {name: http, port: 4001}
---
# The headless service that a StatefulSet requires. It includes pods that are not ready yet.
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
# Each node advertises the address of its own Service. The cluster IP outlives the pod, so a DNS cache cannot delay the
# node's return. These Services, and the -join list below, allow three to five nodes.
apiVersion: v1
kind: Service
metadata: {name: quorlite-0}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: quorlite-0}
  ports: [{name: http, port: 4001}, {name: raft, port: 4002}]
---
apiVersion: v1
kind: Service
metadata: {name: quorlite-1}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: quorlite-1}
  ports: [{name: http, port: 4001}, {name: raft, port: 4002}]
---
apiVersion: v1
kind: Service
metadata: {name: quorlite-2}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: quorlite-2}
  ports: [{name: http, port: 4001}, {name: raft, port: 4002}]
---
apiVersion: v1
kind: Service
metadata: {name: quorlite-3}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: quorlite-3}
  ports: [{name: http, port: 4001}, {name: raft, port: 4002}]
---
apiVersion: v1
kind: Service
metadata: {name: quorlite-4}
spec:
  publishNotReadyAddresses: true
  selector: {statefulset.kubernetes.io/pod-name: quorlite-4}
  ports: [{name: http, port: 4001}, {name: raft, port: 4002}]
---
# Must equal the StatefulSet's replicas. The number is not part of the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata: {name: quorlite}
data: {voters: "3"}
---
# Allow only Quorlite pods to reach the Raft port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: quorlite}
spec:
  podSelector:
    matchLabels: {app: quorlite}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: http}]
    - ports: [{port: raft}]
      from:
        - podSelector:
            matchLabels: {app: quorlite}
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
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quorlite}
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: quorlite}
      affinity:
        # The scheduler applies no spread constraint to hosts without a zone label, so also prefer separate hosts here.
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app: quorlite}
      containers:
        - name: quorlited
          image: quorlite:0.4.0
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 250m, memory: 512Mi}
          args:
            - "-join=quorlite-0.$(DOMAIN):4002,quorlite-1.$(DOMAIN):4002,quorlite-2.$(DOMAIN):4002,\
              quorlite-3.$(DOMAIN):4002,quorlite-4.$(DOMAIN):4002"
            - -bootstrap-expect=$(VOTERS)
            # Keep serving until Kubernetes has removed the pod from the service's endpoints.
            - -stop-delay=5s
          env:
            # Nodes retry DNS lookups until their peers appear, so no startup delay is needed.
            - {name: START_DELAY, value: "0"}
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: DOMAIN, value: "$(POD_NAMESPACE).svc"}
            - {name: HTTP_ADV_ADDR, value: "$(POD_NAME).$(DOMAIN):4001"}
            - {name: RAFT_ADV_ADDR, value: "$(POD_NAME).$(DOMAIN):4002"}
            - {name: VOTERS, valueFrom: {configMapKeyRef: {name: quorlite, key: voters}}}
          ports:
            - {name: http, containerPort: 4001}
            - {name: raft, containerPort: 4002}
          # A new or restarted node receives no traffic until it has the data.
          readinessProbe:
            httpGet: {path: "/readyz?synced_once", port: http}
            periodSeconds: 1
            timeoutSeconds: 2
          # Liveness must not depend on a leader or on the users file, because all pods would restart together.
          livenessProbe:
            httpGet: {path: /health, port: http}
            initialDelaySeconds: 30
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /rqlite/file}
            # For SQLite's temporary files.
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
