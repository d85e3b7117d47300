tags:
  - name: Deletion
    description: >-
      Needs `limits.deletion`, or the status is 403. Rows are hidden at once, and removed from the bucket after
      `compactor.delete_delay`. Until then, a request can be cancelled.

x-traits:
  list-deletions:
    tags: [Deletion]
    responses:
      "200":
        description: The tenant's requests for this signal.
        content:
          application/json:
            schema: {type: array, items: {$ref: "#/components/schemas/DeleteRequest"}}
  request-deletion:
    tags: [Deletion]
    description: The range includes both of its ends. It ends now by default, and cannot reach into the future.
    responses:
      "204": {description: The rows are hidden.}
      "422": {$ref: "#/components/responses/PrometheusError"}
  cancel-deletion:
    tags: [Deletion]
    parameters:
      - name: request_id
        in: query
        description: The id of a request that is not processed yet.
        required: true
        schema: {type: string}
      - name: force
        in: query
        description: Cancels the request even if some of its rows are removed already.
        schema: {type: boolean, default: false}
    responses:
      "204": {description: The remaining rows are visible again.}
      "404": {$ref: "#/components/responses/PrometheusError"}

paths:
  /loki/api/v1/delete:
    get:
      operationId: listLogDeletions
      summary: List the requests to delete lines
      x-traits: [manage, list-deletions, errors]
    post: &logs
      operationId: deleteLogs
      summary: Delete lines
      x-traits: [manage, request-deletion, errors]
      parameters:
        - name: query
          in: query
          description: A stream selector with optional line filters, label filters and parsers.
          required: true
          schema: {type: string}
          example: '{app="billing"} |= "password"'
        - name: start
          in: query
          description: The start of the range.
          required: true
          schema: {$ref: "#/components/schemas/LokiTime"}
          example: "2026-01-01T00:00:00Z"
        - $ref: "#/components/parameters/LokiEnd"
    put: {<<: *logs, operationId: deleteLogsByPut}
    delete:
      operationId: cancelLogDeletion
      summary: Cancel a request to delete lines
      x-traits: [manage, cancel-deletion, errors]

  /prometheus/api/v1/admin/tsdb/delete_series:
    get:
      operationId: listSeriesDeletions
      summary: List the requests to delete samples
      x-traits: [manage, list-deletions, prometheus-errors]
    post: &series
      operationId: deleteSeries
      summary: Delete samples
      x-traits: [manage, request-deletion, prometheus-range, prometheus-errors]
      parameters:
        - name: match[]
          in: query
          description: Series selectors. Each becomes a request.
          required: true
          schema: {type: array, items: {type: string}, minItems: 1, maxItems: 20}
          example: ['{job="billing"}']
    put: {<<: *series, operationId: deleteSeriesByPut}
    delete:
      operationId: cancelSeriesDeletion
      summary: Cancel a request to delete samples
      x-traits: [manage, cancel-deletion, prometheus-errors]

  /tempo/api/delete:
    get:
      operationId: listSpanDeletions
      summary: List the requests to delete spans
      x-traits: [manage, list-deletions, errors]
    post: &spans
      operationId: deleteSpans
      summary: Delete spans
      x-traits: [manage, request-deletion, errors]
      parameters:
        - name: query
          in: query
          description: A TraceQL filter that compares attributes, intrinsics of the span or `trace:id` with values.
          required: true
          schema: {type: string}
          example: '{span.user.email = "ada@example.org"}'
        - name: start
          in: query
          description: The earliest start of a span. By default, there is no bound.
          schema: {$ref: "#/components/schemas/LokiTime"}
        - $ref: "#/components/parameters/LokiEnd"
    put: {<<: *spans, operationId: deleteSpansByPut}
    delete:
      operationId: cancelSpanDeletion
      summary: Cancel a request to delete spans
      x-traits: [manage, cancel-deletion, errors]

  /compactor/delete_tenant:
    post:
      operationId: deleteTenant
      summary: Delete all data of a tenant
      x-traits: [admin, errors]
      tags: [Deletion]
      description: Creates a request for each signal. Public links end at once. Rows with later times are kept.
      parameters: &tenant
        - name: X-Scope-OrgID
          in: header
          description: The tenant.
          required: true
          schema: {type: string}
          example: retired
      responses:
        "200": {description: The rows are hidden.}

  /compactor/delete_tenant_status:
    get:
      operationId: getTenantDeletion
      summary: Show the progress of a tenant's deletion
      x-traits: [admin, errors]
      tags: [Deletion]
      parameters: *tenant
      responses:
        "200":
          description: What the tenant still has.
          content:
            application/json:
              schema:
                type: object
                required: [tenant_id, asked, processed, blocks_deleted, segments, blocks, rows]
                properties:
                  tenant_id: {type: string}
                  asked: {type: [integer, "null"], description: The time of the request in Unix milliseconds.}
                  processed: {type: boolean}
                  blocks_deleted: {type: boolean, description: It is processed and no object has rows of the tenant.}
                  segments: {type: integer}
                  blocks: {type: integer}
                  rows: {type: integer}

components:
  schemas:
    DeleteRequest:
      description: Times are Unix seconds.
      type: object
      required: [request_id, query, start_time, end_time, created_at, status]
      properties:
        request_id: {type: string}
        query: {type: string, description: Empty if the whole tenant is deleted.}
        start_time: {type: number}
        end_time: {type: number}
        created_at: {type: number}
        status: {enum: [received, processed]}
