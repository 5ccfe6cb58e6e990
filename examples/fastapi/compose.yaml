# The application with a three-node cluster. Build the image quorlite:0.4.0 first; see README.md.
x-node: &node
  image: quorlite:0.4.0
  command: ["-bootstrap-expect=3", "-join=n1:4002,n2:4002,n3:4002"]
  restart: unless-stopped
  stop_grace_period: 30s

services:
  app:
    build:
      context: ../..
      dockerfile: examples/fastapi/Dockerfile
    environment:
      DATABASE_URL: quorlite://n1:4001?host=n2:4001&host=n3:4001
    ports: ["127.0.0.1:8000:8000"]
    restart: unless-stopped
    depends_on:
      n1: {condition: service_healthy}
      n2: {condition: service_healthy}
      n3: {condition: service_healthy}
  n1:
    <<: *node
    hostname: n1
    volumes: ["n1:/rqlite/file"]
  n2:
    <<: *node
    hostname: n2
    volumes: ["n2:/rqlite/file"]
  n3:
    <<: *node
    hostname: n3
    volumes: ["n3:/rqlite/file"]
volumes:
  n1:
  n2:
  n3:
