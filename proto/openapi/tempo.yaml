tags:
  - name: Tempo
    description: >-
      Queries of traces. Responses are JSON, or protobuf with `Accept: application/protobuf`. A partial response has the
      header `Warning`. Errors are plain text. A query that exceeds a limit gets 422.

x-traits:
  tempo:
    tags: [Tempo]
    responses:
      "422": {$ref: "#/components/responses/Unprocessable"}
  tempo-range:
    parameters:
      - name: start
        in: query
        description: The start of the range, in Unix seconds.
        schema: &seconds {type: integer, minimum: 0, maximum: 4294967295}
      - name: end
        in: query
        description: The end of the range, in Unix seconds.
        schema: *seconds
      - $ref: "#/components/parameters/PartialResponse"
  tempo-tags:
    description: >-
      Covers the spans that start in the range, which is the last hour by default. A list that reaches `limit` or 2 MiB
      has the entries of the newest spans.
    parameters:
      - name: q
        in: query
        description: A TraceQL filter for the spans. It may be unfinished.
        schema: {type: string}
      - name: limit
        in: query
        description: The maximum number of entries.
        schema: {type: integer, minimum: 0, maximum: 262144, default: 10000}
  tempo-metrics:
    parameters:
      - name: q
        in: query
        description: A TraceQL query with a metrics function. The name `query` works too.
        required: true
        schema: {type: string}
        example: "{} | rate() by (resource.service.name)"
      - $ref: "#/components/parameters/LokiStart"
      - $ref: "#/components/parameters/LokiEnd"
      - name: since
        in: query
        description: The length of the range, if `start` is missing.
        schema: {type: string, default: 1h}
      - name: maxSeries
        in: query
        description: Lowers the maximum number of series.
        schema: {type: integer, minimum: 0}
      - name: measured_quantiles
        in: query
        description: >-
          Only in Ouro. Quantiles of `duration` are then within 5 % of the true ones, and never outside of the spans'
          durations. A step without spans has none.
        schema: {type: boolean, default: false}
      - $ref: "#/components/parameters/PartialResponse"
    responses:
      "200":
        description: The series. A span counts at its start.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TempoMetrics"}
          application/protobuf: &protobuf
            schema: {$ref: "#/components/schemas/Binary"}

