tags:
  - name: Use and cost
    description: What tenants sent and stored on each day, at the prices of `web.prices`.

x-traits:
  usage:
    parameters:
      - name: from
        in: query
        description: The first day. A report has 30 days by default, and at most 366.
        schema: {type: string, format: date}
      - {name: to, in: query, description: The last day. The default is today., schema: {type: string, format: date}}
      - {name: format, in: query, schema: {type: string, enum: [json, csv], default: json}}
      - $ref: "#/components/parameters/PartialResponse"

paths:
  /api/v1/ouro/usage:
    get:
      operationId: getUsage
      summary: Report the use and cost of all tenants that the caller may read
      tags: [Use and cost]
      x-traits: [authenticated, usage, errors]
      parameters:
        - {name: tenant, in: query, description: Reports only this tenant., schema: {type: string}}
      responses:
        "200":
          description: One row for each day and tenant.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Usage"}}
            text/csv: {schema: {type: string}}

  /api/v1/ouro/usage/applications:
    get:
      operationId: getApplicationUsage
      summary: Divide the use and cost of one tenant among its services
      tags: [Use and cost]
      x-traits: [read, usage, errors]
      responses:
        "200":
          description: One row for each day and service.
          content:
            application/json:
              schema:
                type: object
                required: [prices, rows, warnings]
                properties:
                  prices: {$ref: "#/components/schemas/UsagePrices"}
                  rows:
                    type: array
                    items:
                      allOf:
                        - $ref: "#/components/schemas/DailyUsage"
                        - type: object
                          required: [application]
                          properties:
                            application: {type: [string, "null"], description: Null for the remainder.}
                  warnings: {type: array, items: {type: string}}
            text/csv: {schema: {type: string}}

components:
  schemas:
    Usage:
      type: object
      required: [prices, rows]
      properties:
        prices: {$ref: "#/components/schemas/UsagePrices"}
        hosting_prices: {$ref: "#/components/schemas/HostingPrices"}
        rows: {type: array, items: {$ref: "#/components/schemas/UsageRow"}}
        warnings: {type: array, items: {type: string}, description: Why today's figures may be too low or too high.}
    HostingPrices:
      type: object
      description: Reports state the market value of hosting at these prices. They are no part of a row's cost.
      required: [core_hour, memory_gib_hour, million_requests, delivered_gb]
      properties:
        core_hour: {type: number}
        memory_gib_hour: {type: number}
        million_requests: {type: number}
        delivered_gb: {type: number}
    UsagePrices:
      type: object
      description: A GB has 10⁹ bytes, and a month has 30 days.
      required: [currency, log_gb, span_gb, million_samples, thousand_series_month, stored_gb_month]
      properties:
        currency: {type: string, examples: [USD]}
        log_gb: {type: number, description: "For a GB of lines sent, before compression."}
        span_gb: {type: number, description: "For a GB of spans sent, as OTLP before compression."}
        million_samples: {type: number}
        thousand_series_month: {type: number}
        stored_gb_month: {type: number}
    DailyUsage:
      type: object
      description: >-
        Rows count on the day, in UTC, on which they reach the object store. Today also has the rows that are not
        flushed yet, apart from their stored bytes.
      required: [day, tenant, log_lines, log_bytes, samples, series, stored_log_bytes, stored_metric_bytes, cost]
      properties:
        day: {type: string, format: date}
        tenant: {type: string}
        log_lines: {type: integer}
        log_bytes: {type: integer, description: "Lines and their metadata, uncompressed."}
        samples: {type: integer}
        series: {type: integer, description: "The most series in one segment, summed over the shards."}
        stored_log_bytes: {type: integer}
        stored_metric_bytes: {type: integer}
        signals:
          type: object
          description: Missing if the tenant has no spans.
          properties:
            traces:
              type: object
              required: [rows, raw_bytes, series, stored_bytes]
              properties:
                rows: {type: integer, description: The number of spans.}
                raw_bytes: {type: integer}
                series: {type: integer}
                stored_bytes: {type: integer}
        cost: {type: number}
    UsageRow:
      description: The periods of retention are the current ones. Null means that rows are kept without end.
      allOf:
        - $ref: "#/components/schemas/DailyUsage"
        - type: object
          required: [log_retention_seconds, metric_retention_seconds, trace_retention_seconds]
          properties:
            log_retention_seconds: {type: [integer, "null"]}
            metric_retention_seconds: {type: [integer, "null"]}
            trace_retention_seconds: {type: [integer, "null"]}
