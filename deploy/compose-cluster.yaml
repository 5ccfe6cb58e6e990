# A three-node cluster, which tolerates the failure of any one node.
#
#   docker compose -f deploy/compose-cluster.yaml up --detach
#   curl -sS --retry 20 --retry-all-errors --fail localhost:4001/readyz
#   curl 'localhost:4001/nodes?pretty&ver=2'
#
# On a single host, this protects only against a node crash. To survive a host failure, run each node on its own host.

# The project's name is part of the volumes' names, so the nodes would start empty if it changed.
name: quorlite-cluster

x-node: &node
  image: quorlite:0.4.0
  # If the image is missing, n1 builds it instead of searching Docker Hub for that name.
  pull_policy: never
  command: ["-bootstrap-expect=3", "-join=n1:4002,n2:4002,n3:4002"]
  # Enforce foreign keys. This affects only a new cluster.
  environment: {ENABLE_FK: "true"}
  restart: unless-stopped
  stop_grace_period: 30s

services:
  n1:
    <<: *node
    build: {context: .., dockerfile: deploy/image/Dockerfile}
    hostname: n1
    ports: ["127.0.0.1:4001:4001"]
    volumes: ["n1:/rqlite/file"]
  n2:
    <<: *node
    hostname: n2
    ports: ["127.0.0.1:4011:4001"]
    volumes: ["n2:/rqlite/file"]
  n3:
    <<: *node
    hostname: n3
    ports: ["127.0.0.1:4021:4001"]
    volumes: ["n3:/rqlite/file"]
volumes:
  n1:
  n2:
  n3:
