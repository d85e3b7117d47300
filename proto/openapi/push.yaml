tags:
  - name: Push
    description: >-
      Success means that the rows are on disk, and that the next query returns them. A retry of the same body stores
      nothing twice. Retry 429 and 5xx, but no other error.

x-traits:
  push:
    tags: [Push]
    responses:
      "400":
        description: >-
          The body cannot be read, or some rows are invalid. The valid rows are stored. The text names the first invalid
          row, and counts them by reason.
        content:
          text/plain:
            schema: {type: string}
      "415": {$ref: "#/components/responses/UnsupportedMediaType"}
      "422": {$ref: "#/components/responses/Unprocessable"}

paths:
  /loki/api/v1/push:
    x-aliases: [/api/prom/push]
    post:
      operationId: pushLogs
      summary: Push log lines in Loki's format
      x-traits: [write, push, errors]
      description: Lines may arrive in any order. A push without streams gets 422.
      requestBody:
        required: true
        description: >-
          JSON, or Loki's `PushRequest` in protobuf, compressed with snappy. `Content-Encoding` can be gzip, deflate or
          snappy.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/PushLogs"}
            example:
              streams:
                - stream: {app: web}
                  values: [["1767225600000000000", GET /cart 200, {trace_id: 0af7651916cd43dd}]]
          application/x-protobuf:
            schema: {$ref: "#/components/schemas/Binary"}
      responses:
        "204": {description: All lines are stored.}

  /api/v1/push:
    x-aliases: [/api/v1/write, /prometheus/api/v1/push, /prometheus/api/v1/write]
    post:
      operationId: pushMetrics
      summary: Push metrics by Prometheus remote write
      x-traits: [write, push, prometheus-errors, errors]
      description: >-
        Takes samples, native histograms, exemplars and metadata. A sample that contradicts a stored one is rejected.
        Beyond the rate limit, the status is 503 unless `limits.rate_limit_status` is set.
      requestBody:
        required: true
        description: >-
          Remote write 1.0, compressed with snappy. For 2.0, add `;proto=io.prometheus.write.v2.Request` to the content
          type.
        content:
          application/x-protobuf:
            schema: {$ref: "#/components/schemas/Binary"}
      responses:
        "202": {description: "Nothing is stored, because another replica of this Prometheus is elected (`limits.ha`)."}
        "204": {description: All samples are stored.}

  /ingest/lines:
    post: &lines
      operationId: pushLines
      summary: Push plain lines
      x-traits: [write, push, errors]
      description: >-
        Detects the times, the encoding and stack traces. The body is stored in parts of about 1 MiB while it arrives.
        A retry stores lines again if they contain no time.
      parameters:
        - name: label
          in: query
          description: A label of the stream, as `NAME=VALUE`.
          schema: {$ref: "#/components/schemas/Strings"}
          example: [app=web]
        - name: X-Ouro-Labels
          in: header
          description: Labels of the stream, as in `app=web, env=production`.
          schema: {type: string}
        - name: time_field
          in: query
          description: The field of JSON or logfmt that has the time. Write a nested one as `record.time`.
          schema: {type: string}
        - name: time_format
          in: query
          description: The format of times, as for strftime.
          schema: {type: string}
        - name: times
          in: query
          description: With `arrival`, all lines get the time of their arrival.
          schema: {type: string}
        - name: timezone
          in: query
          description: The zone of times without an offset, such as `Europe/Berlin`.
          schema: {type: string, default: UTC}
        - name: encoding
          in: query
          description: The character encoding, such as `utf-16le` or `shift_jis`.
          schema: {type: string}
        - name: detect
          in: query
          description: What to detect beside times, or `none`.
          schema: {type: string, default: "traces,syslog,arrays"}
      requestBody:
        description: Lines or a JSON array, of any length and content type. It may be compressed with gzip, zstd or framed snappy.
        content:
          text/plain:
            schema: {type: string}
            example: "GET /cart 200\nGET /checkout 500\n"
      responses:
        "200":
          description: All lines are stored. The text has notices, for example about times that could not be read.
          content:
            text/plain:
              schema: {type: string}
        "204": {description: All lines are stored.}
    put:
      <<: *lines
      operationId: pushLinesByPut

  /.well-known/fastly/logging/challenge:
    get:
      operationId: getFastlyChallenge
      summary: Tell Fastly which of its services may send logs
      x-traits: [public, errors]
      tags: [Push]
      responses:
        "200":
          description: The entries of `distributor.fastly_challenge`, one on each line.
          content:
            text/plain:
              schema: {type: string}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/v2/spans:
    x-aliases: [/zipkin/api/v2/spans]
    post:
      operationId: pushZipkinSpans
      summary: Push spans in Zipkin's JSON v2
      x-traits: [write, push, errors]
      requestBody:
        required: true
        description: "`Content-Encoding` can be gzip, zstd, lz4, snappy or deflate."
        content:
          application/json:
            schema: {type: array, items: {$ref: "#/components/schemas/ZipkinSpan"}}
            example:
              - {traceId: 8448eb211c80319c, id: b7ad6b7169203331, name: GET /cart, localEndpoint: {serviceName: web}}
      responses:
        "202": {description: All spans are stored.}

components:
  schemas:
    PushLogs:
      type: object
      required: [streams]
      properties:
        streams:
          type: array
          items:
            description: The older form with `labels` and `entries` is accepted too.
            type: object
            required: [stream, values]
            properties:
              stream: {$ref: "#/components/schemas/Labels"}
              values:
                type: array
                items:
                  type: array
                  minItems: 2
                  maxItems: 3
                  prefixItems:
                    - {type: [string, integer], description: Unix nanoseconds or RFC 3339.}
                    - {type: string, description: The line.}
                    - {type: object, description: Structured metadata. All values are stored as text.}
    ZipkinSpan:
      type: object
      required: [traceId, id]
      properties:
        traceId: {type: string, pattern: "^([0-9a-f]{16}|[0-9a-f]{32})$"}
        id: {$ref: "#/components/schemas/OtlpSpanId"}
        parentId: {$ref: "#/components/schemas/OtlpSpanId"}
        name: {type: string}
        kind: {enum: [CLIENT, SERVER, PRODUCER, CONSUMER]}
        timestamp: {type: integer, description: The start in Unix microseconds.}
        duration: {type: integer, description: Microseconds., default: 0}
        shared: {type: boolean, description: Makes this span a child of the client span with the same id.}
        localEndpoint: {$ref: "#/components/schemas/ZipkinEndpoint"}
        remoteEndpoint: {$ref: "#/components/schemas/ZipkinEndpoint"}
        tags: {$ref: "#/components/schemas/Labels"}
        annotations:
          description: They are stored as events.
          type: array
          items:
            type: object
            properties:
              timestamp: {type: integer}
              value: {type: string}
    ZipkinEndpoint:
      type: object
      properties:
        serviceName: {type: string}
        ipv4: {type: string}
        ipv6: {type: string}
        port: {type: integer}
