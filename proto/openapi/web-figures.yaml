tags:
  - name: Figures
    description: What services have served, their availability and their objectives. Times are Unix seconds.

paths:
  /api/v1/ouro/figures:
    get:
      operationId: getFigures
      summary: Report the requests, bytes, lines and availability of services
      description: >-
        Reads each tenant of `X-Scope-OrgID`. Figures outlive their lines. A response has at most 100,000 steps of all
        services together.
      tags: [Figures]
      x-traits: [read, errors]
      parameters:
        - name: from
          in: query
          description: The first UTC day. The range has 30 days by default, and at most 366.
          schema: {type: string, format: date}
        - {name: to, in: query, description: "The last day; by default, today.", schema: {type: string, format: date}}
        - {name: step, in: query, schema: {type: string, enum: [hour, day, whole], default: whole}}
        - name: application
          in: query
          description: Only this service or `service_name`. It is listed even if it has no figures.
          schema: {type: string, minLength: 1}
        - {name: format, in: query, schema: {type: string, enum: [json, csv], default: json}}
      responses:
        "200":
          description: The CSV has a row for each service and step. Unknown values are empty. The requests of a row with a proxy are also in the row of that proxy.
          content:
            application/json: {schema: {$ref: "#/components/schemas/FigureReport"}}
            text/csv: {schema: {type: string}}
        "422": {$ref: "#/components/responses/Unprocessable"}

  /api/v1/ouro/objectives:
    get:
      operationId: listObjectives
      summary: List the objectives of a tenant's services
      tags: [Figures]
      x-traits: [read, errors]
      responses:
        "200":
          description: By service.
          content:
            application/json:
              schema:
                type: object
                required: [objectives]
                properties:
                  objectives: {type: object, additionalProperties: {$ref: "#/components/schemas/Objective"}}
    post:
      operationId: setObjective
      summary: Set or remove the objective of a service
      description: A tenant can have 200 objectives.
      tags: [Figures]
      x-traits: [edit, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [application, objective]
              additionalProperties: false
              properties:
                application: {type: string, minLength: 1, description: Up to 256 bytes.}
                objective:
                  description: Null removes it.
                  oneOf: [{$ref: "#/components/schemas/Objective"}, {type: "null"}]
            example: {application: web, objective: {percent: 99.9, days: 30}}
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /api/v1/ouro/objectives/budgets:
    get:
      operationId: listErrorBudgets
      summary: Report the remaining error budget of each objective
      tags: [Figures]
      x-traits: [read, errors]
      responses:
        "200":
          description: Sorted by service.
          content:
            application/json:
              schema:
                type: object
                required: [budgets]
                properties:
                  budgets: {type: array, items: {$ref: "#/components/schemas/ErrorBudget"}}
        "422": {$ref: "#/components/responses/Unprocessable"}

components:
  schemas:
    FigureReport:
      type: object
      required: [availability_explanation, tenants]
      properties:
        availability_explanation: {type: string, description: How availability is computed.}
        tenants: {type: array, items: {$ref: "#/components/schemas/TenantFigures"}}
        resources:
          type: array
          description: The services that declare namespaces or hosts. The CSV lacks these figures.
          items: {$ref: "#/components/schemas/ServiceResources"}

    ServiceResources:
      type: object
      required: [tenant, service, total, steps]
      properties:
        tenant: {type: string}
        service: {type: string}
        total: {$ref: "#/components/schemas/ResourceFigures"}
        steps: {type: array, items: {$ref: "#/components/schemas/ResourceFigures"}}

    TenantFigures:
      type: object
      required: [tenant, start, end, step, counted_until, incomplete, applications]
      properties:
        tenant: {type: string}
        start: {type: integer}
        end: {type: integer}
        step: {type: integer}
        counted_until:
          type: [integer, "null"]
          description: Flushed rows before this time are counted. Null if counting is off or has not begun.
        incomplete:
          type: array
          description: Times that could not be counted whole, or whose counting is `lagging` or `failing`.
          items:
            type: object
            required: [start, end, cause]
            properties:
              start: {type: integer}
              end: {type: integer}
              cause: {type: string}
        applications: {type: array, items: {$ref: "#/components/schemas/ApplicationFigures"}}

    ApplicationFigures:
      type: object
      required: [name, is_service, total, steps]
      properties:
        name: {type: string}
        is_service: {type: boolean, description: Whether it is a declared service. Several entries can have the same requests.}
        proxy: {type: string, description: "Only for a service behind a proxy. The entry of that name has its requests too, so leave it out of their sum."}
        total: {$ref: "#/components/schemas/PeriodFigures"}
        steps: {type: array, items: {$ref: "#/components/schemas/PeriodFigures"}}

    PeriodFigures:
      type: object
      required:
        - requests
        - failed_requests
        - delivered_bytes
        - lines
        - line_bytes
        - availability
        - coverage
        - unavailable_seconds
        - request_sources
        - untrusted_hours
        - former_hours
      properties:
        requests: {type: integer}
        failed_requests: {type: integer}
        requests_without_status: {type: integer, description: The requests whose failures are unknown.}
        delivered_bytes: {type: [integer, "null"], description: Null if nothing states the size of a response.}
        lines: {type: integer}
        line_bytes: {type: integer}
        series_hours: {type: integer, description: "The metric series of each hour, added up."}
        availability: {type: [number, "null"], description: From 0 to 1. Null is unknown.}
        coverage: {type: number, description: The share of the elapsed time whose availability is known.}
        elapsed_seconds: {type: number}
        known_seconds: {type: number}
        unavailable_seconds: {type: number}
        request_sources: {type: array, items: {type: string, enum: [lines, metrics, spans, rule]}}
        untrusted_hours: {type: integer, description: "Hours whose requests are missing, because their counter cannot be trusted."}
        proxy_chain_hours: {type: integer, description: "Hours in which several proxies logged the service, and only one log counts. Absent if there are none."}
        former_hours: {type: integer, description: "Hours that release 0.3.0 counted, with health checks and with downtime from the health of tiles."}

    Objective:
      type: object
      required: [percent, days]
      properties:
        percent: {type: number, minimum: 90, maximum: 99.999, description: The availability to reach.}
        days: {type: integer, minimum: 1, maximum: 90, description: "The last UTC days, including today."}

    ErrorBudget:
      type: object
      required:
        - application
        - objective
        - availability
        - coverage
        - allowed_seconds
        - spent_seconds
        - remaining
        - is_incomplete
        - is_unknown_name
      properties:
        application: {type: string}
        objective: {$ref: "#/components/schemas/Objective"}
        availability: {type: [number, "null"]}
        coverage: {type: number}
        allowed_seconds: {type: number, description: The part of the known time that may be unavailable.}
        spent_seconds: {type: number}
        remaining:
          type: [number, "null"]
          description: The share of the budget that is left. Negative if the objective is missed, and null without data.
        is_incomplete: {type: boolean, description: Whether some of these days could not be counted whole.}
        is_unknown_name: {type: boolean, description: Whether no service of this name has a figure in these days.}
