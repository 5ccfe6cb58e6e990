# Nodes that vote: 1, 3 or 5. More may be added later; before you take some away, see docs/operations/kubernetes.md.
replicaCount: 3
# Read replicas: each holds the whole database, answers reads of level none and auto, and does not vote.
readReplicaCount: 0

image:
  repository: quorlite
  # The chart's version of Quorlite, unless another is named.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Each node's volume.
storage:
  size: 10Gi
  # Empty: the cluster's default.
  className: ""

# Who may do what, as in the file of -auth (docs/operations/access-control.md). Empty: everybody may do everything.
#   - {username: ada, password: s3cret, perms: [all]}
users: []
# The password with which nodes join, once there are users. Empty: one is made up at the first installation. Give one if
# your tool renders the chart without asking Kubernetes (`helm template`, Argo CD), since it would make up another each time.
nodePassword: ""

# Encryption (docs/operations/tls.md). Each names a Secret with tls.crt and tls.key, as cert-manager makes them.
tls:
  http:
    secretName: ""
  # Between nodes; the Secret also holds ca.crt. All nodes use it or none: to change that, delete the pods all at once.
  node:
    secretName: ""
    # Nodes that connect must have a certificate too.
    verifyClient: true
    # The name in the certificate that all nodes share. Empty: the address of each node must be in it.
    verifyServerName: ""

# Automatic backups, as in the file of -auto-backup (docs/operations/backup-and-restore.md). Take keys from the environment: "$KEY", and `envFrom`.
#   {type: s3, interval: 10m, sub: {bucket: nightly, path: db/main.sqlite.gz, region: eu-north-1,
#    access_key_id: $KEY, secret_access_key: $SECRET}}
backup: {}
# What a new cluster begins with, as in the file of -auto-restore. It may stay: nodes that have data ignore it.
restore: {}

# Enforce foreign keys. Counts when the cluster is formed; later: quorlite settings set foreign_keys=on
foreignKeys: false
# Further flags of quorlited, such as ["-slow-query-threshold=100ms"].
extraArgs: []
env: []
envFrom: []

# For clients. The read replicas have a service of their own, NAME-replica.
service:
  type: ClusterIP
  port: 4001
  annotations: {}
# Lets nobody but the nodes themselves reach the port between nodes, where the network plugin enforces it.
networkPolicy: true

resources: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
