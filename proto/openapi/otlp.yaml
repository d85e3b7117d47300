tags:
  - name: OTLP
    description: >-
      OpenTelemetry's protocol, over HTTP and gRPC on the same port. Bodies can be compressed with gzip, zstd, lz4,
      snappy or deflate. The schemas show the main fields.
    externalDocs: {url: "https://opentelemetry.io/docs/specs/otlp/"}

x-traits:
  otlp:
    tags: [OTLP]
    responses:
      "400": {$ref: "#/components/responses/OtlpError"}
      "401": {$ref: "#/components/responses/OtlpError"}
      "403": {$ref: "#/components/responses/OtlpError"}
      "413": {$ref: "#/components/responses/OtlpError"}
      "415": {$ref: "#/components/responses/OtlpError"}
      "429": {$ref: "#/components/responses/OtlpError"}
      "503": {$ref: "#/components/responses/OtlpError"}
      "504": {$ref: "#/components/responses/OtlpError"}
  otlp-http:
    requestBody:
      required: true
      content:
        application/x-protobuf: &protobuf
          schema: {$ref: "#/components/schemas/Binary"}
    responses:
      "200": {$ref: "#/components/responses/OtlpStored"}

paths:
  /otlp/v1/logs:
    x-aliases: [/v1/logs]
    post:
      operationId: pushOtlpLogs
      summary: Push log records
      x-traits: [write, otlp, otlp-http]
      description: >-
        The resource attributes in `limits.otlp.index_attributes` become stream labels. Other attributes become
        structured metadata. A record without a time gets that of its arrival.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                resourceLogs: {type: array, items: {$ref: "#/components/schemas/OtlpResourceLogs"}}
            example:
              resourceLogs:
                - resource: &resource
                    attributes: [{key: service.name, value: {stringValue: web}}]
                  scopeLogs:
                    - logRecords: [{severityText: INFO, body: {stringValue: started}}]

  /otlp/v1/metrics:
    x-aliases: [/v1/metrics, /api/v1/otlp/v1/metrics, /prometheus/api/v1/otlp/v1/metrics]
    post:
      operationId: pushOtlpMetrics
      summary: Push metrics
      x-traits: [write, otlp, otlp-http]
      description: Names are translated by `limits.otlp.naming`. `limits.otlp.delta` says how deltas are stored.
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                resourceMetrics: {type: array, items: {$ref: "#/components/schemas/OtlpResourceMetrics"}}
            example:
              resourceMetrics:
                - resource: *resource
                  scopeMetrics:
                    - metrics: [{name: queue.length, gauge: {dataPoints: [{asDouble: 3}]}}]

  /otlp/v1/traces:
    x-aliases: [/v1/traces]
    post:
      operationId: pushOtlpSpans
      summary: Push spans
      x-traits: [write, otlp, otlp-http]
      description: The spans of a trace may arrive in any order. A span that is sent again counts once.
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/OtlpTrace"}
            example:
              resourceSpans:
                - resource: *resource
                  scopeSpans:
                    - spans:
                        - traceId: 0af7651916cd43dd8448eb211c80319c
                          spanId: b7ad6b7169203331
                          name: GET /cart
                          startTimeUnixNano: "1767225600000000000"
                          endTimeUnixNano: "1767225600250000000"

  /opentelemetry.proto.collector.logs.v1.LogsService/Export:
    post:
      operationId: pushOtlpLogsByGrpc
      summary: Push log records over gRPC
      x-traits: [write, otlp, grpc]

  /opentelemetry.proto.collector.metrics.v1.MetricsService/Export:
    post:
      operationId: pushOtlpMetricsByGrpc
      summary: Push metrics over gRPC
      x-traits: [write, otlp, grpc]

  /opentelemetry.proto.collector.trace.v1.TraceService/Export:
    post:
      operationId: pushOtlpSpansByGrpc
      summary: Push spans over gRPC
      x-traits: [write, otlp, grpc]

