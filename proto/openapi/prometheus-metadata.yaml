x-traits:
  prometheus-range:
    parameters:
      - name: start
        in: query
        description: The start of the range.
        schema: {$ref: "#/components/schemas/PrometheusTime"}
      - name: end
        in: query
        description: The end of the range, inclusive.
        schema: {$ref: "#/components/schemas/PrometheusTime"}
  prometheus-list:
    description: >-
      Covers the series with samples in the range, which is all time by default. A series may also count if it has a
      sample within an hour of the range, or unflushed ones before and after it.
    parameters:
      - $ref: "#/components/parameters/PrometheusLimit"
  cardinality:
    description: Counts the pushed series with samples in the last 20 minutes.
    parameters:
      - name: selector
        in: query
        description: Counts only the series of this selector.
        schema: {type: string}
      - name: limit
        in: query
        description: The maximum length of `cardinality`.
        schema: {type: integer, minimum: 0, maximum: 500, default: 20}
      - name: count_method
        in: query
        description: Both of Mimir's methods give the same result.
        schema: {enum: [inmemory, active]}

paths:
  /prometheus/api/v1/labels:
    x-post-form: true
    get:
      operationId: listMetricLabels
      summary: List the names of labels
      x-traits: [read, prometheus, prometheus-list, prometheus-range, prometheus-read, prometheus-errors]
      parameters:
        - $ref: "#/components/parameters/PrometheusOptionalSelectors"
      responses:
        "200": {$ref: "#/components/responses/PrometheusNames"}

  /prometheus/api/v1/label/{name}/values:
    get:
      operationId: listMetricLabelValues
      summary: List the values of a label
      x-traits: [read, prometheus, prometheus-list, prometheus-range, prometheus-read, prometheus-errors]
      parameters:
        - name: name
          in: path
          description: The label. Special characters can be escaped as in `U__service_2e_name`.
          required: true
          schema: {type: string}
          example: __name__
        - $ref: "#/components/parameters/PrometheusOptionalSelectors"
      responses:
        "200": {$ref: "#/components/responses/PrometheusNames"}

  /prometheus/api/v1/series:
    x-post-form: true
    get:
      operationId: listSeries
      summary: List series
      x-traits: [read, prometheus, prometheus-list, prometheus-range, prometheus-read, prometheus-errors]
      parameters:
        - $ref: "#/components/parameters/PrometheusSelectors"
      responses:
        "200": {$ref: "#/components/responses/PrometheusLabelSets"}

  /prometheus/api/v1/metadata:
    get:
      operationId: listMetricMetadata
      summary: List the types, help texts and units of metrics
      x-traits: [read, prometheus, prometheus-read, prometheus-errors]
      parameters:
        - name: metric
          in: query
          description: Returns only this metric.
          schema: {type: string}
        - $ref: "#/components/parameters/PrometheusLimit"
        - name: limit_per_metric
          in: query
          description: The maximum number of entries for one metric. Zero returns all.
          schema: {type: integer, minimum: 0, default: 0}
      responses:
        "200":
          description: The entries by metric.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data:
                    type: object
                    additionalProperties: {type: array, items: {$ref: "#/components/schemas/PrometheusMetadata"}}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/cardinality/label_names:
    x-post-form: true
    get:
      operationId: countLabelValues
      summary: Count the values of each label
      x-traits: [read, prometheus, cardinality, prometheus-read, prometheus-errors]
      responses:
        "200":
          description: The labels with the most values.
          content:
            application/json:
              schema:
                type: object
                required: [label_values_count_total, label_names_count, cardinality]
                properties:
                  label_values_count_total: {type: integer}
                  label_names_count: {type: integer}
                  cardinality:
                    type: array
                    items:
                      type: object
                      required: [label_name, label_values_count]
                      properties:
                        label_name: {type: string}
                        label_values_count: {type: integer}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/cardinality/label_values:
    x-post-form: true
    get:
      operationId: countSeriesByLabel
      summary: Count the series of each label value
      x-traits: [read, prometheus, cardinality, prometheus-read, prometheus-errors]
      parameters:
        - name: label_names[]
          in: query
          description: The labels.
          required: true
          schema: {$ref: "#/components/schemas/Strings"}
          example: [job]
      responses:
        "200":
          description: The values with the most series.
          content:
            application/json:
              schema:
                type: object
                required: [series_count_total, labels]
                properties:
                  series_count_total: {type: integer}
                  labels: {type: array, items: {$ref: "#/components/schemas/PrometheusLabelCardinality"}}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/cardinality/active_series:
    x-post-form: true
    get:
      operationId: listActiveSeries
      summary: List the pushed series with samples in the last 20 minutes
      x-traits: [read, prometheus, prometheus-read, prometheus-errors]
      parameters:
        - name: selector
          in: query
          description: A series selector.
          required: true
          schema: {type: string}
          example: http_requests_total
      responses:
        "200":
          description: The label sets.
          content:
            application/json:
              schema:
                type: object
                required: [data]
                properties:
                  data: {type: array, items: {$ref: "#/components/schemas/Labels"}}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/status/tsdb:
    get:
      operationId: getSeriesStats
      summary: Rank metrics and labels by their series
      x-traits: [read, prometheus, prometheus-range, prometheus-read, prometheus-errors]
      parameters:
        - name: limit
          in: query
          description: The length of each ranking.
          schema: {type: integer, minimum: 1, default: 10}
      responses:
        "200":
          description: The rankings of the range, which is the last hour by default.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data: {$ref: "#/components/schemas/PrometheusSeriesStats"}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/status/config:
    get:
      operationId: getPrometheusConfig
      summary: Show the tenant's limits, as TOML under the key `yaml`
      x-traits: [read, prometheus, prometheus-errors]
      responses:
        "200": {$ref: "#/components/responses/PrometheusSettings"}

  /prometheus/api/v1/status/flags:
    get:
      operationId: getPrometheusFlags
      summary: Show the tenant's lookback, timeout and retention as flags of Prometheus
      x-traits: [read, prometheus, prometheus-errors]
      responses:
        "200": {$ref: "#/components/responses/PrometheusSettings"}

  /prometheus/api/v1/features:
    get:
      operationId: listPrometheusFeatures
      summary: List the features that are enabled for the tenant
      x-traits: [read, prometheus, prometheus-errors]
      responses:
        "200":
          description: The features by category, as in Prometheus 3.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data:
                    type: object
                    additionalProperties: {type: object, additionalProperties: {type: boolean}}

  /prometheus/api/v1/status/buildinfo:
    get:
      operationId: getPrometheusBuildInfo
      summary: Show which version of Prometheus's API this is
      x-traits: [authenticated, prometheus, prometheus-errors]
      responses:
        "200":
          description: The versions.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data: {$ref: "#/components/schemas/PrometheusBuildInfo"}

