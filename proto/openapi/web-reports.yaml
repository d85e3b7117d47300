tags:
  - name: Reports
    description: >-
      What projects served, used and cost in a month, a quarter or a year. A draft needs the right `read` for each
      tenant. All else also needs `manage`, and for several tenants both rights for the tenant `ouro`.

x-traits:
  report-definition:
    requestBody:
      required: true
      content:
        application/json:
          schema: {$ref: "#/components/schemas/ReportDefinition"}
          example: {month: 2020-03, title: What your support served, projects: [{name: Shop, tenants: [shop]}]}
  report-id:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}, example: 2020-03-1-2-3}
  report-file:
    parameters:
      - {name: format, in: query, schema: {type: string, enum: [html, csv, json], default: html}}
    responses:
      "200":
        description: The file as it was when the report was closed. A page also has the current `web.notice`.
        content:
          text/html: {schema: {type: string}}
          text/csv: {schema: {type: string}}
          application/json: {schema: {$ref: "#/components/schemas/ReportTotals"}}

paths:
  /api/v1/ouro/reports:
    get:
      operationId: listReports
      summary: List the closed reports that the caller manages
      tags: [Reports]
      x-traits: [authenticated, errors]
      parameters:
        - {name: before, in: query, description: The `next` of an earlier response., schema: {type: string}}
      responses:
        "200":
          description: Up to 50 reports, the latest month first.
          content:
            application/json:
              schema:
                type: object
                required: [reports, next]
                properties:
                  reports: {type: array, items: {$ref: "#/components/schemas/ClosedReport"}}
                  next: {type: [string, "null"]}
    post:
      operationId: closeReport
      summary: Close a report
      tags: [Reports]
      x-traits: [authenticated, report-definition, errors]
      responses:
        "200":
          description: The report, which has no link yet.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ClosedReport"}}
        "412":
          description: The draft has obstacles, or the period has a report with this title and these tenants.
          content:
            text/plain: {schema: {type: string}}

  /api/v1/ouro/reports/draft:
    post:
      operationId: previewReport
      summary: Render a report without storing it
      tags: [Reports]
      x-traits: [authenticated, report-definition, errors]
      responses:
        "200":
          description: The draft.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ReportDraft"}}

  /api/v1/ouro/reports/{id}:
    get:
      operationId: getReport
      summary: Read a closed report
      tags: [Reports]
      x-traits: [authenticated, report-id, report-file, errors]
      responses:
        "404": {$ref: "#/components/responses/UnknownReport"}
    delete:
      operationId: deleteReport
      summary: Delete a report and its link
      tags: [Reports]
      x-traits: [authenticated, report-id, errors]
      responses:
        "204": {description: The report is deleted.}
        "404": {$ref: "#/components/responses/UnknownReport"}

  /api/v1/ouro/reports/{id}/link:
    put:
      operationId: shareReport
      summary: Give a report a link that does not expire, unless it has one
      tags: [Reports]
      x-traits: [authenticated, report-id, errors]
      responses:
        "200":
          description: The report with the secret of its link.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ClosedReport"}}
        "404": {$ref: "#/components/responses/UnknownReport"}
    delete:
      operationId: withdrawReportLink
      summary: Withdraw the link of a report
      tags: [Reports]
      x-traits: [authenticated, report-id, errors]
      responses:
        "204": {description: The link stops working within two seconds.}
        "404": {$ref: "#/components/responses/UnknownReport"}

  /reports/{secret}:
    get:
      operationId: getSharedReport
      summary: Read a report through its link
      tags: [Reports]
      x-traits: [public, report-file, errors]
      parameters:
        - {name: secret, in: path, required: true, schema: {type: string}, example: 5f0c9a1e7b3d2468}
      responses:
        "403":
          description: "`web.public_links` is off."
          content:
            text/plain: {schema: {type: string}}
        "404": {$ref: "#/components/responses/UnknownReport"}

components:
  responses:
    UnknownReport:
      description: There is no such report, or the caller may not see it.
      content:
        text/plain: {schema: {type: string}}
  schemas:
    ReportDefinition:
      type: object
      additionalProperties: false
      required: [month, title, projects]
      properties:
        month: {$ref: "#/components/schemas/ReportPeriod"}
        title: {type: string, minLength: 1, maxLength: 200}
        message: {type: string, maxLength: 1000, description: "To the sponsor, as plain text."}
        projects:
          type: array
          description: They have up to 500 tenants together, each in one project.
          minItems: 1
          items:
            type: object
            additionalProperties: false
            required: [name, tenants]
            properties:
              name: {type: string, minLength: 1, maxLength: 80, description: Readers see only this name.}
              tenants: {type: array, minItems: 1, items: {type: string}}
        choices:
          type: array
          description: For entries that may have the same requests. Copy `first` and `second` from a suspected pair.
          items: {$ref: "#/components/schemas/ReportChoice"}
        are_other_pairs_different:
          type: boolean
          description: Adds up all suspected pairs that have no choice. A closed report does not list this field.
        included_reports:
          type: array
          description: Closed reports of other installations for the same period. A closed report does not list this field.
          maxItems: 10
          items:
            type: object
            additionalProperties: false
            required: [installation, link]
            properties:
              installation: {type: string, description: A name in `web.installations`.}
              link: {type: string, description: "The link of that report. Only its last part, the secret, is used."}
    ReportPeriod:
      type: string
      description: A month as in `2026-03`, a quarter as in `2026-Q1`, or a year as in `2026`. In UTC.
      pattern: "^2[01][0-9]{2}(-(0[1-9]|1[0-2]|Q[1-4]))?$"
    ReportTotals:
      type: object
      description: It names no tenant, and leaves out the projects of included reports.
      required: [month, currency, projects]
      properties:
        month: {$ref: "#/components/schemas/ReportPeriod"}
        currency: {type: string}
        projects:
          type: array
          items:
            type: object
            required: [name, totals]
            properties:
              name: {type: string}
              totals: {$ref: "#/components/schemas/ReportProjectTotals"}
    ReportProjectTotals:
      type: object
      properties:
        requests: {type: [integer, "null"], description: Null if nothing has recorded a request.}
        failed_requests: {type: [integer, "null"]}
        delivered_bytes: {type: [integer, "null"]}
        request_sources: {type: array, description: What the requests were counted from., items: {type: string}}
        time:
          type: object
          description: The availability is 1 − `unavailable_seconds` / `known_seconds`.
          properties:
            elapsed_seconds: {type: number}
            known_seconds: {type: number}
            unavailable_seconds: {type: number}
        has_only_measured_hours: {type: boolean, description: Whether no hour was counted by an earlier method.}
        is_traffic_whole: {type: boolean, description: Whether requests and availability cover the whole period.}
        log_lines: {type: integer}
        log_bytes: {type: integer}
        samples: {type: integer}
        span_bytes: {type: integer}
        series: {type: integer, description: On the day with the most.}
        stored_bytes: {type: integer, description: On the last recorded day.}
        cost: {type: [number, "null"], description: Null without prices.}
        is_usage_whole: {type: boolean}
        resources: {type: object, description: What its services have used of hosts.}
        market_value: {type: [number, "null"], description: Of hosting. Null if nothing that has a price is known.}
    ReportEntries:
      type: array
      description: Sites or services of the report's tenants. Several stand for their sum.
      minItems: 1
      items:
        type: object
        additionalProperties: false
        required: [tenant, name]
        properties:
          tenant: {type: string}
          name: {type: string}
    ReportChoice:
      type: object
      additionalProperties: false
      required: [first, second, counts]
      properties:
        first: {$ref: "#/components/schemas/ReportEntries"}
        second: {$ref: "#/components/schemas/ReportEntries"}
        counts:
          type: string
          enum: [first, second, both]
          description: The side that counts whole. The other keeps what it has beyond that. With `both`, they differ.
    SuspectedPair:
      type: object
      required: [first, second, first_requests, second_requests, evidence, counts]
      properties:
        first: {$ref: "#/components/schemas/ReportEntries"}
        second: {$ref: "#/components/schemas/ReportEntries"}
        first_requests: {type: integer}
        second_requests: {type: integer}
        evidence:
          type: [string, "null"]
          enum: [equal_requests, same_site, equal_failures, same_minutes, same_changes, null]
          description: Null if the pair has a choice, and the period shows no reason for it.
        counts:
          type: [string, "null"]
          enum: [first, second, both, null]
          description: Null if the pair needs a choice.
    ReportDraft:
      type: object
      required: [html, csv, obstacles, doubts, suspected_pairs]
      properties:
        html: {type: string}
        csv: {type: string}
        obstacles: {type: array, items: {type: string}, description: Up to five reasons why it cannot be closed now.}
        doubts: {type: array, items: {type: string}, description: What may be wrong. Doubts do not prevent closing.}
        suspected_pairs:
          type: array
          description: The pairs of `choices`, and then up to 500 that need a choice.
          items: {$ref: "#/components/schemas/SuspectedPair"}
    ClosedReport:
      type: object
      required: [id, definition, closed, secret]
      properties:
        id: {type: string}
        definition: {$ref: "#/components/schemas/ReportDefinition"}
        closed: {type: integer, description: Unix seconds.}
        secret: {type: [string, "null"], description: "The link is `/reports/SECRET`. Null if there is none."}
