# Enables most features together. Tested by tests/deployment/test_manifests.py and tests/deployment/test_kubernetes.py.
replicaCount: 3
readReplicaCount: 1
users:
  - {username: ada, password: s3cret, perms: [all]}
tls:
  http: {secretName: web}
  node: {secretName: nodes, verifyServerName: cluster}
backup: {type: file, interval: 1s, sub: {dir: /rqlite/file/backups, name: main.sqlite.gz}}
restore: {type: s3, continue_on_failure: true, timeout: 1s,
          sub: {bucket: none, path: none, endpoint: "http://127.0.0.1:1", force_path_style: true, region: null, access_key_id: $KEY, secret_access_key: $KEY}}
env:
  - {name: KEY, value: none}
foreignKeys: true
extraArgs: ["-slow-query-threshold=100ms"]
serviceAccount: {annotations: {example.com/role: backups}}
commonLabels: {team: storage}
podLabels: {tier: database}
extraVolumes: [{name: scratch, emptyDir: {}}]
extraVolumeMounts: [{name: scratch, mountPath: /scratch}]
ingress:
  enabled: true
  className: nginx
  hosts: [{host: db.example.com}]
  tls: [{secretName: public, hosts: [db.example.com]}]
podMonitor: {enabled: true, labels: {release: prometheus}}
prometheusRule: {enabled: true}
