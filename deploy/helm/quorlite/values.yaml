# Number of voters: 1, 3 or 5. You can scale up at any time. Before you scale down, see docs/operations/kubernetes.md.
replicaCount: 3
# Number of read replicas. A read replica stores the whole database and serves reads at levels none and auto, but does not vote.
readReplicaCount: 0

image:
  repository: quorlite
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The persistent volume of each node.
storage:
  size: 10Gi
  # If empty, the default storage class is used.
  className: ""

# Users and permissions, in the format of the -auth file (docs/operations/access-control.md).
# If empty, authentication is disabled.
#   - {username: ada, password: s3cret, perms: [all]}
users: []
# The password that nodes use to join the cluster when `users` is set. If empty, one is generated on the first install. Set it if
# you render the chart without cluster access (`helm template`, Argo CD), because each render would generate a new password.
nodePassword: ""

# TLS (docs/operations/tls.md). Each secretName refers to a Secret with tls.crt and tls.key, e.g. from cert-manager.
tls:
  http:
    secretName: ""
  # TLS between nodes. The Secret must also contain ca.crt. All nodes must use the same setting, so delete all pods at the same
  # time when you enable or disable it.
  node:
    secretName: ""
    # Require client certificates from other nodes (mutual TLS).
    verifyClient: true
    # The server name in the certificate that all nodes share. If empty, the certificate must include each node's address.
    verifyServerName: ""

# Automatic backups, in the format of the -auto-backup file (docs/operations/backup-and-restore.md).
# Reference credentials as environment variables ("$KEY"), and provide them with `envFrom`.
#   {type: s3, interval: 10m, sub: {bucket: nightly, path: db/main.sqlite.gz, region: eu-north-1,
#    access_key_id: $KEY, secret_access_key: $SECRET}}
backup: {}
# Initial data for a new cluster, in the format of the -auto-restore file. You can leave it set: nodes that have data ignore it.
restore: {}

# Enforce foreign keys. Applies only when the cluster is created. To change it later: quorlite settings set foreign_keys=on
foreignKeys: false
# Additional quorlited flags, e.g. ["-slow-query-threshold=100ms"].
extraArgs: []
env: []
envFrom: []

# The service for clients. Read replicas get a separate service, NAME-replica.
service:
  type: ClusterIP
  port: 4001
  annotations: {}
# Allow only Quorlite pods to reach the Raft port. Requires a network plugin that enforces network policies.
networkPolicy: true

resources: {}
podAnnotations: {}
nodeSelector: {}
tolerations: []
affinity: {}
