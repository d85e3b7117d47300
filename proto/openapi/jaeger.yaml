tags:
  - name: Jaeger
    description: >-
      What Jaeger's interface and Grafana's Jaeger data source call. Lists of services and operations cover the last two
      days, and have up to 10,000 entries.

x-traits:
  jaeger:
    tags: [Jaeger]
    responses:
      "400": {$ref: "#/components/responses/JaegerError"}
      "403": {$ref: "#/components/responses/JaegerError"}
      "422": {$ref: "#/components/responses/JaegerError"}
      "503": {$ref: "#/components/responses/JaegerError"}
      "504": {$ref: "#/components/responses/JaegerError"}

paths:
  /jaeger/api/services:
    get:
      operationId: listJaegerServices
      summary: List services
      x-traits: [read, jaeger, errors]
      responses:
        "200": {$ref: "#/components/responses/JaegerNames"}

  /jaeger/api/v3/services:
    get:
      operationId: listJaegerServicesV3
      summary: List services, in version 3 of the API
      x-traits: [read, jaeger, errors]
      responses:
        "200":
          description: The names.
          content:
            application/json:
              schema:
                type: object
                required: [services]
                properties:
                  services: {$ref: "#/components/schemas/Strings"}

  /jaeger/api/services/{name}/operations:
    get:
      operationId: listJaegerOperationNames
      summary: List the span names of a service
      x-traits: [read, jaeger, errors]
      parameters:
        - {name: name, in: path, required: true, description: The service., schema: {type: string}, example: web}
      responses:
        "200": {$ref: "#/components/responses/JaegerNames"}

  /jaeger/api/operations:
    get:
      operationId: listJaegerOperations
      summary: List the span names and kinds of a service
      x-traits: [read, jaeger, errors]
      parameters: &operations
        - &service
          name: service
          in: query
          description: The service.
          required: true
          schema: {type: string}
          example: web
        - name: spanKind
          in: query
          description: Lists only spans of this kind. The name `span_kind` works too.
          schema: {$ref: "#/components/schemas/JaegerSpanKind"}
      responses:
        "200":
          description: The operations.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/JaegerList"
                properties:
                  data: {$ref: "#/components/schemas/JaegerOperations"}

  /jaeger/api/v3/operations:
    get:
      operationId: listJaegerOperationsV3
      summary: List the span names and kinds of a service, in version 3 of the API
      x-traits: [read, jaeger, errors]
      parameters: *operations
      responses:
        "200":
          description: The operations.
          content:
            application/json:
              schema:
                type: object
                required: [operations]
                properties:
                  operations: {$ref: "#/components/schemas/JaegerOperations"}

  /jaeger/api/traces:
    get:
      operationId: searchJaegerTraces
      summary: Find the newest traces in which one span meets all conditions
      x-traits: [read, jaeger, errors]
      description: Needs either `service` or `traceID`.
      parameters:
        - {<<: *service, required: false}
        - name: traceID
          in: query
          description: Returns these traces instead of searching.
          schema: {$ref: "#/components/schemas/Strings"}
        - &operation {name: operation, in: query, description: The name of the span., schema: {type: string}}
        - &tags {name: tags, in: query, description: Attributes as a JSON object of texts., schema: {type: string}}
        - name: tag
          in: query
          description: Attributes as `NAME:VALUE`.
          schema: {$ref: "#/components/schemas/Strings"}
        - &min {name: minDuration, in: query, description: A lower bound such as `250ms`., schema: {type: string}}
        - &max {name: maxDuration, in: query, description: An upper bound such as `2s`., schema: {type: string}}
        - name: start
          in: query
          description: The start in Unix microseconds, by default an hour before the end.
          schema: {type: integer}
        - name: end
          in: query
          description: The end in Unix microseconds, by default now.
          schema: {type: integer}
        - &limit
          name: limit
          in: query
          description: The maximum number of traces.
          schema: {type: integer, minimum: 0, maximum: 10000, default: 100}
      responses:
        "200": {$ref: "#/components/responses/JaegerTraces"}

  /jaeger/api/v3/trace-summaries:
    get:
      operationId: searchJaegerSummaries
      summary: Summarize the newest traces in which one span meets all conditions
      x-traits: [read, jaeger, errors]
      parameters:
        - {<<: *service, name: query.serviceName}
        - {<<: *operation, name: query.operationName}
        - {<<: *tags, name: query.attributes}
        - {<<: *min, name: query.durationMin}
        - {<<: *max, name: query.durationMax}
        - {<<: *limit, name: query.searchDepth}
        - name: query.startTimeMin
          in: query
          description: The start of the range, by default an hour before its end.
          schema: {$ref: "#/components/schemas/LokiTime"}
        - name: query.startTimeMax
          in: query
          description: The end of the range, by default now.
          schema: {$ref: "#/components/schemas/LokiTime"}
      responses:
        "200":
          description: The summaries.
          content:
            application/json:
              schema:
                type: object
                required: [summaries]
                properties:
                  summaries: {type: array, items: {$ref: "#/components/schemas/JaegerSummary"}}

  /jaeger/api/traces/{id}:
    get:
      operationId: getJaegerTrace
      summary: Get a trace by its id
      x-traits: [read, jaeger, errors]
      parameters:
        - $ref: "#/components/parameters/TempoTraceId"
      responses:
        "200": {$ref: "#/components/responses/JaegerTraces"}
        "404": {$ref: "#/components/responses/JaegerError"}

  /jaeger/api/dependencies:
    get:
      operationId: listJaegerDependencies
      summary: Count the calls between services
      x-traits: [read, jaeger, errors]
      parameters:
        - &end
          name: endTs
          in: query
          description: The end in Unix milliseconds, by default now.
          schema: {type: integer, minimum: 0}
        - &lookback
          name: lookback
          in: query
          description: The length of the range in milliseconds.
          schema: {type: integer, minimum: 1, default: 86400000}
      responses:
        "200":
          description: The edges of the service graph.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/JaegerList"
                properties:
                  data:
                    type: array
                    items:
                      type: object
                      required: [parent, child, callCount]
                      properties:
                        parent: {type: string}
                        child: {type: string}
                        callCount: {type: integer}

  /jaeger/api/metrics/{name}:
    get:
      operationId: getJaegerMetrics
      summary: Get a chart of the Monitor tab from the span metrics
      x-traits: [read, jaeger, errors]
      parameters:
        - name: name
          in: path
          description: Calls per second, the share of failed calls, or milliseconds at a quantile.
          required: true
          schema: {enum: [calls, errors, latencies]}
          example: calls
        - name: service
          in: query
          description: The services.
          required: true
          schema: {type: array, items: {type: string}, minItems: 1, maxItems: 16}
          example: [web]
        - name: quantile
          in: query
          description: Required for `latencies`.
          schema: {type: number, minimum: 0, maximum: 1}
        - name: groupByOperation
          in: query
          description: Returns a series for each span name.
          schema: {type: boolean, default: false}
        - name: spanKind
          in: query
          description: The kinds of spans that count.
          schema: {type: array, items: {$ref: "#/components/schemas/JaegerSpanKind"}, default: [server]}
        - *end
        - {<<: *lookback, schema: {type: integer, minimum: 1, default: 3600000}}
        - name: step
          in: query
          description: The milliseconds between two points.
          schema: {type: integer, minimum: 1, default: 5000}
        - name: ratePer
          in: query
          description: The window of rates in milliseconds. It is raised to at least 30 seconds.
          schema: {type: integer, minimum: 1, default: 600000}
      responses:
        "200":
          description: The series.
          content:
            application/json:
              schema:
                type: object
                required: [name, type, help, metrics]
                properties:
                  name: {type: string}
                  type: {const: GAUGE}
                  help: {type: string}
                  metrics: {type: array, items: {$ref: "#/components/schemas/JaegerSeries"}}
