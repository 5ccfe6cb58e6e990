apiVersion: v2
name: quorlite
description: A distributed SQL database that replicates SQLite with Raft and serves an HTTP API
type: application
version: 0.4.0
# The default image tag.
appVersion: 0.4.0
keywords: [database, sql, sqlite, raft, rqlite]
kubeVersion: ">=1.25.0-0"
