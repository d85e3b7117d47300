paths:
  /api/v1/ouro/changes:
    get:
      operationId: getChanges
      summary: Report what is unusual in a range
      tags: [Insights]
      x-traits: [read, insight, errors]
      parameters:
        - $ref: "#/components/parameters/InsightQuery"
        - name: find
          in: query
          description: Selects the part of the range in which errors rose or trouble began, as `ouro changed` does.
          schema: {type: boolean, default: false}
        - name: baseline
          in: query
          description: >-
            Compares with the time before the selection, or with last week. `week` allows ranges of up to 6 days.
          schema: {type: string, enum: [before, week], default: before}
      responses:
        "200":
          description: The differences between the selection and the baseline.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Changes"}}

  /api/v1/ouro/changes/fields:
    get:
      operationId: getFieldChanges
      summary: Find values of fields that became more frequent
      tags: [Insights]
      x-traits: [read, insight, errors]
      description: Compares samples of up to 1,000 lines from each range.
      parameters:
        - name: query
          in: query
          required: true
          description: A LogQL query for lines.
          schema: {type: string}
          example: '{app="web"}'
        - name: baseline_start
          in: query
          required: true
          schema: {$ref: "#/components/schemas/LokiTime"}
          example: 1700000000
        - name: baseline_end
          in: query
          required: true
          schema: {$ref: "#/components/schemas/LokiTime"}
          example: 1700003600
      responses:
        "200":
          description: The values whose share has doubled and risen by 20 points.
          content:
            application/json:
              schema:
                type: object
                required: [lines, pattern]
                properties:
                  lines:
                    type: array
                    description: The lines of the selector in the range, against those in the baseline.
                    items: {$ref: "#/components/schemas/SampledChange"}
                  pattern:
                    type: array
                    description: The lines of the query against the other lines of its selector, both in the range.
                    items: {$ref: "#/components/schemas/SampledChange"}

  /api/v1/ouro/traces/operations:
    get:
      operationId: listTracedOperations
      summary: Report the durations and database queries of each view and task
      tags: [Insights]
      x-traits: [read, insight, errors]
      parameters:
        - {name: service, in: query, description: The default is all services., schema: {type: string}}
        - name: q
          in: query
          description: A TraceQL search. A request or task counts if this selects its own span.
          schema: {type: string, default: "{}"}
          example: "{duration > 1s}"
        - name: sort
          in: query
          description: The figure whose highest values come first. `time` is the total, and `errors` their share.
          schema: {type: string, enum: [time, count, errors, p50, p95, queries, query_time], default: time}
      responses:
        "200":
          description: A report on the newest two million spans of the range.
          content:
            application/json:
              schema:
                type: object
                required: [operations, is_complete, is_estimated, warnings]
                properties:
                  operations:
                    type: array
                    items: {$ref: "#/components/schemas/Operation"}
                  is_complete: {type: boolean, description: Whether the report covers all spans of the range.}
                  is_estimated:
                    type: boolean
                    description: Whether sampling has dropped traces, so that the others were weighted.
                  warnings:
                    type: array
                    description: What the report lacks, and where traces could not be weighted.
                    items: {type: string}

components:
  schemas:
    Changes:
      description: The steps are those of the baseline, even if it is a week earlier, and then those of the selection.
      allOf:
        - $ref: "#/components/schemas/StepGrid"
        - type: object
          required:
            [selection, baseline, history_start, line_counts, error_counts, patterns, fields, largest, releases,
             findings, warnings]
          properties:
            selection: {$ref: "#/components/schemas/Interval"}
            baseline:
              description: Null if it would have no lines. All errors are then new.
              oneOf: [{$ref: "#/components/schemas/Interval"}, {type: "null"}]
            history_start:
              type: integer
              description: A pattern is new if it has no line between this time and the selection.
            line_counts: {type: array, items: {type: integer}}
            error_counts: {type: array, items: {type: integer}}
            patterns:
              type: array
              description: The most important first. Empty if nothing unusual happened.
              items: {$ref: "#/components/schemas/PatternChange"}
            fields: {type: array, items: {$ref: "#/components/schemas/FieldChange"}}
            largest:
              type: array
              description: The most frequent patterns of the selection, errors first.
              items: {$ref: "#/components/schemas/LogPattern"}
            releases: {type: array, items: {$ref: "#/components/schemas/Release"}}
            findings:
              type: array
              description: The services that are failing, silent or slow at the end of the range, the worst first.
              items:
                allOf:
                  - $ref: "#/components/schemas/HealthFinding"
                  - type: object
                    required: [application]
                    properties:
                      application: {type: string}
            warnings: {type: array, items: {type: string}}
    PatternChange:
      description: Its `count` is that of the selection.
      allOf:
        - $ref: "#/components/schemas/LogPattern"
        - type: object
          required: [change, expected, score, group]
          properties:
            change: {type: string, enum: [new, more, fewer, gone]}
            expected: {type: number, description: The count that the baseline predicts for the selection.}
            score: {type: number, description: Higher is more unusual.}
            group: {type: integer, description: Changes with the same number began together.}
    FieldChange:
      type: object
      description: A stream label, or the method, route or status of requests. Shares are fractions of all lines.
      required: [name, value, is_label, share, baseline_share, score]
      properties:
        name: {type: string}
        value: {type: string}
        is_label: {type: boolean, description: Whether it can stand in a stream selector.}
        share: {type: number}
        baseline_share: {type: number}
        score: {type: number}
    SampledChange:
      type: object
      description: A value in a sample of lines. Shares are fractions of the lines that have the field.
      required: [name, value, share, baseline_share, score]
      properties:
        name: {type: string}
        value: {type: string}
        share: {type: number}
        baseline_share: {type: number}
        score: {type: number}
    Operation:
      type: object
      description: The root, server or consumer spans of one service and name.
      required:
        [service, name, kind, count, errors, seconds_p50, seconds_p95, seconds_total, queries_mean, queries_max,
         query_seconds_mean, slowest_trace_id, repeated]
      properties:
        service: {type: string}
        name: {type: string}
        kind: {type: string, enum: [unspecified, internal, server, client, producer, consumer]}
        count: {type: integer}
        errors: {type: integer}
        seconds_p50: {type: number}
        seconds_p95: {type: number}
        seconds_total: {type: number}
        queries_mean: {type: number, description: Database queries per request.}
        queries_max: {type: integer}
        query_seconds_mean: {type: number, description: Queries that run at the same time are added up.}
        slowest_trace_id: {type: string}
        repeated: {type: array, items: {$ref: "#/components/schemas/RepeatedStatement"}}
    RepeatedStatement:
      type: object
      description: A database statement that one request runs five times or more.
      required: [statement, max_count, requests, seconds_mean, trace_id, span_id]
      properties:
        statement: {type: string, description: Literals are replaced by question marks.}
        max_count: {type: integer, description: The most times in one request.}
        requests: {type: integer, description: How many requests repeat it.}
        seconds_mean: {type: number, description: The time of all its repetitions in such a request.}
        trace_id: {type: string, description: The request with the most repetitions.}
        span_id: {type: string, description: Its first span in that request.}
