x-traits:
  loki-volume:
    parameters:
      - $ref: "#/components/parameters/LokiSelector"
      - name: targetLabels
        in: query
        description: The labels to group by, separated by commas. By default those of the selector.
        schema: {type: string}
      - name: aggregateBy
        in: query
        description: With `labels`, groups by the names of labels without their values.
        schema: {enum: [series, labels], default: series}
      - name: limit
        in: query
        description: The maximum number of groups.
        schema: {type: integer, minimum: 1, default: 100}
    responses:
      "200":
        description: The bytes of the largest groups. The lengths of lines are estimated from the newest 2,000.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/LokiResponse"}
  loki-fields:
    parameters:
      - $ref: "#/components/parameters/LokiQuery"
      - name: line_limit
        in: query
        description: How many of the newest lines are inspected.
        schema: {type: integer, minimum: 1, default: 1000}
      - name: limit
        in: query
        description: The maximum number of results. Its older name is `field_limit`.
        schema: {type: integer, minimum: 1, default: 1000}

paths:
  /loki/api/v1/labels:
    x-aliases: [/loki/api/v1/label]
    x-post-form: true
    get:
      operationId: listLogLabels
      summary: List the names of stream labels
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - $ref: "#/components/parameters/LokiOptionalSelector"
      responses:
        "200": {$ref: "#/components/responses/PrometheusNames"}

  /loki/api/v1/label/{name}/values:
    x-post-form: true
    get:
      operationId: listLogLabelValues
      summary: List the values of a stream label
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - {name: name, in: path, required: true, description: The label., schema: {type: string}, example: app}
        - $ref: "#/components/parameters/LokiOptionalSelector"
      responses:
        "200": {$ref: "#/components/responses/PrometheusNames"}

  /loki/api/v1/series:
    x-post-form: true
    get:
      operationId: listStreams
      summary: List streams
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - name: match[]
          in: query
          description: Stream selectors, of which one must match. The name `match` works too.
          schema: {$ref: "#/components/schemas/Strings"}
          example: ['{app="web"}']
      responses:
        "200": {$ref: "#/components/responses/PrometheusLabelSets"}

  /loki/api/v1/index/stats:
    x-post-form: true
    get:
      operationId: getLogStats
      summary: Count the streams, lines and bytes of a selector
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - $ref: "#/components/parameters/LokiSelector"
      responses:
        "200":
          description: The counts.
          content:
            application/json:
              schema:
                type: object
                required: [streams, chunks, entries, bytes]
                properties:
                  streams: {type: integer}
                  chunks: {type: integer, description: The pages of 2048 lines that the streams would fill.}
                  entries: {type: integer}
                  bytes: {type: integer, description: The length of all lines.}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /loki/api/v1/index/volume:
    x-post-form: true
    get:
      operationId: getLogVolume
      summary: Add up the bytes of lines by label, as a vector
      x-traits: [read, loki, loki-volume, loki-range, errors]

  /loki/api/v1/index/volume_range:
    x-post-form: true
    get:
      operationId: getLogVolumeRange
      summary: Add up the bytes of lines by label and time, as a matrix
      x-traits: [read, loki, loki-volume, loki-range, errors]
      parameters:
        - $ref: "#/components/parameters/LokiStep"

  /loki/api/v1/detected_labels:
    x-post-form: true
    get:
      operationId: detectLogLabels
      summary: Count the values of each stream label
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - $ref: "#/components/parameters/LokiOptionalSelector"
      responses:
        "200":
          description: The labels.
          content:
            application/json:
              schema:
                type: object
                required: [detectedLabels]
                properties:
                  detectedLabels:
                    type: array
                    items:
                      type: object
                      required: [label, cardinality]
                      properties:
                        label: {type: string}
                        cardinality: {type: integer}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /loki/api/v1/detected_fields:
    x-post-form: true
    get:
      operationId: detectLogFields
      summary: List the fields of the newest lines
      x-traits: [read, loki, loki-fields, loki-range, errors]
      responses:
        "200":
          description: The fields of JSON, logfmt and structured metadata.
          content:
            application/json:
              schema:
                type: object
                required: [fields, limit]
                properties:
                  fields: {type: array, items: {$ref: "#/components/schemas/LokiField"}}
                  limit: {type: integer}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /loki/api/v1/detected_field/{name}/values:
    x-post-form: true
    get:
      operationId: detectLogFieldValues
      summary: List the values of a field in the newest lines
      x-traits: [read, loki, loki-fields, loki-range, errors]
      parameters:
        - {name: name, in: path, required: true, description: The field., schema: {type: string}, example: status}
      responses:
        "200":
          description: The values.
          content:
            application/json:
              schema:
                type: object
                required: [values, limit]
                properties:
                  values: {$ref: "#/components/schemas/Strings"}
                  limit: {type: integer}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /loki/api/v1/patterns:
    x-post-form: true
    get:
      operationId: listLogPatterns
      summary: Group lines by their pattern
      x-traits: [read, loki, loki-range, errors]
      parameters:
        - $ref: "#/components/parameters/LokiQuery"
        - $ref: "#/components/parameters/LokiStep"
      responses:
        "200":
          description: The patterns, which are computed for each request.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data: {type: array, items: {$ref: "#/components/schemas/LokiPattern"}}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /loki/api/v1/drilldown-limits:
    get:
      operationId: getDrilldownLimits
      summary: Show the tenant's limits to Grafana's Logs Drilldown
      x-traits: [read, loki, errors]
      responses:
        "200":
          description: The limits under Loki's names. Zero means no limit.
          content:
            application/json:
              schema:
                type: object
                required: [limits, pattern_ingester_enabled, version]
                properties:
                  limits: {type: object, additionalProperties: {type: [string, integer, boolean]}}
                  pattern_ingester_enabled: {const: true}
                  version: {type: string}

  /config/tenant/v1/limits:
    get:
      operationId: getLokiLimits
      summary: Show the tenant's limits as YAML
      x-traits: [read, loki, errors]
      responses:
        "200":
          description: The limits under Loki's names. Zero means no limit.
          content:
            text/plain:
              schema: {type: string}

  /loki/api/v1/status/buildinfo:
    get:
      operationId: getLokiBuildInfo
      summary: Show which version of Loki's API this is
      x-traits: [authenticated, loki, errors]
      responses:
        "200":
          description: The versions.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/PrometheusBuildInfo"}

components:
  parameters:
    LokiSelector: &selector
      name: query
      in: query
      description: A stream selector without stages. `{}` matches all streams.
      required: true
      schema: {type: string}
      example: '{app="web"}'
    LokiOptionalSelector:
      <<: *selector
      required: false

  schemas:
    LokiField:
      type: object
      required: [label, type, cardinality, parsers]
      properties:
        label: {type: string}
        type: {enum: [string, int, float, boolean, duration, bytes]}
        cardinality: {type: integer}
        parsers: {type: [array, "null"], items: {type: string}, description: Null if the field needs no parser.}
        jsonPath: {$ref: "#/components/schemas/Strings"}
    LokiPattern:
      type: object
      required: [pattern, level, samples]
      properties:
        pattern: {type: string, examples: [user <_> signed in]}
        level: {type: string, description: The `detected_level` of its lines., examples: [info]}
        samples:
          type: array
          description: Pairs of Unix seconds and the number of lines.
          items: {type: array, minItems: 2, maxItems: 2, items: {type: integer}}
