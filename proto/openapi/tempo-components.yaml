components:
  parameters:
    TempoTraceId:
      name: id
      in: path
      description: The trace id. Leading zeros are optional.
      required: true
      schema: {type: string, pattern: "^[0-9a-fA-F]{1,32}$"}
      example: 4bf92f3577b34da6a3ce929d0e0e4736
    TempoScope:
      name: scope
      in: query
      description: Lists only this scope. `none` means the same as `all`.
      schema: {enum: [all, none, resource, span, event, link, instrumentation, intrinsic, trace], default: all}

  schemas:
    TempoStats:
      description: What the query read. It is empty for tags and for a trace by its id.
      type: object
      properties:
        inspectedTraces: {type: integer}
        inspectedSpans: {$ref: "#/components/schemas/OtlpInteger"}
        inspectedBytes: {$ref: "#/components/schemas/OtlpInteger"}
        totalBlocks: {type: integer}
        totalJobs: {type: integer}
        completedJobs: {type: integer, description: Less than `totalJobs` if a search is partial.}
    TempoSearchResult:
      type: object
      required: [traces, metrics]
      properties:
        traces: {type: array, items: {$ref: "#/components/schemas/TempoTraceMatch"}}
        metrics: {$ref: "#/components/schemas/TempoStats"}
    TempoTraceMatch:
      type: object
      required: [traceID, rootServiceName, rootTraceName, startTimeUnixNano, durationMs, spanSets, serviceStats]
      properties:
        traceID: {type: string, description: Hexadecimal without leading zeros.}
        rootServiceName: {type: string}
        rootTraceName: {type: string}
        startTimeUnixNano: {type: string}
        durationMs: {type: integer}
        spanSet: {$ref: "#/components/schemas/TempoSpanSet"}
        spanSets: {type: array, items: {$ref: "#/components/schemas/TempoSpanSet"}}
        serviceStats:
          type: object
          additionalProperties:
            type: object
            required: [spanCount]
            properties:
              spanCount: {type: integer}
              errorCount: {type: integer}
    TempoSpanSet:
      type: object
      required: [spans, matched]
      properties:
        matched: {type: integer, description: Also counts the spans beyond `spss`.}
        attributes: {$ref: "#/components/schemas/OtlpAttributes"}
        spans:
          type: array
          items: {$ref: "#/components/schemas/TempoSpanMatch"}
    TempoSpanMatch:
      type: object
      required: [spanID, name, startTimeUnixNano, durationNanos]
      properties:
        spanID: {$ref: "#/components/schemas/OtlpSpanId"}
        name: {type: string}
        startTimeUnixNano: {type: string}
        durationNanos: {type: string}
        attributes: {$ref: "#/components/schemas/OtlpAttributes"}
    TempoTrace:
      type: object
      required: [trace]
      properties:
        trace: {$ref: "#/components/schemas/OtlpTrace"}
        metrics: {$ref: "#/components/schemas/TempoStats"}
        status: {const: PARTIAL}
        message: {type: string, description: What a partial response lacks.}
    TempoScopedTags:
      type: object
      required: [scopes]
      properties:
        scopes:
          type: array
          items:
            type: object
            required: [name, tags]
            properties:
              name: {type: string}
              tags: {$ref: "#/components/schemas/Strings"}
        metrics: {$ref: "#/components/schemas/TempoStats"}
    TempoTypedValues:
      type: object
      required: [tagValues]
      properties:
        tagValues:
          type: array
          items:
            type: object
            required: [type, value]
            properties:
              type: {type: string, examples: [string, int]}
              value: {type: string}
        metrics: {$ref: "#/components/schemas/TempoStats"}
    TempoMetrics:
      type: object
      required: [series, metrics]
      properties:
        series:
          type: array
          items: {$ref: "#/components/schemas/TempoSeries"}
        metrics: {$ref: "#/components/schemas/TempoStats"}
        status: {const: PARTIAL}
        message: {type: string, description: What a partial response lacks.}
    TempoSeries:
      description: A range query has `samples`, and an instant query has `value`.
      type: object
      required: [labels]
      properties:
        labels: {$ref: "#/components/schemas/OtlpAttributes"}
        value: {$ref: "#/components/schemas/OtlpDouble"}
        samples: {type: array, items: {$ref: "#/components/schemas/TempoSample"}}
        exemplars: {type: array, items: {$ref: "#/components/schemas/TempoSample"}}
    TempoSample:
      description: An exemplar also has the label `trace:id`.
      type: object
      required: [timestampMs, value]
      properties:
        timestampMs: {type: string}
        value: {$ref: "#/components/schemas/OtlpDouble"}
        labels: {$ref: "#/components/schemas/OtlpAttributes"}