paths:
  /tempo/api/search:
    x-post-form: true
    get:
      operationId: searchTraces
      summary: Find traces
      x-traits: [read, tempo, tempo-range, errors]
      description: Returns the newest traces that match and overlap the range, which is the last hour by default.
      parameters:
        - name: q
          in: query
          description: A TraceQL query.
          schema: {type: string}
          example: '{resource.service.name="web"}'
        - name: tags
          in: query
          description: In place of `q`, attributes as logfmt. A text matches if it contains the value, in any case.
          schema: {type: string}
        - name: minDuration
          in: query
          description: The shortest duration, such as `250ms`. It does not apply with `q`.
          schema: {type: string}
        - name: maxDuration
          in: query
          description: The longest duration. It does not apply with `q`.
          schema: {type: string}
        - name: limit
          in: query
          description: The maximum number of traces.
          schema: {type: integer, minimum: 1, maximum: 262144, default: 20}
        - name: slowest
          in: query
          description: Only in Ouro. Returns the traces that take longest instead of the newest, and reads the whole range.
          schema: {type: boolean, default: false}
        - name: spss
          in: query
          description: The maximum number of spans in each span set. Zero means 100.
          schema: {type: integer, minimum: 0, maximum: 100, default: 3}
      responses:
        "200":
          description: The traces with their matching spans.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TempoSearchResult"}
            application/protobuf: *protobuf

  /tempo/api/v2/traces/{id}:
    x-post-form: true
    get:
      operationId: getTrace
      summary: Get a trace by its id
      x-traits: [read, tempo, tempo-range, errors]
      description: >-
        Searches all time by default. A response of 8 MiB or more is streamed, and must be read within
        `limits.query_timeout`.
      parameters:
        - $ref: "#/components/parameters/TempoTraceId"
        - name: q
          in: query
          description: Returns only the spans that match one TraceQL filter, such as `{status=error}`.
          schema: {type: string}
        - name: match_depth
          in: query
          description: Adds this many levels below the matching spans, or all with -1.
          schema: {type: integer, minimum: -1, default: 0}
        - name: keep_hierarchy
          in: query
          description: Adds the ancestors of the matching spans.
          schema: {type: boolean, default: false}
        - name: ancestor_depth
          in: query
          description: The levels of ancestors to add, or all with -1.
          schema: {type: integer, minimum: -1, default: -1}
      responses:
        "200":
          description: The trace. It has no spans if it is unknown.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TempoTrace"}
            application/protobuf: *protobuf

  /tempo/api/traces/{id}:
    x-post-form: true
    get:
      operationId: getTraceV1
      summary: Get a trace by its id, in the first version of the API
      x-traits: [read, tempo, tempo-range, errors]
      parameters:
        - $ref: "#/components/parameters/TempoTraceId"
      responses:
        "200":
          description: The trace.
          content:
            application/json:
              schema:
                type: object
                required: [batches]
                properties:
                  batches: {type: array, items: {$ref: "#/components/schemas/OtlpResourceSpans"}}
            application/protobuf: *protobuf
        "404": {$ref: "#/components/responses/NotFound"}

  /tempo/api/v2/search/tags:
    x-post-form: true
    get:
      operationId: listSpanTags
      summary: List the names of attributes by scope
      x-traits: [read, tempo, tempo-tags, tempo-range, errors]
      parameters:
        - $ref: "#/components/parameters/TempoScope"
      responses:
        "200":
          description: The scopes that have attributes.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TempoScopedTags"}
            application/protobuf: *protobuf

  /tempo/api/search/tags:
    x-post-form: true
    get:
      operationId: listSpanTagsV1
      summary: List the names of attributes
      x-traits: [read, tempo, tempo-tags, tempo-range, errors]
      parameters:
        - $ref: "#/components/parameters/TempoScope"
      responses:
        "200":
          description: The names, without their scopes.
          content:
            application/json:
              schema:
                type: object
                required: [tagNames]
                properties:
                  tagNames: {$ref: "#/components/schemas/Strings"}
                  metrics: {$ref: "#/components/schemas/TempoStats"}
            application/protobuf: *protobuf

  /tempo/api/v2/search/tag/{name}/values:
    x-post-form: true
    get:
      operationId: listSpanTagValues
      summary: List the values of an attribute with their types
      x-traits: [read, tempo, tempo-tags, tempo-range, errors]
      parameters:
        - name: name
          in: path
          description: An attribute or an intrinsic, as in TraceQL.
          required: true
          schema: {type: string}
          example: resource.service.name
      responses:
        "200":
          description: The values.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/TempoTypedValues"}
            application/protobuf: *protobuf

  /tempo/api/search/tag/{name}/values:
    x-post-form: true
    get:
      operationId: listSpanTagValuesV1
      summary: List the values of an attribute
      x-traits: [read, tempo, tempo-tags, tempo-range, errors]
      parameters:
        - name: name
          in: path
          description: An attribute without its scope.
          required: true
          schema: {type: string}
          example: service.name
      responses:
        "200":
          description: The values.
          content:
            application/json:
              schema:
                type: object
                required: [tagValues]
                properties:
                  tagValues: {$ref: "#/components/schemas/Strings"}
                  metrics: {$ref: "#/components/schemas/TempoStats"}
            application/protobuf: *protobuf

  /tempo/api/metrics/query_range:
    x-post-form: true
    get:
      operationId: querySpanMetrics
      summary: Compute series from spans
      x-traits: [read, tempo, tempo-metrics, errors]
      parameters:
        - name: step
          in: query
          description: The time between two points. A range has at most 10,000 steps.
          schema: {$ref: "#/components/schemas/PrometheusDuration"}
        - name: exemplars
          in: query
          description: The maximum number of exemplars.
          schema: {type: integer, minimum: 0, default: 100}
        - name: clip
          in: query
          description: Only in Ouro. The first and last steps then have no spans from before `start`, or from `end` on.
          schema: {type: boolean, default: false}

  /tempo/api/metrics/query:
    x-post-form: true
    get:
      operationId: querySpanMetricsInstant
      summary: Compute one value for each series from spans
      x-traits: [read, tempo, tempo-metrics, errors]

  /api/v1/ouro/traces/export:
    x-post-form: true
    get:
      operationId: exportSpans
      summary: Export the spans that start in a range
      x-traits: [read, tempo, errors]
      description: The spans must fit in `limits.query_memory`, so `ouro export` asks for one short range at a time.
      parameters:
        - name: q
          in: query
          description: A TraceQL query that the spans must match.
          schema: {type: string, default: "{}"}
        - name: start
          in: query
          description: The start of the range.
          required: true
          schema: {$ref: "#/components/schemas/LokiTime"}
          example: "2026-01-01T00:00:00Z"
        - name: end
          in: query
          description: The end of the range, exclusive.
          required: true
          schema: {$ref: "#/components/schemas/LokiTime"}
          example: "2026-01-01T01:00:00Z"
      responses:
        "200":
          description: An `ExportTraceServiceRequest` of OTLP. It is never partial.
          content:
            application/x-protobuf: *protobuf

  /tempo/api/echo:
    get:
      operationId: echoTempo
      summary: Answer Grafana's test of the data source
      x-traits: [read, tempo, errors]
      responses:
        "200":
          description: The word `echo`.
          content:
            text/plain:
              schema: {type: string}

  /tempo/api/status/buildinfo:
    get:
      operationId: getTempoBuildInfo
      summary: Show which version of Tempo's API this is
      x-traits: [authenticated, tempo, errors]
      responses:
        "200":
          description: The versions.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PrometheusBuildInfo"}

  /tempopb.StreamingQuerier/Search:
    post:
      operationId: searchTracesByGrpc
      summary: Find traces over gRPC
      x-traits: [read, tempo, grpc, errors]
      description: The stream has only the final result, in messages of 3 MiB.

  /tempopb.StreamingQuerier/SearchTags:
    post:
      operationId: listSpanTagsV1ByGrpc
      summary: List the names of attributes over gRPC
      x-traits: [read, tempo, grpc, errors]

  /tempopb.StreamingQuerier/SearchTagsV2:
    post:
      operationId: listSpanTagsByGrpc
      summary: List the names of attributes by scope over gRPC
      x-traits: [read, tempo, grpc, errors]

  /tempopb.StreamingQuerier/SearchTagValues:
    post:
      operationId: listSpanTagValuesV1ByGrpc
      summary: List the values of an attribute over gRPC
      x-traits: [read, tempo, grpc, errors]

  /tempopb.StreamingQuerier/SearchTagValuesV2:
    post:
      operationId: listSpanTagValuesByGrpc
      summary: List the values of an attribute with their types over gRPC
      x-traits: [read, tempo, grpc, errors]

  /tempopb.StreamingQuerier/MetricsQueryRange:
    post:
      operationId: querySpanMetricsByGrpc
      summary: Compute series from spans over gRPC
      x-traits: [read, tempo, grpc, errors]

  /tempopb.StreamingQuerier/MetricsQueryInstant:
    post:
      operationId: querySpanMetricsInstantByGrpc
      summary: Compute one value for each series over gRPC
      x-traits: [read, tempo, grpc, errors]
