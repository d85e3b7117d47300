components:
  responses:
    JaegerNames:
      description: The names.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/JaegerList"
            properties:
              data: {$ref: "#/components/schemas/Strings"}
    JaegerTraces:
      description: Whole traces.
      content:
        application/json:
          schema:
            $ref: "#/components/schemas/JaegerList"
            properties:
              data: {type: array, items: {$ref: "#/components/schemas/JaegerTrace"}}
    JaegerError:
      description: The request failed. The error is plain text if the request did not reach the query API.
      content:
        text/plain:
          schema: {type: string}
        application/json:
          schema:
            type: object
            required: [data, errors]
            properties:
              data: {type: "null"}
              errors:
                type: array
                items:
                  type: object
                  required: [code, msg]
                  properties:
                    code: {type: integer, description: The HTTP status.}
                    msg: {type: string}

  schemas:
    JaegerList:
      type: object
      required: [data, total, limit, offset, errors]
      properties:
        data: {type: array}
        total: {type: integer, description: The length of `data`.}
        limit: {const: 0}
        offset: {const: 0}
        errors: {type: "null"}
    JaegerSpanKind: {enum: [unspecified, internal, server, client, producer, consumer]}
    JaegerOperations:
      type: array
      items:
        type: object
        required: [name, spanKind]
        properties:
          name: {type: string}
          spanKind: {$ref: "#/components/schemas/JaegerSpanKind"}
    JaegerTags:
      type: array
      items:
        type: object
        required: [key, type, value]
        properties:
          key: {type: string}
          type: {enum: [string, bool, int64, float64, binary]}
          value: {type: [string, boolean, number]}
    JaegerTrace:
      type: object
      required: [traceID, spans, processes]
      properties:
        traceID: {type: string}
        spans: {type: array, items: {$ref: "#/components/schemas/JaegerSpan"}}
        processes:
          type: object
          description: The resources, by the `processID` of their spans.
          additionalProperties:
            type: object
            required: [serviceName, tags]
            properties:
              serviceName: {type: string}
              tags: {$ref: "#/components/schemas/JaegerTags"}
        warnings: {type: "null"}
    JaegerSpan:
      type: object
      required: [traceID, spanID, processID, operationName, startTime, duration, tags, references, logs]
      properties:
        traceID: {type: string}
        spanID: {type: string}
        processID: {type: string}
        operationName: {type: string}
        startTime: {type: integer, description: Unix microseconds.}
        duration: {type: integer, description: Microseconds.}
        tags: {$ref: "#/components/schemas/JaegerTags"}
        references:
          type: array
          items:
            type: object
            required: [refType, traceID, spanID]
            properties:
              refType: {enum: [CHILD_OF, FOLLOWS_FROM]}
              traceID: {type: string}
              spanID: {type: string}
        logs:
          type: array
          items:
            type: object
            required: [timestamp, fields]
            properties:
              timestamp: {type: integer, description: Unix microseconds.}
              fields: {$ref: "#/components/schemas/JaegerTags"}
        warnings: {type: "null"}
    JaegerSummary:
      type: object
      required: [traceId, rootServiceName, rootOperationName, minStartTimeUnixNano, maxEndTimeUnixNano, spanCount]
      properties:
        traceId: {type: string}
        rootServiceName: {type: string}
        rootOperationName: {type: string}
        minStartTimeUnixNano: {type: string}
        maxEndTimeUnixNano: {type: string}
        spanCount: {type: integer}
        errorSpanCount: {type: integer}
        orphanSpanCount: {type: integer, description: The spans whose parent is missing.}
        services:
          type: array
          items:
            type: object
            required: [name, spanCount, errorSpanCount]
            properties:
              name: {type: string}
              spanCount: {type: integer}
              errorSpanCount: {type: integer}
    JaegerSeries:
      type: object
      required: [labels, metricPoints]
      properties:
        labels:
          type: array
          items:
            type: object
            required: [name, value]
            properties:
              name: {enum: [service_name, operation]}
              value: {type: string}
        metricPoints:
          type: array
          items:
            type: object
            required: [timestamp, gaugeValue]
            properties:
              timestamp: {type: string, format: date-time}
              gaugeValue:
                type: object
                required: [doubleValue]
                properties:
                  doubleValue: {$ref: "#/components/schemas/OtlpDouble"}