components:
  responses:
    OtlpStored:
      description: The rows are stored, except those that `partialSuccess` counts.
      content:
        application/json:
          schema:
            type: object
            properties:
              partialSuccess:
                type: object
                required: [errorMessage]
                properties:
                  errorMessage: {type: string}
                  rejectedLogRecords: {$ref: "#/components/schemas/OtlpInteger"}
                  rejectedDataPoints: {$ref: "#/components/schemas/OtlpInteger"}
                  rejectedSpans: {$ref: "#/components/schemas/OtlpInteger"}
        application/x-protobuf: *protobuf
    OtlpError:
      description: A `google.rpc.Status` in the content type of the request. Retry only 429, 503 and 504.
      content:
        application/json:
          schema:
            type: object
            required: [code, message]
            properties:
              code: {type: integer, description: The status code of gRPC.}
              message: {type: string}
        application/x-protobuf: *protobuf

  schemas:
    OtlpInteger: {type: [string, integer], pattern: "^-?[0-9]+$", description: An integer of 64 bits.}
    OtlpDouble:
      anyOf: [{type: number}, {enum: ["NaN", "Infinity", "-Infinity"]}]
    OtlpSpanId: {type: string, pattern: "^[0-9a-f]{16}$"}
    OtlpValue:
      description: Has one of these fields.
      type: object
      properties:
        stringValue: {type: string}
        boolValue: {type: boolean}
        intValue: {$ref: "#/components/schemas/OtlpInteger"}
        doubleValue: {$ref: "#/components/schemas/OtlpDouble"}
        bytesValue: {type: string, description: Base64.}
        arrayValue:
          type: object
          properties:
            values: {type: array, items: {$ref: "#/components/schemas/OtlpValue"}}
        kvlistValue:
          type: object
          properties:
            values: {$ref: "#/components/schemas/OtlpAttributes"}
    OtlpAttributes:
      type: array
      items: {$ref: "#/components/schemas/OtlpAttribute"}
    OtlpAttribute:
      type: object
      properties:
        key: {type: string}
        value: {$ref: "#/components/schemas/OtlpValue"}
    OtlpResource:
      type: object
      properties:
        attributes: {$ref: "#/components/schemas/OtlpAttributes"}
    OtlpScope:
      type: object
      properties:
        name: {type: string}
        version: {type: string}
    OtlpResourceLogs:
      type: object
      properties:
        resource: {$ref: "#/components/schemas/OtlpResource"}
        scopeLogs:
          type: array
          items:
            type: object
            properties:
              scope: {$ref: "#/components/schemas/OtlpScope"}
              logRecords: {type: array, items: {$ref: "#/components/schemas/OtlpLogRecord"}}
    OtlpLogRecord:
      type: object
      properties:
        timeUnixNano: {$ref: "#/components/schemas/OtlpInteger"}
        severityNumber: {type: integer}
        severityText: {type: string}
        body: {$ref: "#/components/schemas/OtlpValue"}
        attributes: {$ref: "#/components/schemas/OtlpAttributes"}
        traceId: {type: string, pattern: "^[0-9a-f]{32}$"}
        spanId: {$ref: "#/components/schemas/OtlpSpanId"}
    OtlpResourceMetrics:
      type: object
      properties:
        resource: {$ref: "#/components/schemas/OtlpResource"}
        scopeMetrics:
          type: array
          items:
            type: object
            properties:
              scope: {$ref: "#/components/schemas/OtlpScope"}
              metrics: {type: array, items: {$ref: "#/components/schemas/OtlpMetric"}}
    OtlpMetric:
      type: object
      required: [name]
      properties:
        name: {type: string}
        description: {type: string}
        unit: {type: string}
        gauge: {$ref: "#/components/schemas/OtlpPoints"}
        sum: {$ref: "#/components/schemas/OtlpPoints"}
        histogram: {$ref: "#/components/schemas/OtlpPoints"}
        exponentialHistogram: {$ref: "#/components/schemas/OtlpPoints"}
        summary: {$ref: "#/components/schemas/OtlpPoints"}
    OtlpPoints:
      type: object
      properties:
        aggregationTemporality: {type: integer, description: 1 is delta and 2 is cumulative.}
        isMonotonic: {type: boolean}
        dataPoints:
          type: array
          items:
            type: object
            properties:
              timeUnixNano: {$ref: "#/components/schemas/OtlpInteger"}
              attributes: {$ref: "#/components/schemas/OtlpAttributes"}
              asDouble: {$ref: "#/components/schemas/OtlpDouble"}
              asInt: {$ref: "#/components/schemas/OtlpInteger"}
              count: {$ref: "#/components/schemas/OtlpInteger"}
              sum: {$ref: "#/components/schemas/OtlpDouble"}
              bucketCounts: {type: array, items: {$ref: "#/components/schemas/OtlpInteger"}}
              explicitBounds: {type: array, items: {$ref: "#/components/schemas/OtlpDouble"}}
    OtlpTrace:
      type: object
      properties:
        resourceSpans: {type: array, items: {$ref: "#/components/schemas/OtlpResourceSpans"}}
    OtlpResourceSpans:
      type: object
      properties:
        resource: {$ref: "#/components/schemas/OtlpResource"}
        scopeSpans:
          type: array
          items:
            type: object
            properties:
              scope: {$ref: "#/components/schemas/OtlpScope"}
              spans: {type: array, items: {$ref: "#/components/schemas/OtlpSpan"}}
    OtlpSpan:
      description: Pushes have hexadecimal ids and numbers for enums. Tempo's API returns base64 and names.
      type: object
      required: [traceId, spanId]
      properties:
        traceId: {type: string}
        spanId: {type: string}
        parentSpanId: {type: string}
        name: {type: string}
        kind: {type: [integer, string]}
        startTimeUnixNano: {$ref: "#/components/schemas/OtlpInteger"}
        endTimeUnixNano: {$ref: "#/components/schemas/OtlpInteger"}
        attributes: {$ref: "#/components/schemas/OtlpAttributes"}
        status:
          type: object
          properties:
            code: {type: [integer, string]}
            message: {type: string}
        events:
          type: array
          items:
            type: object
            properties:
              timeUnixNano: {$ref: "#/components/schemas/OtlpInteger"}
              name: {type: string}
              attributes: {$ref: "#/components/schemas/OtlpAttributes"}
        links:
          type: array
          items:
            type: object
            properties:
              traceId: {type: string}
              spanId: {type: string}
              attributes: {$ref: "#/components/schemas/OtlpAttributes"}