components:
  parameters:
    PrometheusSelectors: &selectors
      name: match[]
      in: query
      description: Series selectors, of which one must match.
      required: true
      schema: {$ref: "#/components/schemas/Strings"}
      example: [http_requests_total]
    PrometheusOptionalSelectors:
      <<: *selectors
      required: false

  responses:
    PrometheusNames:
      description: A sorted list.
      content:
        application/json:
          schema:
            type: object
            required: [status, data]
            properties:
              status: {const: success}
              data: {$ref: "#/components/schemas/Strings"}
              warnings: {$ref: "#/components/schemas/Warnings"}
    PrometheusLabelSets:
      description: The sorted label sets.
      content:
        application/json:
          schema:
            type: object
            required: [status, data]
            properties:
              status: {const: success}
              data: {type: array, items: {$ref: "#/components/schemas/Labels"}}
              warnings: {$ref: "#/components/schemas/Warnings"}
    PrometheusSettings:
      description: The values by name.
      content:
        application/json:
          schema:
            type: object
            required: [status, data]
            properties:
              status: {const: success}
              data: {type: object, additionalProperties: {type: string}}

  schemas:
    PrometheusMetadata:
      type: object
      required: [type, help, unit]
      properties:
        type: {type: string, examples: [counter]}
        help: {type: string}
        unit: {type: string}
    PrometheusLabelCardinality:
      type: object
      required: [label_name, label_values_count, series_count, cardinality]
      properties:
        label_name: {type: string}
        label_values_count: {type: integer}
        series_count: {type: integer}
        cardinality:
          type: array
          items:
            type: object
            required: [label_value, series_count]
            properties:
              label_value: {type: string}
              series_count: {type: integer}
    PrometheusSeriesStats:
      type: object
      required: [headStats, seriesCountByMetricName, labelValueCountByLabelName, seriesCountByLabelValuePair]
      properties:
        headStats:
          type: object
          required: [numSeries, numLabelPairs, minTime, maxTime]
          properties:
            numSeries: {type: integer}
            numLabelPairs: {type: integer}
            minTime: {type: integer, description: Unix milliseconds.}
            maxTime: {type: integer, description: Unix milliseconds.}
        seriesCountByMetricName: &ranking
          type: array
          items:
            type: object
            required: [name, value]
            properties:
              name: {type: string}
              value: {type: integer}
        labelValueCountByLabelName: *ranking
        memoryInBytesByLabelName: *ranking
        seriesCountByLabelValuePair: *ranking
    PrometheusBuildInfo:
      type: object
      required: [version, revision]
      properties:
        version: {type: string, description: The version of the other project whose API this is.}
        revision: {type: string, description: The version of Ouro after `ouro-`.}
        branch: {type: string}
        buildUser: {type: string}
        buildDate: {type: string}
        goVersion: {type: string}
        application: {const: Ouro}
        features: {type: object, additionalProperties: {type: string}}
