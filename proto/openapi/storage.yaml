tags:
  - name: Storage
    description: The catalog, compaction, retention and imports. Any querier forwards these requests.

x-traits:
  storage:
    tags: [Storage]
  held-rows:
    parameters:
      - &tenant
        name: tenant
        in: query
        description: Applies only to this tenant.
        schema: {type: string}
    responses:
      "200":
        description: The rows by tenant and signal.
        content:
          application/json:
            schema: {type: array, items: {$ref: "#/components/schemas/OperatorHeldRows"}}

paths:
  /catalog:
    get:
      operationId: listObjects
      summary: List all segments and blocks
      x-traits: [admin, storage, errors]
      responses:
        "200":
          description: The objects in the catalog.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [name, bytes, rows]
                  properties:
                    name: {type: string}
                    bytes: {type: integer}
                    rows: {type: integer}
                    entries:
                      type: [array, "null"]
                      description: For a segment, its shard, the journal entry before its first one, and its last one.

  /catalog/adopt:
    post:
      operationId: adoptBucket
      summary: Make this installation the owner of its bucket
      x-traits: [admin, storage, errors]
      description: The status is 409 while another owner runs.
      responses:
        "200":
          description: The bucket belongs to this installation.
          content:
            text/plain:
              schema: {type: string}
        "409": {$ref: "#/components/responses/Conflict"}

  /compactor/status:
    get:
      operationId: getCompactorStatus
      summary: Show the work of compactors
      x-traits: [admin, storage, errors]
      responses:
        "200":
          description: From a querier, the status of the compactor that maintains the bucket, and the list `compactors`.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/OperatorCompactorStatus"}

  /compactor/expired:
    get:
      operationId: listExpiredObjects
      summary: List the objects in which all rows have expired
      x-traits: [admin, storage, errors]
      description: With a retention such as `logs=7d`, shows what would expire. It changes nothing.
      parameters:
        - *tenant
        - {name: logs, in: query, description: A retention to try for logs., schema: {type: string}, example: 7d}
        - {name: metrics, in: query, description: A retention to try for metrics., schema: {type: string}}
        - {name: traces, in: query, description: A retention to try for traces., schema: {type: string}}
      responses:
        "200":
          description: The objects.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [name, rows, bytes, tenants]
                  properties:
                    name: {type: string}
                    rows: {type: integer}
                    bytes: {type: integer}
                    tenants: {$ref: "#/components/schemas/Strings"}

  /compactor/held:
    get:
      operationId: listHeldRows
      summary: List the rows that wait for `compactor.retention_delay`
      x-traits: [admin, storage, held-rows, errors]

  /compactor/confirm:
    post:
      operationId: confirmExpiry
      summary: Destroy the held rows without further delay
      description: Needs exactly one of the parameters, and cannot be undone.
      x-traits: [admin, storage, held-rows, errors]
      parameters:
        - {name: clock, in: query, description: Ends only the wait after a jump of the clock., schema: {type: boolean}, example: true}
        - {name: all_tenants, in: query, description: Ends all waits., schema: {type: boolean}}

  /compactor/reclaim:
    get:
      operationId: listGaps
      summary: Show the objects in the bucket that the catalog cannot place
      x-traits: [admin, storage, errors]
      description: Compares the catalog with the bucket first, as the compactor's next run would.
      responses:
        "200":
          description: The readable objects by tenant and signal, and the number of other gaps.
          content:
            application/json:
              schema:
                type: object
                required: [reclaimable, other_gaps]
                properties:
                  reclaimable:
                    type: array
                    items:
                      type: object
                      required: [tenant, signal, objects, min_ms, max_ms]
                      properties:
                        tenant: {type: string}
                        signal: {type: string}
                        objects: {type: integer}
                        min_ms: {type: integer}
                        max_ms: {type: integer}
                  other_gaps: {type: integer}
    post:
      operationId: reclaimObjects
      summary: Make the objects of gaps readable, or give them up
      x-traits: [admin, storage, errors]
      description: Deleted rows can return. A request works for about ten seconds.
      parameters:
        - {name: discard, in: query, description: Give up all gaps instead., schema: {type: boolean}}
        - {name: after, in: query, description: The last answer's `continue_after`., schema: {type: string}}
      responses:
        "200":
          description: What this request has done.
          content:
            application/json:
              schema:
                type: object
                required: [closed_gaps, failures, continue_after]
                properties:
                  closed_gaps: {type: integer}
                  failures: {$ref: "#/components/schemas/Strings"}
                  continue_after: {type: [string, "null"]}

  /compactor/import:
    get:
      operationId: getImportStatus
      summary: Show what was imported, so that `ouro import` can resume
      x-traits: [admin, storage, errors]
      parameters:
        - {name: tenant, in: query, required: true, description: The tenant., schema: {type: string}, example: shop}
        - name: signal
          in: query
          description: The signal.
          required: true
          schema: {enum: [logs, metrics]}
          example: logs
      responses:
        "200":
          description: The uploads so far, and the tenant's settings that apply to an import.
          content:
            application/json:
              schema:
                type: object
                required: [receipts, oldest_time, service_name_labels]
                properties:
                  receipts:
                    type: array
                    description: The parameters of each upload.
                    items: {type: object, additionalProperties: {type: integer}}
                  oldest_time:
                    type: integer
                    description: Older rows have expired. Unix nanoseconds for logs, and milliseconds for metrics.
                  service_name_labels: {$ref: "#/components/schemas/Strings"}
                  reads_log_columns:
                    type: boolean
                    description: Always true.
                  shorter_retentions:
                    type: array
                    description: The rows that have passed one of `limits.retention.shorter`, as delete requests.
                    items:
                      type: object
                      additionalProperties: true
                      properties:
                        query: {type: string}
                        end: {type: integer, description: "The last expired time, in the unit of `oldest_time`."}
                  levels:
                    type: object
                    description: How distributors add `detected_level` to the tenant's lines.
                    properties:
                      fields: {$ref: "#/components/schemas/Strings"}
                      is_stored_for_otlp: {type: boolean}
                      is_stored_for_pushes: {type: boolean}
                  redaction:
                    type: object
                    description: Present if these rules apply to imports. The client must apply them before it uploads.
                    required: [settings]
                    properties:
                      settings: {type: object, additionalProperties: true, description: "The tenant's `limits.redact`."}
                      key_id: {type: string, description: "Identifies the key, if the compactor can read it."}
                  has_lost_rows:
                    type: boolean
                    description: Whether a damaged object makes some queries of the tenant partial.
    post:
      operationId: importBlock
      summary: Store a block that `ouro import` has encoded
      x-traits: [admin, storage, errors]
      description: The limits of pushes do not apply.
      parameters:
        - &count
          name: rows
          in: query
          description: The number of rows in the block.
          required: true
          schema: {type: integer, minimum: 0}
          example: 1
        - {<<: *count, name: id, description: A hash of the rows.}
        - {<<: *count, name: window, description: A hash of the source and the time range that they were read from.}
        - {<<: *count, name: total, description: The rows of all uploads of the window. It is 0 except in the last one.}
        - {<<: *count, name: read, description: Like `total` but with the source's duplicate and deleted rows.}
      requestBody:
        required: true
        description: The lines or samples of one tenant and one day, in at most 128 MiB.
        content:
          application/octet-stream:
            schema: {$ref: "#/components/schemas/Binary"}
      responses:
        "200": {$ref: "#/components/responses/Done"}
        "409": {$ref: "#/components/responses/Conflict"}

  /compactor/import_done:
    post:
      operationId: finishImport
      summary: Copy the catalog to the bucket after an import
      x-traits: [admin, storage, errors]
      responses:
        "200": {$ref: "#/components/responses/Done"}

  /compactor/backup_done:
    post:
      operationId: recordBackup
      summary: Record that a backup is complete
      description: "`ouro backup` calls it. The doctor and `ouro_backup_age_seconds` count from then on."
      x-traits: [admin, storage, errors]
      responses:
        "200": {$ref: "#/components/responses/Done"}

components:
  schemas:
    OperatorSignal: {enum: [logs, metrics, traces]}
    OperatorHeldRows:
      type: object
      required: [tenant, signal, rows, bytes, remaining_seconds, causes]
      properties:
        tenant: {type: string}
        signal: {$ref: "#/components/schemas/OperatorSignal"}
        rows: {type: integer}
        bytes: {type: integer}
        remaining_seconds: {type: integer, description: Until the first of them may be destroyed.}
        causes: {$ref: "#/components/schemas/Strings"}
    OperatorCompactorStatus:
      type: object
      required: [leads, merges, merge, objects, done]
      properties:
        leads: &leads {type: boolean, description: Whether this compactor maintains the bucket.}
        merges: {type: integer, description: The running merges of all compactors.}
        merge: {$ref: "#/components/schemas/OperatorMerge"}
        done: &done
          type: object
          description: Counts since the compactor started, such as `merges`, `rows`, `expired` and `failures`.
          additionalProperties: {type: integer}
        objects:
          type: array
          items:
            type: object
            required: [signal, kind, objects, rows, raw_bytes, bytes]
            properties:
              signal: {$ref: "#/components/schemas/OperatorSignal"}
              kind: {type: string, examples: [segments, blocks of level 1]}
              objects: {type: integer}
              rows: {type: integer}
              raw_bytes: {type: integer}
              bytes: {type: integer}
        compactors:
          type: array
          items:
            type: object
            required: [name]
            properties:
              name: {type: string}
              leads: *leads
              merge: {$ref: "#/components/schemas/OperatorMerge"}
              done: *done
              error: {type: string, description: Why this compactor did not answer.}
    OperatorMerge:
      type: [object, "null"]
      description: The running merge of a compactor.
      required: [signal, level, inputs, raw_bytes, raw_bytes_done, tenant, seconds]
      properties:
        signal: {$ref: "#/components/schemas/OperatorSignal"}
        level: {type: integer, description: The level of the blocks that it writes.}
        inputs: {type: integer, description: The number of objects that it reads.}
        raw_bytes: {type: integer, description: Their size before encoding.}
        raw_bytes_done: {type: integer}
        tenant: {type: [string, "null"]}
        seconds: {type: integer}
