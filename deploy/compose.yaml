# A single node.
#
#   docker compose -f deploy/compose.yaml up --detach
#   curl -sS --retry 20 --retry-all-errors --fail localhost:4001/readyz
#
# The database is stored in the `data` volume. `docker compose down` keeps the volume, and `down --volumes` deletes it.

# The project's name is part of the volume's name, so the node would start empty if it changed.
name: quorlite

services:
  quorlite:
    image: quorlite:0.3.0
    # If the image is missing, build it instead of searching Docker Hub for that name.
    pull_policy: never
    build: {context: .., dockerfile: deploy/image/Dockerfile}
    # The node's ID and addresses are derived from the hostname, so it must not change.
    hostname: quorlite
    ports: ["127.0.0.1:4001:4001"]
    volumes: ["data:/rqlite/file"]
    restart: unless-stopped
    stop_grace_period: 30s
volumes:
  data:
