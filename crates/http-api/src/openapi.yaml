openapi: 3.0.3
info:
  title: Quorlite
  version: "0.4.0"
  description: SQLite replicated with Raft. The API is compatible with rqlite v10.11; see docs/reference/http-api.md for details. Cross-origin browser requests return 403 unless the origin is allowed.
  license:
    name: MIT OR Apache-2.0
security:
  - {}
  - basic: []
tags:
  - name: data
  - name: backup
  - name: cluster
  - name: diagnostics
  - name: libsql
    description: The libSQL (Hrana) protocol. See docs/connecting/connection-strings.md.
paths:
  /db/execute:
    post:
      tags: [data]
      summary: Execute write statements
      operationId: execute
      parameters:
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/transaction"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/sqlite_code"
        - $ref: "#/components/parameters/errors"
        - $ref: "#/components/parameters/raft_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
        - $ref: "#/components/parameters/atomic"
        - $ref: "#/components/parameters/dry_run"
        - $ref: "#/components/parameters/queue"
        - $ref: "#/components/parameters/wait"
        - $ref: "#/components/parameters/noleader"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
        - $ref: "#/components/parameters/attempt"
        - $ref: "#/components/parameters/attempt_number"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses:
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "408": { $ref: "#/components/responses/Text" }
        "412": { $ref: "#/components/responses/StaleKeySince" }
        "413": { $ref: "#/components/responses/Text" }
        "422": { $ref: "#/components/responses/Results" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/OutcomeUnknown" }
        "507": { $ref: "#/components/responses/NoSpace" }
  /db/query:
    get:
      tags: [data]
      summary: Run a read-only query
      operationId: queryText
      parameters:
        - name: q
          in: query
          description: The SQL query.
          schema: { type: string, minLength: 1 }
          example: SELECT 1
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/sqlite_code"
        - $ref: "#/components/parameters/errors"
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/skip_statistics"
        - $ref: "#/components/parameters/visible_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
      responses: &read
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "413": { $ref: "#/components/responses/Text" }
        "414": { description: The request line exceeds 64 KiB. }
        "431": { description: The request headers exceed 1 MiB. }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [data]
      summary: Run read-only queries
      operationId: query
      parameters:
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/linearizable_timeout"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/transaction"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/sqlite_code"
        - $ref: "#/components/parameters/errors"
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/skip_statistics"
        - $ref: "#/components/parameters/visible_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses: *read
  /db/transaction:
    post:
      tags: [data]
      summary: Begin a transaction that spans several requests
      operationId: begin
      parameters:
        - $ref: "#/components/parameters/libsql_level"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                mode: { type: string, enum: [deferred, write, concurrent, read] }
                foreign_keys: { type: boolean, nullable: true, description: Whether to enforce foreign keys. Defaults to the cluster setting. }
      responses:
        "200":
          description: The token to send in the X-Quorlite-Transaction header, or an error.
          content:
            application/json:
              schema: { type: object, properties: { transaction: { type: string }, error: { type: string }, code: { $ref: "#/components/schemas/ErrorCode" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "507": { $ref: "#/components/responses/NoSpace" }
  /db/transaction/commit:
    post:
      tags: [data]
      summary: Commit a transaction (safe to retry on any node)
      operationId: commit
      parameters: [{ $ref: "#/components/parameters/transaction_token" }, { $ref: "#/components/parameters/sqlite_code" }]
      responses:
        "200":
          description: The log index of the commit, or an error.
          content:
            application/json:
              schema: { type: object, properties: { raft_index: { type: integer }, error: { type: string }, code: { $ref: "#/components/schemas/ErrorCode" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "507": { $ref: "#/components/responses/NoSpace" }
  /db/transaction/rollback:
    post:
      tags: [data]
      summary: Roll back a transaction
      operationId: rollback
      parameters: [{ $ref: "#/components/parameters/transaction_token" }]
      responses:
        "200": { description: The transaction was rolled back., content: { application/json: { schema: { type: object } } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/changes:
    get:
      tags: [data]
      summary: Stream row changes
      operationId: changes
      parameters:
        - name: from
          in: query
          description: Start after this event ID or log index. By default, the stream starts at the current position.
          schema: { type: string, pattern: "^([0-9a-f]+-){0,2}[0-9]+$" }
        - &ticket
          name: ticket
          in: query
          description: A ticket from /db/ticket, instead of the Authorization header.
          schema: { type: string }
        - name: tables
          in: query
          description: A comma-separated list of tables to include.
          schema: { type: string }
        - name: values
          in: query
          description: Set to false to omit column values.
          schema: { type: boolean }
        - name: exact
          in: query
          description: Send unambiguous values, a reset instead of each schema change of a table, and a heartbeat after the backlog.
          schema: { type: boolean }
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_values"
        - name: Last-Event-ID
          in: header
          description: Equivalent to `from`. Browsers send this header when they reconnect.
          schema: { type: string, pattern: "^([0-9a-f]+-){0,2}[0-9]+$" }
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/timeout"
      responses: &stream
        "200":
          description: >-
            A stream of messages that continues until the node stops or cannot keep it current. See
            docs/guides/change-data-capture.md for the format.
            If the stream cannot be opened, e.g. because the query is invalid, a JSON object with an `error` field.
          content:
            application/json: { schema: { $ref: "#/components/schemas/Results" } }
            application/jsonl: { schema: { type: string } }
            text/event-stream: { schema: { type: string } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/subscribe:
    get:
      tags: [data]
      summary: Subscribe to the result of a query
      operationId: subscribeText
      parameters:
        - *ticket
        - name: q
          in: query
          description: The SQL query.
          schema: { type: string, minLength: 1 }
          example: SELECT 1
        - name: key
          in: query
          description: A comma-separated list of columns that identify a row.
          schema: { type: string }
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/timeout"
      responses: *stream
    post:
      tags: [data]
      summary: Subscribe to the result of a parameterized query
      operationId: subscribe
      parameters:
        - name: key
          in: query
          description: A comma-separated list of columns that identify a row.
          schema: { type: string }
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/timeout"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses: *stream
  /db/watch:
    post:
      tags: [data]
      summary: Receive each whole result of a query, for the drivers' watch()
      description: See "Live queries" in docs/internals/retries.md.
      operationId: watch
      parameters:
        - name: after
          in: query
          description: The cluster ID and the index of the previous result. A node that is behind it responds with 503.
          schema: { type: string, pattern: "^([0-9a-f]+-){0,2}[0-9]+$" }
        - $ref: "#/components/parameters/libsql_level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json: { schema: { type: object }, example: { stmt: { sql: SELECT 1 } } }
      responses: *stream
  /db/ticket:
    post:
      tags: [data]
      summary: Get a ticket for one live query or change feed
      description: Requires either `q` or `tables`. Unknown parameters are errors.
      operationId: ticket
      parameters:
        - name: q
          in: query
          description: The live query for which the ticket is valid. Without this parameter, the ticket is for /db/changes.
          schema: { type: string, minLength: 1 }
        - name: tables
          in: query
          description: The value of `tables` with which the ticket is valid for /db/changes.
          schema: { type: string, minLength: 1 }
        - name: values
          in: query
          description: The value of `values` with which the ticket is valid for /db/changes.
          schema: { type: boolean }
        - name: ttl
          in: query
          description: The ticket's lifetime, between 1s and 24h.
          schema: { type: string, default: 15m }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The ticket and its lifetime in seconds.
          content:
            application/json:
              schema:
                type: object
                required: [ticket, expires_in]
                properties: { ticket: { type: string }, expires_in: { type: integer } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/request:
    post:
      tags: [data]
      summary: Execute reads and writes in one request
      operationId: request
      parameters:
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/transaction"
        - $ref: "#/components/parameters/atomic"
        - $ref: "#/components/parameters/dry_run"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/stored_values"
        - $ref: "#/components/parameters/lossy_text"
        - $ref: "#/components/parameters/sqlite_code"
        - $ref: "#/components/parameters/errors"
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/skip_statistics"
        - $ref: "#/components/parameters/raft_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
        - $ref: "#/components/parameters/attempt"
        - $ref: "#/components/parameters/attempt_number"
      requestBody: { $ref: "#/components/requestBodies/StatementsJson" }
      responses:
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "412": { $ref: "#/components/responses/StaleKeySince" }
        "413": { $ref: "#/components/responses/Text" }
        "422": { $ref: "#/components/responses/Results" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/OutcomeUnknown" }
        "507": { $ref: "#/components/responses/NoSpace" }
  /db/sql:
    get:
      tags: [diagnostics]
      summary: Check the syntax of a SQL string
      operationId: analyzeText
      parameters:
        - name: q
          in: query
          schema: { type: string, minLength: 1 }
          example: SELECT 1
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
      responses: &analyzed
        "200":
          description: Each SQL string, with its syntax error if it has one.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Analyzed" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "414": { description: The request line exceeds 64 KiB. }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [diagnostics]
      summary: Check the syntax of several SQL strings
      operationId: analyze
      parameters:
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
      requestBody: { $ref: "#/components/requestBodies/StatementsJson" }
      responses: *analyzed
  /db/backup:
    get:
      tags: [backup]
      summary: Download a backup
      operationId: backup
      parameters:
        - name: fmt
          in: query
          schema: { type: string, enum: [binary, sql, delete] }
        - name: vacuum
          in: query
          allowEmptyValue: true
          schema: { type: boolean }
        - name: compress
          in: query
          allowEmptyValue: true
          schema: { type: boolean }
        - name: tables
          in: query
          description: With fmt=sql, a comma-separated list of tables to dump with their indexes and triggers.
          schema: { type: string }
        - name: at
          in: query
          description: Return the database as of this time or log index. Requires automatic backups.
          schema: { type: string }
        - $ref: "#/components/parameters/restore_history"
        - $ref: "#/components/parameters/restore_force"
        - $ref: "#/components/parameters/noleader"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: The backup.
          content:
            application/octet-stream: { schema: { type: string, format: binary } }
            application/sql: { schema: { type: string } }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/backups:
    get:
      tags: [backup]
      summary: List the histories and backups that can be restored
      operationId: listBackups
      parameters:
        - { name: verbose, in: query, allowEmptyValue: true, description: "Add IDs, log indexes and file names to `summary`.", schema: { type: boolean } }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The content of the backup location.
          content:
            application/json:
              schema:
                type: object
                required: [destination, histories, backups, default, no_default_reason, summary]
                properties:
                  destination: { type: string }
                  histories:
                    type: array
                    items:
                      type: object
                      required: [id, state, is_own, is_foreign, cluster_id, parent, bytes, ranges, gaps]
                      properties:
                        id: { type: string }
                        state: { type: string, enum: [head, retired] }
                        is_own: { type: boolean, description: This is the history of the node's database. }
                        is_foreign: { type: boolean, description: "The history consists of files without a manifest, such as backups of rqlite." }
                        cluster_id: { type: string, nullable: true, description: The cluster that wrote the end of the history. }
                        parent: { type: string, nullable: true, description: The history or cluster from which this history descends. }
                        bytes: { type: integer }
                        last_write: { type: string, format: date-time, nullable: true }
                        ranges:
                          type: array
                          description: The states that can be restored. An index has the form `INDEX` or `CLUSTER:INDEX`.
                          items:
                            type: object
                            required: [first, last, from, until]
                            properties:
                              first: { type: string }
                              last: { type: string }
                              from: { type: string, format: date-time }
                              until: { type: string, format: date-time }
                        gaps:
                          type: array
                          items:
                            type: object
                            required: [first, last, from, until]
                            properties:
                              from: { type: string, format: date-time }
                              until: { type: string, format: date-time }
                              first: { type: string }
                              last: { type: string }
                  backups:
                    type: array
                    description: The backups, oldest first.
                    items:
                      type: object
                      required: [name, label, history, time, index, bytes, kind, is_suspect, is_missing]
                      properties:
                        name: { type: string }
                        label: { type: string, description: "The time with as few digits as are unique, or else the name. It selects the backup like `name`." }
                        history: { type: string }
                        time: { type: string, format: date-time }
                        index: { type: integer }
                        bytes: { type: integer }
                        kind: { type: string, enum: [scheduled, requested, extra, undo, foreign] }
                        is_suspect: { type: boolean, description: The database was corrupt or had to be repaired later. }
                        is_missing: { type: boolean, description: The backup's file is missing or has the wrong size. }
                  default:
                    type: object
                    nullable: true
                    description: The preview of a restore without parameters on an empty cluster.
                    required: &restore_plan_required [history, is_own, at, backup, replays_log, description]
                    properties: &restore_plan_properties
                      history: { type: string }
                      is_own: { type: boolean }
                      at: { type: string, description: The target as an absolute time or as `CLUSTER:INDEX`. }
                      backup: { type: string, description: The backup from which the restore starts. }
                      replays_log: { type: boolean }
                      description: { type: string }
                  no_default_reason: { type: string, nullable: true, description: Why a restore without parameters would be refused. }
                  summary: { type: array, items: { type: string }, description: The listing as lines of text. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [backup]
      summary: Take an automatic backup now
      operationId: takeBackup
      parameters:
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the `index` of the backup, which is null if the database has never been written to.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/backups/verify:
    post:
      tags: [backup]
      summary: Restore a backup and the log archive in a temporary directory, and check the result
      operationId: verifyBackup
      parameters:
        - $ref: "#/components/parameters/backup_name"
        - $ref: "#/components/parameters/restore_history"
      responses:
        "200":
          description: >-
            The result has `is_valid`, the `problem` of a failed drill, the `history`, the `backup`, the `restore_point`,
            the number of `matched_hashes`, and the duration in `seconds`. See docs/operations/backup-and-restore.md.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/backups/retire:
    post:
      tags: [backup]
      summary: Retire a history, so that a restore no longer has to choose between it and another
      operationId: retireHistory
      parameters:
        - { name: history, in: query, required: true, description: The ID of the history., schema: { type: string } }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The history is retired.
          content:
            application/json:
              schema: { type: object, required: [history], properties: { history: { type: string } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/restore/backup:
    get:
      tags: [backup]
      summary: Preview the restore of the database
      operationId: previewRestore
      parameters:
        - $ref: "#/components/parameters/backup_name"
        - $ref: "#/components/parameters/restore_optional_at"
        - $ref: "#/components/parameters/restore_history"
        - $ref: "#/components/parameters/restore_force"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: What the restore would do. A refusal has status 400.
          content:
            application/json:
              schema:
                type: object
                required: *restore_plan_required
                properties: *restore_plan_properties
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [backup]
      summary: Replace the database with a backup, or with its state at a point in time
      description: A cluster that has stored a history needs `name`, `at`, or the ID of another `history`.
      operationId: restoreBackup
      parameters:
        - $ref: "#/components/parameters/backup_name"
        - $ref: "#/components/parameters/restore_optional_at"
        - $ref: "#/components/parameters/restore_history"
        - $ref: "#/components/parameters/restore_force"
        - name: expect
          in: query
          description: The `at` of a preview. The restore fails if it would now choose another state.
          schema: { type: string }
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the `history`, the `restore_point`, the `backup`, the `index` of the restore, the name of the
            `undo_backup` of the replaced database, and `warnings`.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/restore/tables:
    get:
      tags: [backup]
      summary: Preview the restore of tables to a point in time
      operationId: previewTableRestore
      parameters:
        - $ref: "#/components/parameters/restore_tables"
        - $ref: "#/components/parameters/restore_suffix"
        - $ref: "#/components/parameters/restore_except"
        - $ref: "#/components/parameters/restore_at"
        - $ref: "#/components/parameters/restore_history"
        - $ref: "#/components/parameters/restore_force"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the `restore_point`, the changes to the `tables`, the `foreign_key_violations` that would
            remain, the `child_tables` that may need a restore too, `warnings` about statements that no longer compile,
            missing parent keys and outdated tables, and `notes` about audit logs. See docs/operations/backup-and-restore.md.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [backup]
      summary: Atomically restore tables to a point in time, without cascades or triggers
      operationId: restoreTables
      parameters:
        - $ref: "#/components/parameters/restore_tables"
        - $ref: "#/components/parameters/restore_suffix"
        - $ref: "#/components/parameters/restore_except"
        - $ref: "#/components/parameters/restore_at"
        - $ref: "#/components/parameters/restore_history"
        - $ref: "#/components/parameters/restore_force"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the same fields as the preview, and the `index` of the restore. Like an undo, it can run while
            writes are paused.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/undo:
    get:
      tags: [backup]
      summary: Preview the undo of selected writes
      operationId: previewUndo
      parameters:
        - $ref: "#/components/parameters/undo_entry"
        - $ref: "#/components/parameters/undo_new_ids"
        - $ref: "#/components/parameters/undo_skip_conflicts"
        - $ref: "#/components/parameters/undo_except"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the `entries` with their `time`, `user`, `sql` and row counts, the changes to the `tables` with
            three `samples` each, the `conflicts`, `warnings` and `notes`.
            If conflicts prevent the undo, `required_flag` names the option of `quorlite undo` that helps.
            If later DELETE or UPDATE statements matched no rows in those tables, `unmatched_statements` lists them, and
            the undo requires `confirm`.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [backup]
      summary: Atomically undo selected writes, and keep all other writes
      operationId: undoEntry
      parameters:
        - $ref: "#/components/parameters/undo_entry"
        - $ref: "#/components/parameters/undo_new_ids"
        - $ref: "#/components/parameters/undo_skip_conflicts"
        - $ref: "#/components/parameters/undo_except"
        - { name: confirm, in: query, allowEmptyValue: true, description: "Continue although the preview lists `unmatched_statements`.", schema: { type: string } }
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: >-
            The result has the same fields as the preview, and the `index` of the undo. Earlier lines can have a `detail`
            with a `skipped` row, the preliminary result once the undo is `applied`, a `new_id`, or a `raced` row that
            conflicts with a write that arrived after planning. A `skipped` row after `applied` was edited after planning, and
            supersedes any earlier line for that row. The `samples` are empty. While writes are paused, all voters must be
            up to date and run the same SQLite, and a warning reports if the pause must be repeated.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/archive:
    get:
      tags: [backup]
      summary: List writes in the log archive
      operationId: archive
      parameters:
        - name: since
          in: query
          description: The start time. Defaults to one hour before the last entry.
          schema: { type: string }
        - name: at
          in: query
          description: The end time or log index.
          schema: { type: string }
        - name: contains
          in: query
          description: List only statements that contain this string, ignoring case, identifier quotes, schema names and spacing.
          schema: { type: string }
        - $ref: "#/components/parameters/restore_history"
        - name: progress
          in: query
          allowEmptyValue: true
          description: Report the progress as JSON lines, followed by the result. The timeout then does not apply.
          schema: { type: string }
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The 500 most recent matching entries, oldest first.
          content:
            application/x-ndjson:
              schema: { $ref: "#/components/schemas/TaskLines" }
            application/json:
              schema:
                type: object
                required: [entries, has_more, gaps]
                properties:
                  has_more: { type: boolean }
                  gaps:
                    type: array
                    description: The parts of the requested range that could not be searched.
                    items:
                      type: object
                      required: [kind, first_index, last_index, message]
                      properties:
                        kind: { type: string, enum: [before_archive, missing, not_archived_yet, sql_dump] }
                        first_index: { type: integer }
                        last_index: { type: integer }
                        message: { type: string }
                  entries:
                    type: array
                    items:
                      type: object
                      required: [index, position, time, user, text, has_error]
                      properties:
                        index: { type: integer }
                        position: { type: string, description: "The index in the form that selects the entry, `INDEX` or `CLUSTER:INDEX`." }
                        time: { type: string, format: date-time }
                        user: { type: string, nullable: true, description: "The first 64 bytes of the username, or null for an anonymous client." }
                        text: { type: string }
                        has_error: { type: boolean, description: The write or one of its statements returned an error. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/Text" }
  /db/load:
    post:
      tags: [backup]
      summary: Replace the database with a SQLite file, or execute a SQL dump
      description: >-
        A file is checked for corruption, including its indexes, without blocking writes. The leader reports the check as
        `store.load_check` in `/status`.
      operationId: load
      parameters:
        - $ref: "#/components/parameters/sqlite_code"
        - $ref: "#/components/parameters/errors"
        - $ref: "#/components/parameters/db_timeout"
      requestBody:
        required: true
        content:
          application/octet-stream: { schema: { type: string, format: binary } }
          text/plain: { schema: { type: string } }
      responses:
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "507": { $ref: "#/components/responses/NoSpace" }
  /boot:
    post:
      tags: [backup]
      summary: Import a SQLite file into a single-node cluster, bypassing the Raft log
      operationId: boot
      requestBody:
        required: true
        content:
          application/octet-stream: { schema: { type: string, format: binary } }
      responses:
        "200": { description: The database was replaced. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
        "507": { $ref: "#/components/responses/Text" }
  /snapshot:
    post:
      tags: [cluster]
      summary: Make all applied entries durable and compact the Raft log
      operationId: snapshot
      parameters:
        - $ref: "#/components/parameters/addressed_node"
        - name: trailing_logs
          in: query
          schema: { type: integer, format: int64 }
      responses:
        "200": { description: The snapshot was taken. }
        "204": { description: Nothing has changed since the last snapshot. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
  /reap:
    post:
      tags: [cluster]
      summary: Do nothing (for rqlite compatibility; Quorlite has no snapshot files to remove)
      operationId: reap
      responses:
        "200":
          description: Counters of removed files, which are always 0.
          content:
            application/json:
              schema: { type: object, additionalProperties: { type: integer } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
  /remove:
    delete:
      tags: [cluster]
      summary: Remove a node from the cluster
      description: >-
        A voter is removed only while another node is the leader and has applied all writes, even with `force`, because
        the voter may have the only copy of a result. The leader first transfers leadership to a voter that is up to date.
        Its removal is rejected if the other voters cannot keep up with the writes.
      operationId: remove
      parameters:
        - name: force
          in: query
          description: Remove the node even if the remaining reachable voters would not form a quorum.
          schema: { type: boolean }
      requestBody: { $ref: "#/components/requestBodies/Member" }
      responses:
        "200": { description: The node is not a member of the cluster anymore. }
        "400": { description: The request body is invalid. }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/MembershipError" }
        "503": { $ref: "#/components/responses/MembershipError" }
  /promote:
    post:
      tags: [cluster]
      summary: Make a read replica a voter
      description: >-
        Waits until the replica has caught up. Fails if it is unreachable, or if it would stop the backups or the webhook
        as the leader.
      operationId: promote
      requestBody: { $ref: "#/components/requestBodies/Member" }
      responses:
        "200": { description: The node has that role. }
        "400": { description: The request body is invalid. }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "404": { $ref: "#/components/responses/MembershipError" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/MembershipError" }
        "503": { $ref: "#/components/responses/MembershipError" }
  /demote:
    post:
      tags: [cluster]
      summary: Make a voter a read replica
      description: >-
        Has the same checks as the removal of a voter. A leader first transfers leadership.
      operationId: demote
      requestBody: { $ref: "#/components/requestBodies/Member" }
      responses:
        "200": { description: The node has that role. }
        "400": { description: The request body is invalid. }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "404": { $ref: "#/components/responses/MembershipError" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/MembershipError" }
        "503": { $ref: "#/components/responses/MembershipError" }
  /leader:
    get:
      tags: [cluster]
      summary: Show the leader
      operationId: leader
      responses:
        "200":
          description: The leader.
          content:
            application/json: { schema: { $ref: "#/components/schemas/Node" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/MembershipError" }
    post:
      tags: [cluster]
      summary: Transfer leadership to another voter
      operationId: stepDown
      parameters:
        - $ref: "#/components/parameters/wait"
      requestBody:
        content:
          application/json:
            schema:
              type: object
              nullable: true
              properties: { id: { type: string } }
      responses:
        "200": { description: "The transfer has started or, with `wait`, completed." }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "404": { $ref: "#/components/responses/MembershipError" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/MembershipError" }
        "503": { $ref: "#/components/responses/MembershipError" }
  /nodes:
    get:
      tags: [cluster]
      summary: List the nodes and check whether each is reachable
      operationId: nodes
      parameters:
        - name: nonvoters
          in: query
          allowEmptyValue: true
          schema: { type: boolean }
        - name: ver
          in: query
          schema: { type: string, enum: ["2"] }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: An object keyed by node ID, or a list of nodes with ver=2.
          content:
            application/json: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /readyz:
    get:
      tags: [diagnostics]
      summary: Check whether the node is ready
      operationId: readyz
      parameters:
        - $ref: "#/components/parameters/noleader"
        - name: synced_once
          in: query
          description: Fail until the `sync` check has passed once since the process started.
          allowEmptyValue: true
          schema: { type: boolean }
        - name: sync
          in: query
          description: Wait until the node has applied everything that was committed before the request.
          allowEmptyValue: true
          schema: { type: boolean }
      responses:
        "200": { $ref: "#/components/responses/Text" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /status:
    get:
      tags: [diagnostics]
      summary: Show detailed node status
      operationId: status
      parameters:
        - name: key
          in: query
          description: A dotted path, such as store.leader, that selects part of the status.
          schema: { type: string }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The full status, or the part selected by `key`.
          content:
            application/json: { schema: {} }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /debug/vars:
    get:
      tags: [diagnostics]
      summary: Show the current readings
      operationId: vars
      parameters:
        - name: key
          in: query
          schema: { type: string }
      responses:
        "200":
          description: The current readings by group and name.
          content:
            application/json: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /metrics:
    get:
      tags: [diagnostics]
      summary: Export metrics in the Prometheus text format
      operationId: metrics
      responses:
        "200": { $ref: "#/components/responses/Text" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /metrics/samples:
    get:
      tags: [diagnostics]
      summary: Show this node's readings from the last 24 hours
      operationId: metricSamples
      parameters:
        - { name: since, in: query, description: Return only later samples., schema: { type: string, format: date-time } }
        - { name: at, in: query, description: Return only the newest sample that is not later., schema: { type: string, format: date-time } }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: A sample for every 10 seconds of the last 30 minutes, and for every 2 minutes before, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [cdc_enabled, collection_interval, id, start_time, time, values]
                properties:
                  cdc_enabled: { type: boolean }
                  collection_interval: { type: string }
                  id: { type: string }
                  start_time: { type: string, format: date-time, description: When this process started. }
                  time: { type: string, format: date-time }
                  values:
                    type: array
                    items:
                      type: object
                      required: [timestamp, values]
                      properties:
                        timestamp: { type: string, format: date-time }
                        values: { type: object, description: The available readings by group and name. }
                        errors: { type: object, description: By group the reason why its readings are missing. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "404": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /metrics/metadata:
    get:
      tags: [diagnostics]
      summary: Describe the readings
      operationId: metricMetadata
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The `type`, `unit` and `description` of each reading, by group and name.
          content:
            application/json: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /licenses:
    get:
      tags: [diagnostics]
      summary: Show the license terms
      operationId: licenses
      responses:
        "200": { $ref: "#/components/responses/Text" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /openapi.yaml:
    get:
      tags: [diagnostics]
      summary: Download this OpenAPI description
      operationId: openapi
      responses:
        "200":
          description: The OpenAPI description.
          content:
            application/yaml: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /quorlite/hash:
    get:
      tags: [diagnostics]
      summary: Hash the contents of this node's database
      operationId: hash
      responses:
        "200":
          description: The hash and its log index. All nodes have the same hash at the same index.
          content:
            application/json:
              schema:
                type: object
                required: [index, hash]
                properties:
                  index: { type: integer }
                  hash: { type: string, pattern: "^[0-9a-f]{16}$" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
  /quorlite/me:
    get:
      tags: [diagnostics]
      summary: Show the current user and permissions
      operationId: me
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The user's name and permissions.
          content:
            application/json:
              schema:
                type: object
                required: [permissions]
                properties:
                  permissions: { type: array, items: { type: string } }
                  user: { type: string, nullable: true, description: The name of the authenticated user. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /quorlite/queries:
    get:
      tags: [diagnostics]
      summary: List the reads and writes that are running on this node, or on all members
      operationId: queries
      parameters:
        - name: cluster
          in: query
          allowEmptyValue: true
          description: List the queries of all members, with running writes first. Enabled when present.
          schema: { type: boolean }
        - $ref: "#/components/parameters/activity_limit"
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The running reads and the writes that can still be canceled, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [queries]
                properties:
                  queries:
                    type: array
                    items:
                      type: object
                      required: [id, kind, sql, age, client]
                      properties:
                        node: { type: string, description: The member that runs the query. Only with cluster or node. }
                        id: { type: integer }
                        kind: { type: string, enum: [read, write, waiting_write] }
                        sql: { type: string }
                        age: { type: number }
                        client: { type: string, nullable: true }
                  count: { type: integer, description: "The number of queries, including those that are not listed. Only with cluster or node." }
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
    delete:
      tags: [diagnostics]
      summary: Cancel a read or a write
      operationId: endQuery
      parameters:
        - name: id
          in: query
          required: true
          schema: { type: integer, minimum: 1, maximum: 9223372036854775807 }
        - name: node
          in: query
          description: The ID of the member that runs the query. The default is the node that receives the request.
          schema: { type: string }
        - $ref: "#/components/parameters/timeout"
      responses:
        "200": { description: Cancellation was requested. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "404": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/Text" }
  /quorlite/statements:
    get:
      tags: [diagnostics]
      summary: Show the statistics of each normalized statement, summed over all members
      operationId: statements
      parameters:
        - name: sort
          in: query
          description: The field by which the statements are sorted, in descending order.
          schema: { type: string, default: total_time, enum: [total_time, mean_time, max_time, calls, rows, errors, full_scans] }
        - $ref: "#/components/parameters/activity_limit"
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The top statements. Times are in seconds.
          content:
            application/json:
              schema:
                type: object
                required: [statements, count, evictions, nodes]
                properties:
                  statements:
                    type: array
                    items:
                      type: object
                      required: [id, sql, calls, total_time, mean_time, max_time, rows, errors, full_scans, has_plan]
                      properties:
                        id: { type: string, pattern: "^[0-9a-f]{16}$" }
                        sql: { type: string, description: "The statement without comments, and with ? in place of each value." }
                        calls: { type: integer }
                        total_time: { type: number }
                        mean_time: { type: number }
                        max_time: { type: number }
                        max_time_at: { type: string, format: date-time, nullable: true, description: When the slowest execution ended. }
                        rows: { type: integer, description: The number of rows that were returned or changed. }
                        errors: { type: integer }
                        full_scans: { type: integer, description: The number of executions that scanned a table or an index. }
                        has_plan: { type: boolean, description: Whether sql can be passed to EXPLAIN QUERY PLAN. }
                  count: { type: integer, description: The number of statements before limit was applied. }
                  evictions: { type: integer, description: How often a statement was removed to make room for others. }
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
    delete:
      tags: [diagnostics]
      summary: Reset the statement statistics of all members
      operationId: resetStatements
      parameters:
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The statistics were reset on each member that is listed without an error.
          content:
            application/json:
              schema:
                type: object
                required: [nodes]
                properties:
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /quorlite/events:
    get:
      tags: [diagnostics]
      summary: List the recent events of all members
      operationId: events
      parameters:
        - $ref: "#/components/parameters/activity_limit"
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The events, newest first.
          content:
            application/json:
              schema:
                type: object
                required: [events, nodes]
                properties:
                  events:
                    type: array
                    items:
                      type: object
                      required: [time, kind, level, summary, detail, reported_by]
                      properties:
                        time: { type: string, format: date-time }
                        kind: { type: string, description: "One of election, membership, transfer, quarantine, problem, backup, restore and startup. Later releases may add kinds." }
                        level: { type: string, enum: [info, warning] }
                        summary: { type: string }
                        detail: { type: string, description: The reason or further information. May be empty. }
                        reported_by: { type: array, items: { type: string } }
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /quorlite/problems:
    get:
      tags: [diagnostics]
      summary: List the current problems of all members
      operationId: problems
      parameters:
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The problems, the most serious first.
          content:
            application/json:
              schema:
                type: object
                required: [status, problems, nodes]
                properties:
                  status: { type: string, enum: [healthy, warning, critical] }
                  problems:
                    type: array
                    items:
                      type: object
                      required: [name, severity, node, since, summary, description, remedy, reported_by]
                      properties:
                        name: { type: string, description: The kind of problem. Only the names in docs/reference/stability.md are stable. }
                        severity: { type: string, enum: [warning, critical] }
                        node: { type: string, description: The ID of the affected node. }
                        since: { type: string, format: date-time }
                        summary: { type: string }
                        description: { type: string }
                        remedy: { type: string }
                        reported_by: { type: array, items: { type: string } }
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /quorlite/reads:
    get:
      tags: [diagnostics]
      summary: Show the history of the reading store.reads of all members
      operationId: reads
      parameters:
        - $ref: "#/components/parameters/activity_node"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The samples of each member, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [reads, nodes]
                properties:
                  reads:
                    type: object
                    additionalProperties:
                      type: array
                      items:
                        description: The Unix time in milliseconds, and the number of reads since the node started.
                        type: array
                        items: { type: integer }
                  nodes: { $ref: "#/components/schemas/QueriedMembers" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /quorlite/resync:
    post:
      tags: [cluster]
      summary: Replace this node's database with a copy from the leader
      description: >-
        If this node is the leader, it first transfers leadership, and then receives its successor's data. The request is
        rejected unless another node is or becomes the leader, and has applied all writes. A leader also rejects it if the
        other voters cannot keep up with the writes. Even if this node is intact, the backups that it has taken as the
        leader become suspect, so restoring from them needs `force`, and an undo cannot use them.
      operationId: resync
      parameters:
        - $ref: "#/components/parameters/addressed_node"
      responses:
        "200":
          description: The resync has started. The node is quarantined until it completes.
          content:
            application/json:
              schema:
                type: object
                required: [message]
                properties:
                  message: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/settings:
    get:
      tags: [cluster]
      summary: Show the cluster settings
      operationId: settings
      responses:
        "200":
          description: The settings as of the last log entry that this node has applied.
          content:
            application/json:
              schema:
                type: object
                required: [foreign_keys, auto_backups, changes, writes]
                properties:
                  writes: { type: string, enum: ["on", paused] }
                  foreign_keys: { type: boolean }
                  auto_backups: { type: boolean }
                  changes: { type: boolean }
                  changes_tables:
                    type: array
                    items: { type: string }
                    description: The captured tables, unless all or none are. A webhook's filter appears as `/PATTERN/`.
                  time_zone: { type: string, description: The zone of SQL's `localtime` modifier. Absent while a node runs 0.3.0. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [cluster]
      summary: Change the cluster settings on all nodes
      operationId: changeSettings
      parameters:
        - $ref: "#/components/parameters/timeout"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              minProperties: 1
              additionalProperties: false
              properties:
                foreign_keys: { type: boolean }
                auto_backups: { type: boolean }
                changes: { type: boolean }
                changes_tables: { type: array, items: { type: string }, description: Captures only these tables. }
                add_changes_tables: { type: array, items: { type: string }, description: Captures these tables too. }
                time_zone: { type: string, description: "An IANA name, e.g. `Asia/Tokyo`. This node reads the current rules of the zone." }
                writes:
                  type: string
                  enum: ["on", paused]
                  description: >-
                    Must be the only property. A pause returns when the log is archived, and every voter has applied and
                    purged all writes. After status 409, the setting is unchanged; after 500, writes may be paused. During
                    a pause, writes receive status 503, except for an undo or a table restore.
      responses:
        "200":
          description: The new settings apply to all writes after the returned log index.
          content:
            application/json:
              schema:
                type: object
                required: [index, message]
                properties:
                  foreign_keys: { type: boolean }
                  auto_backups: { type: boolean }
                  changes: { type: boolean }
                  time_zone: { type: string }
                  writes: { type: string, enum: ["on", paused] }
                  index: { type: integer }
                  message: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "413": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/optimize:
    post:
      tags: [cluster]
      summary: Run ANALYZE on the tables whose planner statistics are outdated
      operationId: optimize
      parameters:
        - { name: limit, in: query, description: Has no effect. Every row is examined., schema: { type: integer, minimum: 0, maximum: 2147483647 } }
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: The number of tables that were analyzed.
          content:
            application/json:
              schema: { type: object, required: [tables_optimized], properties: { tables_optimized: { type: integer } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/verify:
    post:
      tags: [cluster]
      summary: Run a consistency check on all replicas
      operationId: verify
      parameters:
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: Each node hashes and checks its database from the returned log index on, without blocking writes.
          content:
            application/json:
              schema:
                type: object
                required: [index, message]
                properties:
                  index: { type: integer }
                  message: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /:
    get:
      tags: [diagnostics]
      summary: Redirect to the web console
      operationId: root
      responses:
        "302": { description: A redirect to /console/. }
        "400": { $ref: "#/components/responses/BadRequest" }
    post:
      tags: [libsql]
      summary: Execute statements atomically (protocol version 0)
      operationId: statementsV0
      requestBody:
        required: true
        content:
          application/json: { schema: { type: object, required: [statements], properties: { statements: { type: array, items: { type: string } } } } }
      responses:
        "200":
          description: A result for each statement.
          content:
            application/json: { schema: { type: array, items: { type: object } } }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "413": { $ref: "#/components/responses/HranaError" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /console:
    get:
      tags: [diagnostics]
      summary: Open the web console
      operationId: console
      responses:
        "301": { description: A redirect to /console/. }
        "400": { $ref: "#/components/responses/BadRequest" }
  /debug/pprof:
    get:
      tags: [diagnostics]
      summary: Return 404 (Quorlite is not written in Go and has no pprof profiles)
      operationId: profiles
      responses:
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "404": { $ref: "#/components/responses/Text" }
  /v2/pipeline:
    post:
      tags: [libsql]
      summary: Run requests on a stream (protocol version 2)
      operationId: pipelineV2
      parameters: &hrana
        - $ref: "#/components/parameters/plain_rows"
        - $ref: "#/components/parameters/libsql_level"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/linearizable_timeout"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
        - $ref: "#/components/parameters/attempt"
        - $ref: "#/components/parameters/attempt_number"
      requestBody: &pipeline
        required: true
        content:
          application/json: { schema: { $ref: "#/components/schemas/Pipeline" } }
      responses: &pipelined
        "200":
          description: A result for each request, including failed requests.
          headers: &driver_headers
            X-Quorlite-Index: { $ref: "#/components/headers/Index" }
            X-Quorlite-Leader: { $ref: "#/components/headers/Leader" }
            X-Quorlite-Replica: { $ref: "#/components/headers/Replica" }
            X-Quorlite-Next: { $ref: "#/components/headers/Next" }
          content:
            application/json: { schema: { type: object, required: [results] } }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "412": { $ref: "#/components/responses/StaleKeySince" }
        "413": { $ref: "#/components/responses/HranaError" }
        "422": { $ref: "#/components/responses/HranaError" }
        "502": { $ref: "#/components/responses/HranaError" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/OutcomeUnknown" }
  /v3/pipeline:
    post:
      tags: [libsql]
      summary: Run requests on a stream (protocol version 3)
      operationId: pipelineV3
      parameters: *hrana
      requestBody: *pipeline
      responses: *pipelined
  /v3/cursor:
    post:
      tags: [libsql]
      summary: Run a batch and stream its results
      operationId: cursor
      parameters: *hrana
      requestBody:
        required: true
        content:
          application/json: { schema: { $ref: "#/components/schemas/Cursor" } }
      responses:
        "200":
          description: One JSON object per line. With plain_rows, the line of a row is an array.
          headers: *driver_headers
          content:
            text/plain: { schema: { type: string } }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "412": { $ref: "#/components/responses/StaleKeySince" }
        "413": { $ref: "#/components/responses/HranaError" }
        "422": { $ref: "#/components/responses/HranaError" }
        "502": { $ref: "#/components/responses/HranaError" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/OutcomeUnknown" }
  /v1/execute:
    post:
      tags: [libsql]
      summary: Execute a statement (protocol version 1)
      operationId: executeV1
      parameters: &legacy
        - $ref: "#/components/parameters/libsql_level"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/freshness_strict"
        - $ref: "#/components/parameters/linearizable_timeout"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
        - $ref: "#/components/parameters/attempt"
        - $ref: "#/components/parameters/attempt_number"
      requestBody: &old
        required: true
        content:
          application/json: { schema: { type: object } }
      responses: *pipelined
  /v1/batch:
    post:
      tags: [libsql]
      summary: Execute a batch (protocol version 1)
      operationId: batchV1
      parameters: *legacy
      requestBody: *old
      responses: *pipelined
  /dump:
    get:
      tags: [libsql]
      summary: Download a SQL dump
      description: An alias of /db/backup?fmt=sql, with the same parameters and the same permission.
      operationId: dump
      responses:
        "200":
          description: The dump.
          content:
            application/sql: { schema: { type: string } }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /version:
    get:
      tags: [libsql]
      summary: Show the server name and version
      operationId: version
      responses:
        "200":
          description: The server name and version.
          headers:
            X-Quorlite-Cluster-Id: { description: "The cluster ID, unless the node is starting or has not joined a cluster.", schema: { type: string } }
            X-Quorlite-Cluster-Name: { description: "The value of -cluster-name, if it is set.", schema: { type: string } }
          content:
            text/plain: { schema: { type: string } }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /v2:
    get:
      tags: [libsql]
      summary: Check whether Hrana version 2 is supported
      operationId: speaksV2
      responses: &version
        "200": { $ref: "#/components/responses/Text" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /v3:
    get:
      tags: [libsql]
      summary: Check whether Hrana version 3 is supported
      operationId: speaksV3
      responses: *version
  /health:
    get:
      tags: [libsql]
      summary: Check whether the server is running
      operationId: health
      responses:
        "200": { description: The server is running. }
        "405": { $ref: "#/components/responses/NotAllowed" }
components:
  securitySchemes:
    basic: { type: http, scheme: basic }
  parameters:
    pretty: { name: pretty, in: query, allowEmptyValue: true, description: Indent the JSON response. Enabled when present., schema: { type: boolean } }
    timings: { name: timings, in: query, allowEmptyValue: true, description: Include execution times in seconds. Enabled when present., schema: { type: boolean } }
    transaction: { name: transaction, in: query, allowEmptyValue: true, description: Run the statements in one transaction. Enabled when present., schema: { type: boolean } }
    associative: { name: associative, in: query, allowEmptyValue: true, description: Return rows as objects. Enabled when present., schema: { type: boolean } }
    blob_array: { name: blob_array, in: query, allowEmptyValue: true, description: Return BLOBs as arrays of bytes instead of Base64. Enabled when present., schema: { type: boolean } }
    dry_run: { name: dry_run, in: query, allowEmptyValue: true, description: Execute the statements in a private copy of the database and discard the changes. Enabled when present and not false., schema: { type: boolean } }
    stored_dates: { name: stored_dates, in: query, allowEmptyValue: true, description: Return dates as they are stored instead of converting them to RFC 3339. Enabled when present and not false., schema: { type: boolean } }
    stored_values: { name: stored_values, in: query, allowEmptyValue: true, description: Return every value as it is stored and ignore the declared type of its column. Enabled when present and not false., schema: { type: boolean } }
    lossy_text: { name: lossy_text, in: query, allowEmptyValue: true, description: "Replace invalid UTF-8 in text with U+FFFD, instead of encoding it like a BLOB or, with stored_values, failing the statement. Enabled when present and not false.", schema: { type: boolean } }
    plain_rows: { name: plain_rows, in: query, allowEmptyValue: true, description: Return each row as a plain JSON array with exact values. Enabled when present and not false., schema: { type: boolean } }
    errors: { name: errors, in: query, description: "The members of a failed statement's result: v1 for only `error`, or v2 for only `error_v2`. Any other value selects both.", schema: { type: string } }
    sqlite_code: { name: sqlite_code, in: query, allowEmptyValue: true, description: Add the name of SQLite's extended result code to each SQL error. Enabled when present and not false., schema: { type: boolean } }
    qualify_columns: { name: qualify_columns, in: query, allowEmptyValue: true, description: Prefix column names with their table name. Enabled when present., schema: { type: boolean } }
    skip_statistics: { name: skip_statistics, in: query, allowEmptyValue: true, description: Omit the reads from the statement statistics. Enabled when present and not false., schema: { type: boolean } }
    raft_index: { name: raft_index, in: query, allowEmptyValue: true, description: Include the log index of the request in the response. Enabled when present., schema: { type: boolean } }
    visible_index: { name: visible_index, in: query, allowEmptyValue: true, description: Run all statements on one snapshot and return its log index as raft_index. Enabled when present and not false., schema: { type: boolean } }
    redirect: { name: redirect, in: query, allowEmptyValue: true, description: Redirect to the leader instead of forwarding the request. Enabled when present., schema: { type: boolean } }
    queue: { name: queue, in: query, allowEmptyValue: true, description: Queue the write and respond before it is durable. Enabled when present., schema: { type: boolean } }
    wait: { name: wait, in: query, allowEmptyValue: true, description: Respond only after the operation has completed. Enabled when present., schema: { type: boolean } }
    noleader: { name: noleader, in: query, allowEmptyValue: true, description: Do not require a leader. Enabled when present., schema: { type: boolean } }
    atomic: { name: atomic, in: query, description: "Run the statements in one transaction. For several statements, defaults to the node's -atomic-requests.", schema: { type: boolean } }
    level: { name: level, in: query, description: "Defaults to the node's -default-read-level, or else to weak.", schema: { type: string, enum: [none, weak, linearizable, strong, auto] } }
    libsql_level: { name: level, in: query, description: "The consistency level of reads outside a transaction, and of read-only transactions. The node's -default-read-level overrides the default.", schema: { type: string, default: linearizable, enum: [none, weak, linearizable, strong, auto] } }
    min_index: { name: min_index, in: query, description: Wait until the node has applied this log index., schema: { type: integer, minimum: 0, maximum: 9223372036854775807 } }
    freshness: { name: freshness, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    freshness_strict: { name: freshness_strict, in: query, allowEmptyValue: true, description: "With freshness, also reject the read if the node's data is older than that. Enabled when present.", schema: { type: boolean } }
    timeout: { name: timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    addressed_node: { name: node, in: query, description: The ID of the node that the request is meant for. Any other node responds with 409., schema: { type: string } }
    activity_node: { name: node, in: query, description: Query only the member with this node ID., schema: { type: string } }
    activity_limit: { name: limit, in: query, description: The maximum number of items., schema: { type: integer, default: 100, minimum: 0, maximum: 4294967295 } }
    db_timeout: { name: db_timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    linearizable_timeout: { name: linearizable_timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    transaction_token: { name: X-Quorlite-Transaction, in: header, description: The token returned by /db/transaction., schema: { type: string, pattern: "^[0-9a-f]{49,64}$" } }
    idempotency_key: { name: Idempotency-Key, in: header, schema: { type: string, pattern: "^[!-~]{1,255}$" } }
    attempt: { name: X-Quorlite-Attempt, in: header, description: Whether an earlier attempt with the same idempotency key may have taken effect., schema: { type: string, enum: [first, resend, resolve] } }
    attempt_number: { name: X-Quorlite-Attempt-Number, in: header, description: The number of earlier attempts with the same idempotency key., schema: { type: integer, minimum: 0, maximum: 4294967295 } }
    key_since: { name: X-Quorlite-Key-Since, in: header, description: A log index that the client received before the first attempt of this write., schema: { type: integer, minimum: 0 } }
    backup_name: { name: name, in: query, description: The name of a backup. Defaults to the newest state of the history., schema: { type: string } }
    restore_tables: { name: tables, in: query, required: true, description: A comma-separated list of tables., schema: { type: string } }
    undo_entry:
      name: entry
      in: query
      required: true
      description: A comma-separated list of the log indexes of up to 500 writes to undo.
      schema: { type: string }
    undo_new_ids:
      name: new_ids
      in: query
      allowEmptyValue: true
      description: Give new IDs to rows whose IDs were reused, and repoint declared foreign keys.
      schema: { type: string }
    undo_skip_conflicts:
      name: skip_conflicts
      in: query
      allowEmptyValue: true
      description: Keep the later values where they conflict, and report the skipped rows.
      schema: { type: string }
    undo_except:
      name: except
      in: query
      description: A comma-separated list of tables to leave alone.
      schema: { type: string }
    restore_suffix: { name: suffix, in: query, description: "Leave the tables alone, and create copies whose names end with this suffix.", schema: { type: string } }
    restore_except: { name: except, in: query, description: "A comma-separated list of virtual tables to leave alone, even if they become out of date.", schema: { type: string } }
    restore_at: { name: at, in: query, required: true, description: "A time, such as a timestamp or `10m ago`, or the last log index to include, as `INDEX` or `CLUSTER:INDEX`.", schema: { type: string } }
    restore_optional_at: { name: at, in: query, description: "A time or a log index, as for a table restore. Cannot be combined with `name`.", schema: { type: string } }
    restore_force: { name: force, in: query, allowEmptyValue: true, description: "Accept a suspect backup, do not compare the recorded hashes, and replace a database that cannot be stored first.", schema: { type: string } }
    restore_history: { name: history, in: query, description: The ID of the history to use., schema: { type: string } }
  requestBodies:
    Member:
      required: true
      content:
        application/json:
          schema:
            type: object
            required: [id]
            additionalProperties: false
            properties: { id: { type: string } }
          example: { id: nobody }
    Statements:
      required: true
      content:
        application/json: { schema: { $ref: "#/components/schemas/Statements" } }
        text/plain: { schema: { type: string } }
    StatementsJson:
      required: true
      content:
        application/json: { schema: { $ref: "#/components/schemas/Statements" } }
  headers:
    Index: { description: "The log index of a write, or an index that is not lower than the data that a read has returned.", schema: { type: integer } }
    Leader: { description: "The node's own advertised URL, if the node is the leader and the request has X-Quorlite-Attempt.", schema: { type: string } }
    Replica: { description: Present if the node is a read replica and the request has X-Quorlite-Attempt., schema: { type: boolean } }
    Next: { description: Whether and how to retry. Every response has this header. See docs/internals/retries.md., schema: { type: string, enum: [done, unknown, retry, refresh, resend, resend-here] } }
  responses:
    StaleKeySince:
      description: The request is marked as a first attempt, and its X-Quorlite-Key-Since is too old. It was not executed.
      headers:
        X-Quorlite-Key-Since: { description: The value to send instead., schema: { type: integer } }
      content:
        application/json: { schema: { type: object, required: [error, code] } }
    HranaError:
      description: The request failed as a whole. With status 400 or 413, it is invalid or too large, and was not executed. Otherwise its outcome is unknown.
      content:
        application/json:
          schema: { type: object, required: [error, message, code] }
        text/plain: { schema: { type: string } }
    Results:
      description: The results or an error. Failed statements also return status 200. Most errors of the whole request are repeated as the only result.
      headers:
        X-Quorlite-Index: { $ref: "#/components/headers/Index" }
        X-Quorlite-Leader: { $ref: "#/components/headers/Leader" }
        X-Quorlite-Replica: { $ref: "#/components/headers/Replica" }
        X-Quorlite-Next: { $ref: "#/components/headers/Next" }
        X-Quorlite-Durable: { description: Set to false if a queued write is only in memory., schema: { type: string } }
      content:
        application/json: { schema: { $ref: "#/components/schemas/Results" } }
        text/plain: { schema: { type: string } }
    Redirect: { description: A redirect to the leader. }
    Text:
      description: A plain-text message.
      content:
        text/plain: { schema: { type: string } }
    NoSpace:
      description: The write had no effect, because the disk is full or it exceeded the memory limit. An upload that does not fit is rejected in plain text.
      headers:
        X-Quorlite-Next: { $ref: "#/components/headers/Next" }
      content:
        application/json: { schema: { $ref: "#/components/schemas/Results" } }
        text/plain: { schema: { type: string } }
    Undone:
      description: The transaction has ended. The error code indicates whether it was rolled back or had already committed.
      content:
        application/json: { schema: { $ref: "#/components/schemas/Results" } }
    BadRequest: { description: "The request is invalid. The body is a one-line message, or empty if the request is not valid HTTP." }
    OutcomeUnknown:
      description: The cluster is unavailable, and an attempt of this request may have taken effect. Resend the request with the same idempotency key.
      content:
        application/json: { schema: { type: object } }
        text/plain: { schema: { type: string } }
    MembershipError:
      description: The request has failed. Status 404 means that no member has the ID, and 503 that there is no leader.
      content:
        application/json: { schema: { type: object, required: [error], properties: { error: { type: string } } } }
    RetryLater:
      description: The request was not executed and is safe to retry.
      headers:
        Retry-After: { schema: { type: integer } }
      content:
        text/plain: { schema: { type: string } }
    Unauthorized: { description: "The credentials are missing, invalid or revoked, or the user does not have the permission that the body names." }
    NotAllowed:
      description: The method is not supported. The body and the Allow header list the supported methods.
      headers: { Allow: { schema: { type: string } } }
      content: { text/plain: { schema: { type: string } } }
  schemas:
    QueriedMembers:
      type: array
      items:
        type: object
        required: [id]
        properties:
          id: { type: string }
          error: { type: string, description: Why the member is not included in the response. }
    TaskLines:
      type: string
      description: >-
        One JSON object per line. Once per second, `progress` has the `stage` and, depending on the stage, `bytes`,
        `total_bytes` or `index`. The last line has either `result` or `error`. A failed restore has changed nothing,
        unless that line also has the `code` `outcome_unknown`.
    Pipeline:
      type: object
      properties:
        baton: { type: string, nullable: true, description: The baton from the previous response. Omit it to open a new stream. }
        requests:
          type: array
          items: { type: object, required: [type], properties: { type: { type: string, enum: [close, get_autocommit] } } }
    Cursor:
      type: object
      required: [batch]
      properties:
        baton: { type: string, nullable: true, description: The baton from the previous response. Omit it to open a new stream. }
        batch: { type: object, properties: { steps: { type: array, maxItems: 0, items: {} } } }
    Duration: { type: string, pattern: "^[1-9][0-9]?(ms|s)$" }
    Statements:
      type: array
      minItems: 1
      items:
        oneOf:
          - { type: string }
          - $ref: "#/components/schemas/Parameterized"
          - $ref: "#/components/schemas/Conditional"
      example: [["SELECT ?", 1]]
    Parameterized:
      type: array
      minItems: 1
      description: A SQL string followed by positional parameter values or an object of named values.
      items: {}
    Conditional:
      type: object
      description: A statement with an optional condition. If the condition is not met, the request is rolled back with the code condition_failed.
      required: [sql]
      additionalProperties: false
      properties:
        sql: { type: string }
        params: { description: An array of positional values or an object of named values. }
        rows: { type: integer, minimum: 0, description: "The number of rows that the statement must change." }
        min_rows: { type: integer, minimum: 0, description: "The smallest number of rows that the statement must change." }
    ErrorCode:
      type: string
      # docs/reference/error-codes.md is generated from this list. Keep each variant on one line, in JSON syntax.
      oneOf:
        - {"enum": ["not_appended"], "x-status": 200, "description": "The write was not appended to the Raft log, for example because the leader is unreachable or its disk is full. A full disk has status 507 and the `sqlite_code` SQLITE_FULL.", "x-write-applied": "No", "x-retry": "Yes"}
        - {"enum": ["outcome_unknown"], "x-status": 200, "description": "The write may have been appended to the Raft log, but its commit was not confirmed, for example because of a timeout or a leader failure.", "x-write-applied": "Unknown", "x-retry": "Only with the same idempotency key. For a transaction, send the commit again."}
        - {"enum": ["key_expired"], "x-status": 200, "description": "The request is older than the retained idempotency keys, so the cluster cannot determine whether an earlier attempt was applied. This attempt was not executed. The status is 412 if a request that is marked as a first attempt needs a newer X-Quorlite-Key-Since.", "x-write-applied": "Unknown", "x-retry": "No. Query the data to determine the outcome."}
        - {"enum": ["reply_not_kept"], "x-status": 200, "description": "The request was executed, but its results are unavailable: they were not stored for a retry, or they exceed the available memory.", "x-write-applied": "Yes, unless a statement failed", "x-retry": "No"}
        - {"enum": ["key_reused"], "x-status": 422, "description": "The idempotency key was already used with a different request body.", "x-write-applied": "No", "x-retry": "Yes, with a new idempotency key"}
        - {"enum": ["condition_failed"], "x-status": 200, "description": "The number of rows that a statement changed did not satisfy its `rows` or `min_rows` condition. The entire request was rolled back.", "x-write-applied": "No", "x-retry": "Yes, after reading the data again"}
        - {"enum": ["write_discarded"], "x-status": 200, "description": "The leader discarded the write because it was canceled, ran out of memory or disk space, found corruption, changed the schema without permission, or has crashed the server twice. The status is 507 for memory and disk space, or 409 if a limit has ended a transaction.", "x-write-applied": "No", "x-retry": "Only after removing the cause"}
        - {"enum": ["queued_write_dropped"], "x-status": 200, "description": "The request has the `queue` and `wait` flags, and a write that was in the queue when the request arrived was dropped.", "x-write-applied": "This request was applied; the earlier write was not, or its outcome is unknown.", "x-retry": "No. Check which earlier writes are missing, and resend those."}
        - {"enum": ["load_rejected"], "x-status": 200, "description": "The load was rejected, for example because it was canceled or a part of the upload is missing.", "x-write-applied": "No", "x-retry": "Yes. Upload the entire file again."}
        - {"enum": ["transaction_conflict"], "x-status": 409, "description": "A concurrent write conflicted with the transaction, or the transaction could not acquire the write lock.", "x-write-applied": "No", "x-retry": "Yes. Restart the transaction."}
        - {"enum": ["transaction_aborted"], "x-status": 409, "description": "The transaction was aborted before it committed, for example because of the idle timeout, or because its node failed or was removed.", "x-write-applied": "No", "x-retry": "Yes. Restart the transaction."}
        - {"enum": ["transaction_committed"], "x-status": 409, "description": "A statement or a rollback arrived after the transaction had committed.", "x-write-applied": "The transaction was applied; this request was not.", "x-retry": "No"}
    Results:
      type: object
      required: [results]
      properties:
        results:
          type: array
          items:
            type: object
            properties:
              error_v2:
                type: object
                description: The error of a failed statement, with the result codes if SQLite has reported it.
                required: [message]
                properties:
                  message: { type: string }
                  sqlite: { type: object, properties: { code: { type: integer }, extended_code: { type: integer } } }
              row_id_withheld: { type: boolean, description: "Replaces `last_insert_id` after `BEGIN CONCURRENT` has inserted into a table without an `INTEGER PRIMARY KEY`, until an insert of the session reports a row ID." }
        error: { type: string }
        sqlite_code: { type: string, description: "The name of SQLite's extended result code, if `error` is a SQL error and the request has the `sqlite_code` parameter. A full disk is always reported as SQLITE_FULL. A failed statement has the same field in its element of `results`." }
        code: { $ref: "#/components/schemas/ErrorCode" }
        time: { type: number }
        raft_index: { type: integer }
        sequence_number: { type: integer }
    Analyzed:
      type: object
      required: [results]
      properties:
        results:
          type: array
          items:
            type: object
            required: [original]
            properties:
              original: { type: string }
              rewritten: { type: string }
              error: { type: string }
        error: { type: string, description: Set if the check was canceled or timed out. }
        time: { type: number }
    Node:
      type: object
      required: [id, addr, voter, reachable, leader]
      properties:
        id: { type: string }
        api_addr: { type: string }
        addr: { type: string }
        version: { type: string }
        voter: { type: boolean }
        reachable: { type: boolean }
        leader: { type: boolean }
        catching_up: { type: boolean, description: The node will become a voter after it has caught up. }
        applied_index: { type: integer, description: The index of the last log entry that the node has applied. }
        quarantine: { type: string, description: The reason that the node is quarantined. }
        blocked_index: { type: integer, description: The log entry that the node cannot apply. Absent unless the node is blocked. }
        time: { type: number }
        time_s: { type: string }
        error: { type: string }
