openapi: 3.0.3
info:
  title: Quorlite
  version: "1"
  description: SQLite, replicated by Raft. The surface is that of rqlite v10; docs/reference/http-api.md tells the rest. Requests of other sites' web pages are answered 403.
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
    description: libSQL's protocol (docs/connecting/connection-strings.md).
paths:
  /db/execute:
    post:
      tags: [data]
      summary: Writes
      operationId: execute
      parameters:
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/transaction"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/raft_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
        - $ref: "#/components/parameters/atomic"
        - $ref: "#/components/parameters/queue"
        - $ref: "#/components/parameters/wait"
        - $ref: "#/components/parameters/noleader"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses:
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "408": { $ref: "#/components/responses/Text" }
        "413": { $ref: "#/components/responses/Text" }
        "422": { $ref: "#/components/responses/Results" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/query:
    get:
      tags: [data]
      summary: One read
      operationId: queryText
      parameters:
        - name: q
          in: query
          description: The SQL text.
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
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/shown_index"
        - $ref: "#/components/parameters/run"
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
        "414": { description: The request line is longer than 64 KiB. }
        "431": { description: The head is longer than 1 MiB. }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [data]
      summary: Reads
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
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/shown_index"
        - $ref: "#/components/parameters/run"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses: *read
  /db/transaction:
    post:
      tags: [data]
      summary: Begins a transaction over several requests
      operationId: begin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                mode: { type: string, enum: [deferred, write, concurrent, read] }
                foreign_keys: { type: boolean, nullable: true, description: Whether they are enforced; otherwise the cluster's setting holds. }
      responses:
        "200":
          description: Its token, for the header X-Quorlite-Transaction; or an error.
          content:
            application/json:
              schema: { type: object, properties: { transaction: { type: string }, error: { type: string }, code: { $ref: "#/components/schemas/ErrorCode" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/transaction/commit:
    post:
      tags: [data]
      summary: Commits a transaction. May be repeated, on any node
      operationId: commit
      parameters: [{ $ref: "#/components/parameters/transaction_token" }]
      responses:
        "200":
          description: The log index at which it took effect; or an error.
          content:
            application/json:
              schema: { type: object, properties: { raft_index: { type: integer }, error: { type: string }, code: { $ref: "#/components/schemas/ErrorCode" } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/transaction/rollback:
    post:
      tags: [data]
      summary: Rolls a transaction back
      operationId: rollback
      parameters: [{ $ref: "#/components/parameters/transaction_token" }]
      responses:
        "200": { description: Nothing of it takes effect., content: { application/json: { schema: { type: object } } } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/changes:
    get:
      tags: [data]
      summary: Row changes, as they happen
      operationId: changes
      parameters:
        - name: from
          in: query
          description: Begin after this log index. Without it the stream begins now.
          schema: { type: integer, minimum: 0 }
        - name: tables
          in: query
          description: Names of tables, separated by commas.
          schema: { type: string }
        - name: values
          in: query
          description: With false, the values of columns are left out.
          schema: { type: boolean }
        - name: Last-Event-ID
          in: header
          description: The same as from; browsers send it when they connect again.
          schema: { type: integer }
        - $ref: "#/components/parameters/timeout"
      responses: &stream
        "200":
          description: A stream that ends when the node stops; docs/guides/change-data-capture.md has its messages.
          content:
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
      summary: The result of a query, and what changes in it
      operationId: subscribeText
      parameters:
        - name: q
          in: query
          description: The SQL text.
          schema: { type: string, minLength: 1 }
          example: SELECT 1
        - name: key
          in: query
          description: Names of the columns that identify a row, separated by commas.
          schema: { type: string }
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/timeout"
      responses: *stream
    post:
      tags: [data]
      summary: The result of a query with parameters, and what changes in it
      operationId: subscribe
      parameters:
        - name: key
          in: query
          description: Names of the columns that identify a row, separated by commas.
          schema: { type: string }
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/timeout"
      requestBody: { $ref: "#/components/requestBodies/Statements" }
      responses: *stream
  /db/request:
    post:
      tags: [data]
      summary: Reads and writes together
      operationId: request
      parameters:
        - $ref: "#/components/parameters/level"
        - $ref: "#/components/parameters/freshness"
        - $ref: "#/components/parameters/min_index"
        - $ref: "#/components/parameters/transaction"
        - $ref: "#/components/parameters/atomic"
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
        - $ref: "#/components/parameters/associative"
        - $ref: "#/components/parameters/blob_array"
        - $ref: "#/components/parameters/stored_dates"
        - $ref: "#/components/parameters/qualify_columns"
        - $ref: "#/components/parameters/run"
        - $ref: "#/components/parameters/raft_index"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/db_timeout"
        - $ref: "#/components/parameters/transaction_token"
        - $ref: "#/components/parameters/idempotency_key"
        - $ref: "#/components/parameters/key_since"
      requestBody: { $ref: "#/components/requestBodies/StatementsJson" }
      responses:
        "200": { $ref: "#/components/responses/Results" }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Undone" }
        "413": { $ref: "#/components/responses/Text" }
        "422": { $ref: "#/components/responses/Results" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /db/sql:
    get:
      tags: [diagnostics]
      summary: How a text would run
      operationId: analyzeText
      parameters:
        - name: q
          in: query
          schema: { type: string, minLength: 1 }
          example: SELECT 1
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
      responses: &analyzed
        "200":
          description: Each text, and what SQLite's grammar says of it.
          content:
            application/json:
              schema: { $ref: "#/components/schemas/Analyzed" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "414": { description: The request line is longer than 64 KiB. }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [diagnostics]
      summary: How texts would run
      operationId: analyze
      parameters:
        - $ref: "#/components/parameters/pretty"
        - $ref: "#/components/parameters/timings"
      requestBody: { $ref: "#/components/requestBodies/StatementsJson" }
      responses: *analyzed
  /db/backup:
    get:
      tags: [backup]
      summary: A copy of the database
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
          description: Comma-separated; for fmt=sql. With the indexes and triggers of these tables.
          schema: { type: string }
        - name: at
          in: query
          description: The database as it was at this time (UTC, or with an offset), or after the entry of this index; from the archive.
          schema: { type: string }
        - $ref: "#/components/parameters/noleader"
        - $ref: "#/components/parameters/redirect"
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: The copy.
          content:
            application/octet-stream: { schema: { type: string, format: binary } }
            application/sql: { schema: { type: string } }
        "301": { $ref: "#/components/responses/Redirect" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/archive:
    get:
      tags: [backup]
      summary: What was written when, out of the archive
      operationId: archive
      parameters:
        - name: since
          in: query
          description: The time from which on; an hour before the last entry if it is missing.
          schema: { type: string }
        - name: at
          in: query
          description: The time or the index up to which.
          schema: { type: string }
        - name: contains
          in: query
          description: Text that the statements have, whatever the case of its letters.
          schema: { type: string }
        - $ref: "#/components/parameters/timeout"
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: The latest 500 entries, the oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [entries, has_more]
                properties:
                  has_more: { type: boolean }
                  entries:
                    type: array
                    items:
                      type: object
                      required: [index, time, text]
                      properties:
                        index: { type: integer }
                        time: { type: string, format: date-time }
                        text: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
        "504": { $ref: "#/components/responses/Text" }
  /db/load:
    post:
      tags: [backup]
      summary: A SQLite file that replaces the database, or SQL text
      description: >-
        A file is checked first, indexes included, while others write. `store.checking_load` in `/status` of the leader shows it.
      operationId: load
      parameters:
        - name: force
          in: query
          description: Also replaces the files of applications under `quorlite run`.
          allowEmptyValue: true
          schema: { type: boolean }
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
        "507": { $ref: "#/components/responses/Text" }
  /boot:
    post:
      tags: [backup]
      summary: A SQLite file into a cluster of one node, around the log
      operationId: boot
      parameters:
        - name: force
          in: query
          description: Also replaces the files of applications under `quorlite run`.
          allowEmptyValue: true
          schema: { type: boolean }
      requestBody:
        required: true
        content:
          application/octet-stream: { schema: { type: string, format: binary } }
      responses:
        "200": { description: Done. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
        "507": { $ref: "#/components/responses/Text" }
  /snapshot:
    post:
      tags: [cluster]
      summary: Makes the applied index durable and shortens the log
      operationId: snapshot
      parameters:
        - name: trailing_logs
          in: query
          schema: { type: integer, format: int64 }
      responses:
        "200": { description: Done. }
        "204": { description: There is nothing to do. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
  /reap:
    post:
      tags: [cluster]
      summary: Zeros, since there are no snapshot files to remove
      operationId: reap
      responses:
        "200":
          description: Nothing was removed.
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
      summary: Takes a node out of the cluster
      operationId: remove
      parameters:
        - name: force
          in: query
          description: Also if too few of the others answer to have a majority without it.
          schema: { type: boolean }
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [id]
              additionalProperties: false
              properties: { id: { type: string } }
            example: { id: nobody }
      responses:
        "200": { description: It is no member now. }
        "400": { description: No such body. }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /leader:
    get:
      tags: [cluster]
      summary: The leader
      operationId: leader
      responses:
        "200":
          description: A node.
          content:
            application/json: { schema: { $ref: "#/components/schemas/Node" } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [cluster]
      summary: Hands leadership over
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
        "200": { description: Done, or begun. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /nodes:
    get:
      tags: [cluster]
      summary: The nodes, each asked whether it is there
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
          description: By name, or with ver=2 a list.
          content:
            application/json: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/Text" }
  /readyz:
    get:
      tags: [diagnostics]
      summary: Whether the node is ready
      operationId: readyz
      parameters:
        - $ref: "#/components/parameters/noleader"
        - name: sync
          in: query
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
      summary: Everything about this node
      operationId: status
      parameters:
        - name: key
          in: query
          description: The part at a.b.c.
          schema: { type: string }
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: One tree, or the part that was asked for.
          content:
            application/json: { schema: {} }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /debug/vars:
    get:
      tags: [diagnostics]
      summary: Counters, by rqlite's names
      operationId: vars
      parameters:
        - name: key
          in: query
          schema: { type: string }
      responses:
        "200":
          description: Maps of counters.
          content:
            application/json: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /metrics:
    get:
      tags: [diagnostics]
      summary: Counters and histograms in Prometheus' text form
      operationId: metrics
      responses:
        "200": { $ref: "#/components/responses/Text" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /licenses:
    get:
      tags: [diagnostics]
      summary: The terms of this program
      operationId: licenses
      responses:
        "200": { $ref: "#/components/responses/Text" }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /openapi.yaml:
    get:
      tags: [diagnostics]
      summary: This document
      operationId: openapi
      responses:
        "200":
          description: This document.
          content:
            application/yaml: { schema: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /quorlite/hash:
    get:
      tags: [diagnostics]
      summary: The hash of all content
      operationId: hash
      responses:
        "200":
          description: Equal on every node at the same index.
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
  /quorlite/history:
    get:
      tags: [diagnostics]
      summary: What charts of the last 15 minutes show
      operationId: history
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: A sample each 3 seconds, the oldest first, under the names of /metrics.
          content:
            application/json:
              schema:
                type: object
                required: [step_s, bounds_us, samples]
                properties:
                  step_s: { type: integer }
                  bounds_us: { type: array, items: { type: integer } }
                  samples: { type: array, items: { type: object } }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /quorlite/me:
    get:
      tags: [diagnostics]
      summary: Who the client is and what it may do
      operationId: me
      parameters:
        - $ref: "#/components/parameters/pretty"
      responses:
        "200":
          description: Its permissions.
          content:
            application/json:
              schema:
                type: object
                required: [permissions]
                properties:
                  permissions: { type: array, items: { type: string } }
                  user: { type: string, nullable: true, description: The client's name. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /quorlite/queries:
    get:
      tags: [diagnostics]
      summary: The reads that run on this node
      operationId: queries
      responses:
        "200":
          description: The oldest first.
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
                      required: [id, sql, age, client]
                      properties:
                        id: { type: integer }
                        sql: { type: string }
                        age: { type: number }
                        client: { type: string, nullable: true }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
    delete:
      tags: [diagnostics]
      summary: Ends a read
      operationId: endQuery
      parameters:
        - name: id
          in: query
          required: true
          schema: { type: integer, minimum: 1, maximum: 9223372036854775807 }
      responses:
        "200": { description: It was told to end. }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "404": { $ref: "#/components/responses/Text" }
  /quorlite/skip:
    post:
      tags: [cluster]
      summary: The operator's way past an entry that holds up all others
      operationId: skip
      parameters:
        - name: index
          in: query
          required: true
          description: Its log index, which /status tells as store.raft.applying_index.
          schema: { type: integer, minimum: 1, maximum: 9223372036854775807 }
        - name: force
          in: query
          allowEmptyValue: true
          description: Also if a voter has applied the entry, or does not answer. Whoever sent it may have been told that it is done.
          schema: { type: string }
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: The entry has had no effect.
          content:
            application/json:
              schema:
                type: object
                required: [skipped, by, meaning]
                properties:
                  skipped: { type: integer }
                  by: { type: integer }
                  meaning: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/retry:
    post:
      tags: [cluster]
      summary: Has this node try once more to apply the entry that it holds
      operationId: retry
      parameters:
        - name: index
          in: query
          required: true
          description: Its log index, which /status tells as store.raft.held_index.
          schema: { type: integer, minimum: 1, maximum: 9223372036854775807 }
      responses:
        "200":
          description: The node tries now. If the entry ends the process again, the next start holds it.
          content:
            application/json:
              schema:
                type: object
                required: [retried, meaning]
                properties:
                  retried: { type: integer }
                  meaning: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/reseed:
    post:
      tags: [cluster]
      summary: Has the leader's database put in the place of this node's, which is wrong
      operationId: reseed
      responses:
        "200":
          description: This node is in quarantine until that is done.
          content:
            application/json:
              schema:
                type: object
                required: [meaning]
                properties:
                  meaning: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "409": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/settings:
    get:
      tags: [cluster]
      summary: The settings of the cluster
      operationId: settings
      responses:
        "200":
          description: As far as this node has applied the log.
          content:
            application/json:
              schema:
                type: object
                required: [foreign_keys, auto_backups, changes]
                properties:
                  foreign_keys: { type: boolean }
                  auto_backups: { type: boolean }
                  changes: { type: boolean }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "503": { $ref: "#/components/responses/RetryLater" }
    post:
      tags: [cluster]
      summary: Changes the settings of the cluster, on all nodes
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
      responses:
        "200":
          description: It holds for all writes behind this index.
          content:
            application/json:
              schema:
                type: object
                required: [index, meaning]
                properties:
                  foreign_keys: { type: boolean }
                  auto_backups: { type: boolean }
                  changes: { type: boolean }
                  index: { type: integer }
                  meaning: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /quorlite/verify:
    post:
      tags: [cluster]
      summary: Has all nodes hash and check what they hold, and compare it
      operationId: verify
      parameters:
        - $ref: "#/components/parameters/timeout"
      responses:
        "200":
          description: Each node does so at this index, while writes go on.
          content:
            application/json:
              schema:
                type: object
                required: [index, meaning]
                properties:
                  index: { type: integer }
                  meaning: { type: string }
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "500": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /:
    get:
      tags: [diagnostics]
      summary: To the console
      operationId: root
      responses:
        "302": { description: To /console/. }
        "400": { $ref: "#/components/responses/BadRequest" }
    post:
      tags: [libsql]
      summary: Statements that succeed or fail together, in version 0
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
        "413": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /console:
    get:
      tags: [diagnostics]
      summary: The web console, at /console/
      operationId: console
      responses:
        "301": { description: To /console/. }
        "400": { $ref: "#/components/responses/BadRequest" }
  /debug/pprof:
    get:
      tags: [diagnostics]
      summary: Profiles of a Go runtime, which this is not
      operationId: profiles
      responses:
        "400": { $ref: "#/components/responses/BadRequest" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "404": { $ref: "#/components/responses/Text" }
  /v2/pipeline:
    post:
      tags: [libsql]
      summary: Requests on a stream, as libSQL's clients send them
      operationId: pipelineV2
      requestBody: &pipeline
        required: true
        content:
          application/json: { schema: { $ref: "#/components/schemas/Pipeline" } }
      responses: &pipelined
        "200":
          description: A result for each request, failed ones included.
          content:
            application/json: { schema: { type: object, required: [results] } }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /v3/pipeline:
    post:
      tags: [libsql]
      summary: The same in version 3
      operationId: pipelineV3
      requestBody: *pipeline
      responses: *pipelined
  /v3/cursor:
    post:
      tags: [libsql]
      summary: A batch whose results are lines
      operationId: cursor
      requestBody:
        required: true
        content:
          application/json: { schema: { $ref: "#/components/schemas/Cursor" } }
      responses:
        "200":
          description: JSON objects, one a line.
          content:
            text/plain: { schema: { type: string } }
        "400": { $ref: "#/components/responses/HranaError" }
        "401": { $ref: "#/components/responses/Unauthorized" }
        "405": { $ref: "#/components/responses/NotAllowed" }
        "413": { $ref: "#/components/responses/Text" }
        "503": { $ref: "#/components/responses/RetryLater" }
  /v1/execute:
    post:
      tags: [libsql]
      summary: One statement, in version 1
      operationId: executeV1
      requestBody: &old
        required: true
        content:
          application/json: { schema: { type: object } }
      responses: *pipelined
  /v1/batch:
    post:
      tags: [libsql]
      summary: A batch, in version 1
      operationId: batchV1
      requestBody: *old
      responses: *pipelined
  /version:
    get:
      tags: [libsql]
      summary: The name and version of this server
      operationId: version
      responses: *spoken
  /v2:
    get:
      tags: [libsql]
      summary: Whether version 2 of Hrana is spoken
      operationId: speaksV2
      responses: &spoken
        "200": { $ref: "#/components/responses/Text" }
        "405": { $ref: "#/components/responses/NotAllowed" }
  /v3:
    get:
      tags: [libsql]
      summary: Whether version 3 of Hrana is spoken
      operationId: speaksV3
      responses: *spoken
  /health:
    get:
      tags: [libsql]
      summary: Whether the server answers
      operationId: health
      responses:
        "200": { description: It does. }
        "405": { $ref: "#/components/responses/NotAllowed" }
components:
  securitySchemes:
    basic: { type: http, scheme: basic }
  parameters:
    pretty: { name: pretty, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    timings: { name: timings, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    transaction: { name: transaction, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    associative: { name: associative, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    blob_array: { name: blob_array, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    stored_dates: { name: stored_dates, in: query, allowEmptyValue: true, description: "On when present: dates as they are stored.", schema: { type: boolean } }
    run: { name: run, in: query, allowEmptyValue: true, description: The statements may name the tables of `quorlite run`. Needs the permission `run`., schema: { type: boolean } }
    qualify_columns: { name: qualify_columns, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    raft_index: { name: raft_index, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    shown_index: { name: shown_index, in: query, allowEmptyValue: true, description: "On when present: all statements see one state, and raft_index names its last entry.", schema: { type: boolean } }
    redirect: { name: redirect, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    queue: { name: queue, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    wait: { name: wait, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    noleader: { name: noleader, in: query, allowEmptyValue: true, description: On when present., schema: { type: boolean } }
    atomic: { name: atomic, in: query, schema: { type: boolean } }
    level: { name: level, in: query, schema: { type: string, enum: [none, weak, linearizable, strong, auto] } }
    min_index: { name: min_index, in: query, description: A log index., schema: { type: integer, minimum: 0, maximum: 9223372036854775807 } }
    freshness: { name: freshness, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    timeout: { name: timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    db_timeout: { name: db_timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    linearizable_timeout: { name: linearizable_timeout, in: query, schema: { $ref: "#/components/schemas/Duration" } }
    transaction_token: { name: X-Quorlite-Transaction, in: header, description: The token of a transaction., schema: { type: string, pattern: "^[0-9a-f]{49,64}$" } }
    idempotency_key: { name: Idempotency-Key, in: header, schema: { type: string, pattern: "^[!-~]{1,255}$" } }
    key_since: { name: X-Quorlite-Key-Since, in: header, description: A log index that was known when the write was first sent., schema: { type: integer, minimum: 0 } }
  requestBodies:
    Statements:
      required: true
      content:
        application/json: { schema: { $ref: "#/components/schemas/Statements" } }
        text/plain: { schema: { type: string } }
    StatementsJson:
      required: true
      content:
        application/json: { schema: { $ref: "#/components/schemas/Statements" } }
  responses:
    HranaError:
      description: The request breaks the protocol; nothing was done.
      content:
        application/json:
          schema: { type: object, required: [error, message, code] }
    Results:
      description: Results, or an error in their place; statements fail with status 200 too.
      headers:
        X-Quorlite-Index: { description: The log index of a write., schema: { type: integer } }
        X-Quorlite-Durable: { description: "false: a queued write is in memory only.", schema: { type: string } }
      content:
        application/json: { schema: { $ref: "#/components/schemas/Results" } }
        text/plain: { schema: { type: string } }
    Redirect: { description: The leader is elsewhere. }
    Text:
      description: Lines of text.
      content:
        text/plain: { schema: { type: string } }
    Undone:
      description: The transaction is over, and nothing of it took effect.
      content:
        application/json: { schema: { $ref: "#/components/schemas/Results" } }
    BadRequest: { description: One line of text; nothing when the head of the request is no HTTP. }
    RetryLater:
      description: Certainly not done; try again.
      headers:
        Retry-After: { schema: { type: integer } }
      content:
        text/plain: { schema: { type: string } }
    Unauthorized: { description: Not allowed to whoever asks. }
    NotAllowed:
      description: Not with this method; the body names those that there are.
      headers: { Allow: { schema: { type: string } } }
      content: { text/plain: { schema: { type: string } } }
  schemas:
    Pipeline:
      type: object
      properties:
        baton: { type: string, nullable: true, description: That of the answer before; none begins a stream. }
        requests:
          type: array
          items: { type: object, required: [type], properties: { type: { type: string, enum: [close, get_autocommit] } } }
    Cursor:
      type: object
      required: [batch]
      properties:
        baton: { type: string, nullable: true, description: That of the answer before; none begins a stream. }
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
      description: SQL text first, then the values of its parameters, or an object of named ones.
      items: {}
    Conditional:
      type: object
      description: A statement that may have a condition; a request with one that is not met is undone, with the code condition_failed.
      required: [sql]
      additionalProperties: false
      properties:
        sql: { type: string }
        params: { description: "A list as in the other form, or an object of named values." }
        rows: { type: integer, minimum: 0, description: "The number of rows that the statement must change." }
        min_rows: { type: integer, minimum: 0, description: "The smallest number of rows that the statement must change." }
    ErrorCode:
      type: string
      # docs/reference/error-codes.md is generated from this list. Keep each variant on one line, in JSON syntax.
      oneOf:
        - {"enum": ["not_appended"], "x-status": 200, "description": "The write was not appended to the Raft log, for example because the leader is unreachable or its disk is full.", "x-write-applied": "No", "x-retry": "Yes"}
        - {"enum": ["outcome_unknown"], "x-status": 200, "description": "The write may have been appended to the Raft log, but its commit was not confirmed, for example because of a timeout or a leader failure.", "x-write-applied": "Unknown", "x-retry": "Only with the same idempotency key. For a transaction, send the commit again."}
        - {"enum": ["unknown"], "x-status": 200, "description": "The request is older than the retained idempotency keys, so the cluster cannot determine whether an earlier attempt was applied. This attempt was not executed.", "x-write-applied": "Unknown", "x-retry": "No. Query the data to determine the outcome."}
        - {"enum": ["reply_not_kept"], "x-status": 200, "description": "The write was applied, but its results are unavailable: they were not stored for a retry, or they exceed the available memory.", "x-write-applied": "Yes", "x-retry": "No"}
        - {"enum": ["key_reused"], "x-status": 422, "description": "The idempotency key was already used with a different request body.", "x-write-applied": "No", "x-retry": "Yes, with a new idempotency key"}
        - {"enum": ["condition_failed"], "x-status": 200, "description": "The number of rows that a statement changed did not satisfy its `rows` or `min_rows` condition. The entire request was rolled back.", "x-write-applied": "No", "x-retry": "Yes, after reading the data again"}
        - {"enum": ["skipped"], "x-status": 200, "description": "An operator skipped the log entry because it blocked the entries after it.", "x-write-applied": "No", "x-retry": "No. The same write is likely to block the cluster again."}
        - {"enum": ["load_refused"], "x-status": 200, "description": "The load was rejected, for example because it was canceled or a part of the upload is missing.", "x-write-applied": "No", "x-retry": "Yes. Upload the entire file again."}
        - {"enum": ["transaction_conflict"], "x-status": 409, "description": "A concurrent write conflicted with the transaction, or the transaction could not acquire the write lock.", "x-write-applied": "No", "x-retry": "Yes. Restart the transaction."}
        - {"enum": ["transaction_aborted"], "x-status": 409, "description": "The transaction was aborted before it committed, for example because of the idle timeout or a node restart.", "x-write-applied": "No", "x-retry": "Yes. Restart the transaction."}
        - {"enum": ["transaction_committed"], "x-status": 409, "description": "A statement or a rollback arrived after the transaction had committed.", "x-write-applied": "The transaction was applied; this request was not.", "x-retry": "No"}
    Results:
      type: object
      required: [results]
      properties:
        results: { type: array, items: { type: object } }
        error: { type: string }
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
        catching_up: { type: boolean, description: It will vote once it has caught up. }
        applied_index: { type: integer, description: The last entry of the log that its database has. }
        quarantine: { type: string, description: Why it is in quarantine. }
        time: { type: number }
        time_s: { type: string }
        error: { type: string }
