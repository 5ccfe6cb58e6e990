# A single node.
#
#   docker compose -f deploy/compose.yaml up --detach
#   curl -sS --retry 20 --retry-all-errors --fail localhost:4001/readyz
#
# The database is stored in the `data` volume, and 7 days of backups and log archive in the `backups` volume.
# `docker compose down` keeps both volumes. `down --volumes` deletes the database and the backups too. The backups do
# not survive the loss of this machine, unless you change their location in config/backup.json.

# The project's name is part of the volumes' names, so the node would start empty if it changed.
name: quorlite

services:
  quorlite:
    image: quorlite:0.4.0
    # If the image is missing, build it instead of searching Docker Hub for that name.
    pull_policy: never
    build: {context: .., dockerfile: deploy/image/Dockerfile}
    # The node's ID and addresses are derived from the hostname, so it must not change.
    hostname: quorlite
    ports: ["127.0.0.1:4001:4001"]
    command: ["-auto-backup=/config/backup.json"]
    # Enforce foreign keys. This affects only a new cluster.
    environment: {ENABLE_FK: "true"}
    # The option `z` makes the directory readable on hosts with SELinux.
    volumes: ["data:/rqlite/file", "backups:/backups", "./config:/config:ro,z"]
    restart: unless-stopped
    stop_grace_period: 30s
volumes:
  data:
  backups:
