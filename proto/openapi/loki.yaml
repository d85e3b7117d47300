tags:
  - name: Loki
    description: Queries of logs. Errors are plain text. A query that exceeds a limit gets 400.

x-traits:
  loki:
    tags: [Loki]
    responses:
      "422": {$ref: "#/components/responses/Unprocessable"}
  loki-range:
    parameters:
      - $ref: "#/components/parameters/LokiStart"
      - $ref: "#/components/parameters/LokiEnd"
      - $ref: "#/components/parameters/LokiSince"
      - $ref: "#/components/parameters/PartialResponse"
      - $ref: "#/components/parameters/AllowGaps"

paths:
  /loki/api/v1/query:
    x-post-form: true
    get:
      operationId: queryLogsInstant
      summary: Evaluate a LogQL metric query at one time
      x-traits: [read, loki, errors]
      parameters:
        - name: query
          in: query
          description: A metric query. Send queries for lines to `query_range`.
          required: true
          schema: {type: string}
          example: sum(count_over_time({app="web"}[1h]))
        - name: time
          in: query
          description: The time of the evaluation, by default now.
          schema: {$ref: "#/components/schemas/LokiTime"}
        - $ref: "#/components/parameters/LokiExplain"
        - $ref: "#/components/parameters/LokiAllSeries"
        - $ref: "#/components/parameters/PartialResponse"
        - $ref: "#/components/parameters/AllowGaps"
        - $ref: "#/components/parameters/CacheControl"
      responses:
        "200":
          description: A vector or a scalar.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LokiResponse"}

  /loki/api/v1/query_range:
    x-post-form: true
    get:
      operationId: queryLogs
      summary: Find lines, or evaluate a LogQL metric query over a range
      x-traits: [read, loki, loki-range, errors]
      description: >-
        Points lie at multiples of the step. Steps of an hour or more begin at `start`. Closing the connection stops
        the query.
      parameters:
        - $ref: "#/components/parameters/LokiQuery"
        - $ref: "#/components/parameters/LokiLimit"
        - name: direction
          in: query
          description: With `backward`, the newest lines come first.
          schema: {enum: [backward, forward], default: backward}
        - $ref: "#/components/parameters/LokiStep"
        - name: interval
          in: query
          description: The minimum time between two returned lines.
          schema: {$ref: "#/components/schemas/PrometheusDuration"}
        - name: progress
          in: query
          description: If the query takes more than half a second, respond with JSON lines that show its progress.
          schema: {type: boolean, default: false}
        - $ref: "#/components/parameters/LokiExplain"
        - $ref: "#/components/parameters/LokiAllSeries"
        - $ref: "#/components/parameters/LokiEncodingFlags"
        - $ref: "#/components/parameters/CacheControl"
      responses:
        "200":
          description: Streams for a log query, and a matrix for a metric query.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/LokiResponse"}
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/LokiProgress"}

  /loki/api/v1/export:
    x-post-form: true
    get:
      operationId: exportLogs
      summary: Download all lines of a query, oldest first
      x-traits: [read, loki, errors]
      description: >-
        Ouro's own route. The limits of a query apply to each page of about 64 MiB. An export is never partial: if a later
        page fails, the connection breaks off.
      parameters:
        - {name: query, in: query, required: true, description: A log query., schema: {type: string}, example: '{app="web"}'}
        - $ref: "#/components/parameters/LokiStart"
        - $ref: "#/components/parameters/LokiEnd"
        - $ref: "#/components/parameters/LokiSince"
        - name: format
          in: query
          description: "`records` is only for `ouro export --parquet`."
          schema: {enum: [jsonl, csv, text, records], default: jsonl}
        - name: column
          in: query
          description: A label or a field that CSV has between `time` and `line`.
          schema: {type: array, items: {type: string}, maxItems: 100}
        - name: cursor
          in: query
          description: Asks for one page. It is `first`, or the header `X-Ouro-Cursor` of the page before. Send the same `end` each time.
          schema: {type: string}
      responses:
        "200":
          description: The lines. In JSON, each has `time`, `labels`, `metadata` and `line`, and `parsed` if a stage has added labels.
          headers:
            X-Ouro-Cursor: {description: Only if another page follows. It begins with that page's start in Unix nanoseconds and `_`., schema: {type: string}}
            X-Ouro-Lines: {description: "With `cursor`, the lines of this page.", schema: {type: integer}}
            X-Ouro-Bytes: {description: "With `cursor`, the bytes of this page before any compression. A shorter body was cut off.", schema: {type: integer}}
          content:
            application/x-ndjson:
              schema: {type: object, required: [time, labels, metadata, line]}
            text/csv:
              schema: {type: string}
            text/plain:
              schema: {type: string}
            application/octet-stream:
              schema: {$ref: "#/components/schemas/Binary"}

  /loki/api/v1/tail:
    get:
      operationId: tailLogs
      summary: Follow the new lines of one tenant
      x-traits: [read, loki, errors]
      description: Sends up to `limit` lines since `start`, and then new lines as they arrive. The response has no end.
      parameters:
        - $ref: "#/components/parameters/LokiQuery"
        - $ref: "#/components/parameters/LokiStart"
        - $ref: "#/components/parameters/LokiLimit"
        - name: delay_for
          in: query
          description: The seconds that new lines wait, so that late ones can be sorted in.
          schema: {type: integer, minimum: 0, maximum: 5, default: 0}
        - $ref: "#/components/parameters/LokiEncodingFlags"
      responses:
        "101":
          description: A WebSocket. Each message has `streams`, and `dropped_entries` if lines were dropped. Their labels are empty if unknown.
        "200":
          description: Plain lines, or JSON lines if `Accept` asks for them.
          content:
            text/plain:
              schema: {type: string}
            application/x-ndjson:
              schema: {$ref: "#/components/schemas/LokiTailMessage"}

  /loki/api/v1/format_query:
    x-post-form: true
    get:
      operationId: formatLogql
      summary: Format a LogQL query
      x-traits: [authenticated, loki, errors]
      parameters:
        - $ref: "#/components/parameters/LokiQuery"
      responses:
        "200": {$ref: "#/components/responses/PrometheusFormatted"}
        "400":
          description: The query is invalid.
          content:
            text/plain:
              schema: {type: string}
            application/json:
              schema:
                type: object
                required: [status, error]
                properties:
                  status: {const: invalid-query}
                  error: {type: string}

components:
  parameters:
    LokiQuery:
      name: query
      in: query
      description: A LogQL query.
      required: true
      schema: {type: string}
      example: '{app="web"} |= "GET"'
    LokiStart:
      name: start
      in: query
      description: The start of the range, by default an hour before its end.
      schema: {$ref: "#/components/schemas/LokiTime"}
    LokiEnd:
      name: end
      in: query
      description: The end of the range, by default now.
      schema: {$ref: "#/components/schemas/LokiTime"}
    LokiSince:
      name: since
      in: query
      description: The length of the range, if `start` is missing.
      schema: {$ref: "#/components/schemas/PrometheusDuration"}
    LokiStep:
      name: step
      in: query
      description: The time between two points. A range has about 250 steps by default, and at most 11,000.
      schema: {$ref: "#/components/schemas/PrometheusDuration"}
    LokiLimit:
      name: limit
      in: query
      description: The maximum number of lines, up to `limits.max_log_rows`.
      schema: {type: integer, minimum: 1, default: 100}
    LokiExplain:
      name: explain
      in: query
      description: Adds `data.explain`. One querier then evaluates the query alone, without cached results.
      schema: {type: boolean, default: false}
    LokiAllSeries:
      name: all_series
      in: query
      description: Lets a metric query return more than 100,000 series, as far as its memory allows.
      schema: {type: boolean, default: false}
    LokiEncodingFlags:
      name: X-Loki-Response-Encoding-Flags
      in: header
      description: >
        Returns structured metadata and parsed labels with each line, and not as labels of its stream. Ouro's flag
        `line-fields` adds the fields in the text of each line, as `extract_fields` names them.
      schema: {enum: [categorize-labels, "categorize-labels,line-fields"]}

  schemas:
    LokiTime:
      description: Unix nanoseconds or RFC 3339. A number with decimals, or with up to ten digits, is Unix seconds.
      anyOf: [{type: integer, format: int64}, {type: number}, {type: string, format: date-time}]
    LokiResponse:
      type: object
      required: [status, data]
      properties:
        status: {const: success}
        data: {$ref: "#/components/schemas/LokiResult"}
        warnings: {$ref: "#/components/schemas/Warnings"}
    LokiResult:
      oneOf:
        - $ref: "#/components/schemas/LokiStreams"
        - $ref: "#/components/schemas/PrometheusVector"
        - $ref: "#/components/schemas/PrometheusMatrix"
        - $ref: "#/components/schemas/PrometheusScalar"
      type: object
      properties:
        stats: {$ref: "#/components/schemas/LokiStats"}
        explain: {$ref: "#/components/schemas/LokiExplanation"}
    LokiStreams:
      type: object
      required: [resultType, result]
      properties:
        resultType: {const: streams}
        encodingFlags: {$ref: "#/components/schemas/Strings"}
        result:
          type: array
          items: {$ref: "#/components/schemas/LokiStream"}
    LokiStream:
      type: object
      required: [stream, values]
      properties:
        stream: {$ref: "#/components/schemas/Labels"}
        values: {type: array, items: {$ref: "#/components/schemas/LokiEntry"}}
    LokiEntry:
      type: array
      minItems: 2
      maxItems: 3
      prefixItems:
        - {type: string, description: Unix nanoseconds.}
        - {type: string, description: The line.}
        - description: Only with `categorize-labels`.
          type: object
          properties:
            structuredMetadata: {$ref: "#/components/schemas/Labels"}
            parsed: {$ref: "#/components/schemas/Labels"}
            fields: {$ref: "#/components/schemas/Labels"}
            hasOnlyFields: {type: boolean, description: "The line is one JSON object, or only pairs of logfmt."}
      examples: [["1767225600000000000", GET /cart 200]]
    LokiStats:
      type: object
      required: [summary, objects]
      properties:
        summary:
          type: object
          required: [execTime, totalBytesProcessed, totalLinesProcessed, totalEntriesReturned]
          properties:
            execTime: {type: number, description: Seconds.}
            totalBytesProcessed: {type: integer}
            totalLinesProcessed: {type: integer}
            totalPagesProcessed: {type: integer}
            totalEntriesReturned: {type: integer}
            bytesProcessedPerSecond: {type: integer}
            linesProcessedPerSecond: {type: integer}
        objects: {$ref: "#/components/schemas/PrometheusObjectStats"}
    LokiExplanation:
      type: object
      required: [plans, reads, counts]
      properties:
        plans:
          description: One for each stream selector.
          type: array
          items: {$ref: "#/components/schemas/LokiSelectorPlan"}
        reads:
          description: What the query read, added up over its selectors.
          type: array
          items: {$ref: "#/components/schemas/LokiRead"}
        counts: {$ref: "#/components/schemas/LokiScanCounts"}
    LokiRead:
      type: object
      required: [tenant, source, count, runs_on, hides_rows, added_labels]
      properties:
        tenant: {type: string}
        source: {enum: [heads, objects, row_groups, cached_row_groups, summed_objects]}
        count: {type: integer, description: "How many heads, objects or row groups."}
        runs_on:
          description: "`hedge` is this querier, in place of a peer that failed or was late."
          enum: [querier, leader, peer, hedge]
        hides_rows: {type: boolean, description: Whether a delete request or a shorter retention may select rows.}
        added_labels: {$ref: "#/components/schemas/Strings"}
    LokiScanCounts:
      description: Leaves out recent lines that are not yet stored in columns.
      type: object
      required:
        [objects_skipped, groups_skipped, rows_skipped, groups_read, rows_read, rows_counted, lines_built,
         bytes_decoded]
      properties:
        objects_skipped: {type: integer, description: Segments and blocks that period indexes ruled out.}
        groups_skipped: {type: integer, description: Row groups that any index ruled out.}
        rows_skipped: {type: integer, description: Selected rows that the index of their row group ruled out.}
        groups_read: {type: integer, description: Row groups whose columns were available to the query.}
        rows_read: {type: integer, description: Rows whose columns were available to the query.}
        rows_counted: {type: integer, description: Rows that were taken from stored counts.}
        lines_built: {type: integer, description: Lines that were put together from their columns.}
        bytes_decoded: {type: integer, description: Stored bytes of the pages that were decoded.}
    LokiSelectorPlan:
      type: object
      required: [selector, index, stages, dropped, labels]
      properties:
        selector: {type: string}
        index: {type: [string, "null"], description: The texts that are looked up in the index.}
        stages: {type: array, items: {type: string}, description: In the order in which they run.}
        dropped: {type: array, items: {type: string}, description: Stages that cannot change the result.}
        labels: {type: [array, "null"], items: {type: string}, description: The labels read. Null means all.}
    LokiProgress:
      description: >-
        One line of the response. `running` is sent twice a second. Its `data` has the best lines so far, up to 512 KiB,
        and replaces earlier ones. The last line is `success` or `error`.
      oneOf:
        - $ref: "#/components/schemas/LokiResponse"
        - type: object
          required: [status, progress]
          properties:
            status: {const: running}
            progress: {$ref: "#/components/schemas/LokiSearchProgress"}
            data: {$ref: "#/components/schemas/LokiResult"}
        - type: object
          required: [status, error, code]
          properties:
            status: {const: error}
            error: {type: string}
            code: {type: integer, description: The HTTP status that the error would have had.}
    LokiSearchProgress:
      type: object
      required: [bytes, searched]
      properties:
        bytes: {type: integer, description: The stored bytes that were read.}
        searched: {type: [number, "null"], description: The estimated fraction that is done.}
    LokiTailMessage:
      oneOf:
        - $ref: "#/components/schemas/LokiTailEntry"
        - type: object
          required: [dropped]
          properties:
            dropped: {type: integer, description: The lines that a slow client has missed.}
    LokiTailEntry:
      type: object
      required: [time, labels, line]
      properties:
        time: {type: string, description: Unix nanoseconds.}
        labels: {$ref: "#/components/schemas/Labels"}
        line: {type: string}
        fields: {$ref: "#/components/schemas/Labels"}
        hasOnlyFields: {type: boolean, description: "The line is one JSON object, or only pairs of logfmt."}
