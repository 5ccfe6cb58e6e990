# A single-node cluster.
replicaCount: 1
networkPolicy: false
