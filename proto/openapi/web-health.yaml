tags:
  - name: Insights
    description: The health, errors and changes of services. Times and steps in responses are Unix seconds.

x-traits:
  insight:
    parameters:
      - $ref: "#/components/parameters/LokiStart"
      - $ref: "#/components/parameters/LokiEnd"
      - $ref: "#/components/parameters/LokiSince"
      - $ref: "#/components/parameters/PartialResponse"
    responses:
      "422": {$ref: "#/components/responses/Unprocessable"}

paths:
  /api/v1/ouro/overview:
    get:
      operationId: getOverview
      summary: Report the health of each service
      tags: [Insights]
      x-traits: [read, insight, errors]
      parameters:
        - $ref: "#/components/parameters/InsightQuery"
      responses:
        "200":
          description: The tiles of the home page.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Overview"}}

  /api/v1/ouro/releases:
    get:
      operationId: listReleases
      summary: List the releases within a range
      tags: [Insights]
      x-traits: [read, insight, errors]
      parameters:
        - $ref: "#/components/parameters/InsightQuery"
      responses:
        "200":
          description: The releases that the overview has too. This judges no health, and so costs less.
          content:
            application/json:
              schema:
                type: object
                required: [applications, releases, warnings]
                properties:
                  applications: {type: array, description: All services with lines., items: {type: string}}
                  releases: {type: array, items: {$ref: "#/components/schemas/Release"}}
                  warnings: {type: array, items: {type: string}}

  /api/v1/ouro/health:
    get:
      operationId: listHealth
      summary: List the services of some tenants, with their stored health
      tags: [Insights]
      x-traits: [read, errors]
      parameters: &listing-parameters
        - {name: time, in: query, description: Unix seconds., schema: {type: integer, minimum: 0, maximum: 4294967295}}
      responses:
        "200":
          description: The worst first. Dismissed silent services are left out.
          content:
            application/json: {schema: {$ref: "#/components/schemas/HealthListing"}}

  /api/v1/ouro/health/all:
    get:
      operationId: listAllHealth
      summary: List the services of all tenants that the caller may read
      tags: [Insights]
      x-traits: [authenticated, errors]
      parameters: *listing-parameters
      responses:
        "200":
          description: As for `listHealth`.
          headers:
            Warning: {$ref: "#/components/headers/MissingTenants"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/HealthListing"}}

  /api/v1/ouro/outages:
    get:
      operationId: listOutages
      summary: List the outages of a tenant's services
      tags: [Insights]
      x-traits: [read, errors]
      description: It takes one tenant. Ouro keeps the outages that have ended for 90 days, and at most 500 of them.
      parameters:
        - {name: service, in: query, description: Lists only the outages of this service., schema: {type: string}}
      responses:
        "200":
          description: Open outages come first, and then the newest.
          content:
            application/json:
              schema:
                type: object
                required: [outages]
                properties:
                  outages: {type: array, items: {$ref: "#/components/schemas/Outage"}}

  /api/v1/ouro/errors:
    get:
      operationId: listErrors
      summary: List the most frequent patterns of errors
      description: If an application has refused its visitors with status 400, these lines are listed too, as warnings.
      tags: [Insights]
      x-traits: [read, insight, errors]
      parameters:
        - $ref: "#/components/parameters/InsightQuery"
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 5000, default: 20}}
        - name: history
          in: query
          description: >-
            Also lists resolved and ignored errors, and adds states and releases. `first_seen` and `last_seen` then cover
            the last 90 days as well, or `limits.max_query_range` if that is shorter.
          schema: {type: boolean, default: false}
        - name: title
          in: query
          description: >-
            With `history`, returns only this error, even if it has no line in the range. A title without a frame adds up
            all frames.
          schema: {type: string}
      responses:
        "200":
          description: What `ouro errors` prints.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/StepGrid"
                  - type: object
                    required: [errors, omitted, warnings]
                    properties:
                      errors: {type: array, items: {$ref: "#/components/schemas/TrackedError"}}
                      history_start: {type: integer, description: "With `history`: earlier lines may be unknown."}
                      omitted: {type: integer, description: The number of patterns beyond the limit.}
                      warnings: {type: array, items: {type: string}}

  /api/v1/ouro/errors/marks:
    get:
      operationId: listErrorMarks
      summary: List resolved and ignored errors
      tags: [Insights]
      x-traits: [read, errors]
      responses:
        "200":
          description: The marks, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [marks]
                properties:
                  marks: {type: array, items: {$ref: "#/components/schemas/ErrorMark"}}
    post:
      operationId: markError
      summary: Resolve, ignore or reopen an error
      tags: [Insights]
      x-traits: [edit, errors]
      description: >-
        A tenant can have 200 marks of up to 2 KiB. The oldest mark that has ended makes room for a new one. Marks apply
        only to requests that read one tenant. A delete request removes the marks whose titles or values only its lines may
        have had. A change replaces the marks of its title that have none but its `values`. Without `values`, it replaces
        all of them, and an ignored error gets those that the list of the last hour shows.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ErrorMarkChange"}
            example: {application: web, title: "KeyError: 'PORT'", status: resolved}
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /api/v1/ouro/event:
    get:
      operationId: getLogEvent
      summary: Read a line with its whole stack trace
      tags: [Insights]
      x-traits: [read, errors]
      description: >-
        Take the parameters from `example` and `title` of a pattern. The stack trace is searched within one second and
        500 lines on each side.
      parameters:
        - name: stream
          in: query
          required: true
          description: A stream selector.
          schema: {type: string}
          example: '{app="web"}'
        - name: time_ns
          in: query
          required: true
          description: The time of the line.
          schema: {type: string}
          example: "1800000000000000000"
        - {name: title, in: query, description: Chooses among lines with the same time., schema: {type: string}}
        - $ref: "#/components/parameters/PartialResponse"
      responses:
        "200":
          description: The lines of the event.
          content:
            application/json:
              schema:
                type: object
                required: [text]
                properties:
                  text: {type: string}
        "404": {$ref: "#/components/responses/NotFound"}
        "422": {$ref: "#/components/responses/Unprocessable"}

  /api/v1/ouro/dismissals:
    get:
      operationId: listDismissals
      summary: List dismissed tiles
      tags: [Insights]
      x-traits: [read, errors]
      responses:
        "200":
          description: The time of each dismissal, by service.
          content:
            application/json: {schema: {type: object, additionalProperties: {type: integer}}}
    post:
      operationId: dismissApplication
      summary: Dismiss or restore the tile of a service
      tags: [Insights]
      x-traits: [edit, errors]
      description: A tile returns when its service sends data again. The newest 500 dismissals are kept.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [application, is_dismissed]
              properties:
                application: {type: string, minLength: 1, maxLength: 2048}
                is_dismissed: {type: boolean}
            example: {application: web, is_dismissed: true}
      responses:
        "204": {$ref: "#/components/responses/Done"}

components:
  parameters:
    InsightQuery:
      name: query
      in: query
      description: LogQL, of which only the first stream selector counts. The default is all streams.
      schema: {type: string}
      example: '{app="web"}'

  schemas:
    Interval:
      type: object
      description: A range of Unix seconds.
      required: [start, end]
      properties:
        start: {type: integer}
        end: {type: integer}
    StepGrid:
      description: Count `i` of a list covers the step that begins at `start + i * step`.
      allOf:
        - $ref: "#/components/schemas/Interval"
        - type: object
          required: [step]
          properties:
            step: {type: integer}
    Overview:
      allOf:
        - $ref: "#/components/schemas/StepGrid"
        - type: object
          required: [applications, releases, warnings]
          properties:
            applications:
              type: array
              description: The worst come first.
              items: {$ref: "#/components/schemas/Application"}
            releases: {type: array, description: Those within the range., items: {$ref: "#/components/schemas/Release"}}
            warnings: {type: array, description: What the report lacks., items: {type: string}}
    Application:
      type: object
      description: >-
        The fields from `health` to `last_seen` describe the end of the range, and do not depend on its start.
      required:
        [name, selector, health, finding, badge, doubt, evidence, last_seen, lines, errors, line_counts, error_counts,
         errors_since, requests, failed_requests, request_counts, failed_request_counts, p95_seconds, is_of_spans,
         has_only_tasks, newest_error, release, settings_url]
      properties:
        name: {type: string, description: "The label `service_name`, or the name of a declared service or of one behind a proxy."}
        tenant: {type: string}
        namespace: {type: [string, "null"], description: "If it runs in several, the first by name."}
        selector:
          type: string
          description: >-
            A stream selector for its lines, or for those of its `proxy`. That of a declared service can find nothing.
        proxy:
          type: [string, "null"]
          description: For a service behind a proxy, that proxy. It has requests, but no lines of its own.
        is_service:
          type: boolean
          description: Whether it is a declared service. Those are always listed, even if their source is in another tenant.
        part_of:
          type: [string, "null"]
          description: >-
            The declared service of this tenant that it feeds, and that takes on its trouble. For a proxy's lines of
            one backend, such as `shop@file`, that backend's service, or the declared one which it feeds.
        health:
          type: string
          description: >-
            With `errors`, it had some in the last 15 minutes, or there is a `doubt`. `ok` means only that no trouble
            is known; the `badge` says whether anything shows that it works.
          enum: [failing, silent, slow, errors, ok]
        finding: {oneOf: [{$ref: "#/components/schemas/HealthFinding"}, {type: "null"}]}
        badge: {type: string, description: Its health in a few words.}
        doubt: {type: [string, "null"], description: A sign of trouble that is too weak for a finding.}
        evidence:
          type: array
          description: The data by which its health was judged.
          items: {type: string, enum: [log_levels, access_lines, request_metrics, spans, probes, scrapes, restarts]}
        last_seen: {type: integer, description: The time of its last line or sample.}
        lines: {type: integer}
        errors: {type: integer, description: The lines of one failure count once.}
        line_counts: {type: array, items: {type: integer}}
        error_counts: {type: array, items: {type: integer}}
        errors_since: {type: [integer, "null"], description: When it began to fail.}
        counter_problem:
          type: [string, "null"]
          description: What to mend, if a counter of its requests could not be trusted in the last hour of the range.
        blind_spot:
          type: [object, "null"]
          description: What it fails to send, so that its health or the cause of its failure is unknown.
          required: [kind, text]
          properties:
            kind: {type: string, enum: [exceptions, requests]}
            text: {type: string}
        requests: {type: [integer, "null"], description: "From access lines, metrics or spans."}
        failed_requests:
          type: [integer, "null"]
          description: Those with a status of 500 or more, or spans with an error.
        request_counts:
          type: [array, "null"]
          description: >-
            Only behind a proxy, or if `requests` come from metrics, and only if the range is at most a day. For less than
            an hour, only if there are no lines.
          items: {type: integer}
        failed_request_counts: {type: [array, "null"], items: {type: integer}}
        p95_seconds: {type: [number, "null"]}
        is_of_spans: {type: boolean, description: Whether the requests are server and consumer spans.}
        has_only_tasks: {type: boolean, description: Whether the requests are all consumer spans.}
        newest_error: {oneOf: [{$ref: "#/components/schemas/LogPattern"}, {type: "null"}]}
        release: {oneOf: [{$ref: "#/components/schemas/Release"}, {type: "null"}]}
        settings_url: {type: [string, "null"], description: From `web.settings_url`.}
    HealthListing:
      type: object
      required: [applications, unknown_tenants]
      properties:
        applications: {type: array, items: {$ref: "#/components/schemas/ApplicationStatus"}}
        unknown_tenants:
          type: array
          description: Those that have no stored health and could not be judged.
          items:
            type: object
            required: [tenant, error]
            properties: {tenant: {type: string}, error: {type: string}}
    ApplicationStatus:
      type: object
      required: [tenant, name, namespace, health, badge, details]
      properties:
        tenant: {type: string}
        name: {type: string}
        namespace: {type: [string, "null"]}
        health: {type: string, enum: [failing, silent, slow, errors, ok]}
        badge: {type: string}
        details:
          type: [object, "null"]
          description: For the 30 worst tenants, and for those without stored health.
          required: [selector, reason, cause, since, last_seen]
          properties:
            selector: {type: [string, "null"], description: "For its lines, if it has any in the last hour."}
            reason: {type: [string, "null"], description: The sentence of its tile.}
            cause: {type: [string, "null"], description: "The error on its tile, unless `reason` quotes it."}
            hint: {type: [string, "null"], description: The text of its `blind_spot`.}
            since: {type: [integer, "null"]}
            last_seen: {type: integer}
            proxy: {type: [string, "null"], description: As in `getOverview`.}
            is_service: {type: boolean, description: As in `getOverview`.}
            part_of: {type: [string, "null"], description: As in `getOverview`.}
    Outage:
      type: object
      required: [service, health, start, end, is_gone, causes]
      properties:
        service: {type: string}
        health: {type: string, enum: [failing, silent]}
        start: {type: integer}
        end: {type: [integer, "null"], description: Null while it is open.}
        is_gone:
          type: boolean
          description: Whether it ended because the service was dismissed or has disappeared, and not by a recovery.
        causes:
          type: array
          description: The earliest comes first.
          minItems: 1
          items: {$ref: "#/components/schemas/OutageCause"}
    OutageCause:
      type: object
      description: Its texts quote log lines. They are null once those lines were deleted or have expired.
      required: [since, reason, error]
      properties:
        since: {type: integer}
        reason: {type: [string, "null"], description: The sentence of the tile.}
        error: {type: [string, "null"], description: The error on the tile.}
    HealthFinding:
      type: object
      description: Why a service is failing, silent or slow.
      required: [kind, since, text, route]
      properties:
        kind: {type: string, enum: [restarts, errors, refusals, silence, slowdown]}
        since: {type: integer}
        text: {type: string, examples: ["8% of its requests fail"]}
        route: {type: [string, "null"], description: The route that slowed down.}
        latency:
          type: array
          description: For a slowdown, pairs of a time and the median seconds of requests at that time.
          items: {type: array, prefixItems: [{type: integer}, {type: number}], minItems: 2, maxItems: 2}
    Severity: {type: string, enum: [error, warning, info, debug]}
    LogPattern:
      type: object
      description: Lines of one service that differ only in their variable parts. A stack trace counts once.
      required:
        [application, severity, title, text, headline, values, explanation, count, counts, first_seen, last_seen, query,
         example, settings_url]
      properties:
        application: {type: string}
        severity: {$ref: "#/components/schemas/Severity"}
        title:
          type: string
          description: >-
            Names the pattern in marks and links. If there is a `frame`, it follows ` @ `. The title `@other` stands for
            the errors of an application that are too varied to list.
          examples: ["KeyError: 'id' @ cart.py in total", user <_> signed in]
        frame:
          type: string
          description: Where an exception was raised, as the innermost file and function of the service's own code.
          examples: [cart.py in total]
        text: {type: string, description: "The title to show, without the frame. For an error, words that never varied are not masked."}
        headline:
          type: string
          description: The message without its time, process and level, in about 100 characters.
        values: {$ref: "#/components/schemas/MarkedValues"}
        combinations: {$ref: "#/components/schemas/MarkedCombinations"}
        variants:
          type: array
          description: The lines by their `values`, if these differ. The most frequent come first.
          items:
            type: object
            required: [text, count, values]
            properties:
              text: {type: string, examples: ["502"]}
              count: {type: integer}
              values: {$ref: "#/components/schemas/MarkedValues"}
        rare_values:
          type: array
          description: Further values that only some of the lines have, such as ids, if there are fewer than 12.
          items: {type: string}
        companions:
          type: array
          description: In the list of errors, the texts of those that were always written together with this one.
          items: {type: string}
        explanation: {type: [string, "null"], examples: [environment variable DATABASE_URL is missing]}
        count: {type: integer}
        counts: {type: array, items: {type: integer}}
        first_seen: {type: integer}
        last_seen: {type: integer}
        query: {type: string, description: "LogQL for these lines. Of a trace that came line by line, it ignores the frame."}
        example:
          type: object
          description: The parameters of `/api/v1/ouro/event` for one of the lines.
          required: [stream, time_ns]
          properties:
            stream: {type: string}
            time_ns: {type: string}
        settings_url: {type: [string, "null"], description: From `web.settings_url`.}
    Release:
      type: object
      required: [application, name, time]
      properties:
        application: {type: string}
        name: {type: string}
        time:
          type: [integer, "null"]
          description: The time of its first line. Null if the service has no earlier lines in the range.
    TrackedError:
      allOf:
        - $ref: "#/components/schemas/LogPattern"
        - type: object
          description: These fields need the parameter `history`.
          properties:
            state: {$ref: "#/components/schemas/ErrorState"}
            variant_states:
              type: array
              description: One for each of `variants`. `state` and `mark` are those that need most attention.
              items: {$ref: "#/components/schemas/ErrorState"}
            mark: {oneOf: [{$ref: "#/components/schemas/ErrorMark"}, {type: "null"}]}
            first_release: {type: [string, "null"]}
            last_release: {type: [string, "null"]}
            companion_titles: {type: array, items: {type: string}, description: The titles by which to mark `companions`.}
    ErrorState: {type: string, enum: [open, resolved, ignored, came_back]}
    MarkedValues:
      type: array
      description: >-
        For each `<_>` of the title, the values that a mark covers. An empty list stands for any value. A pattern has
        the values that are codes or that repeat.
      items: {type: array, items: {type: string}}
      examples: [[[], ["401", "502"]]]
    MarkedCombinations:
      type: array
      description: >-
        Limits a mark to some combinations of its `values`. Each has the positions of its values in those lists that have
        several. A pattern has them if its lines lack a combination. A change without them takes those of the last hour.
      items: {type: array, items: {type: integer, minimum: 0}}
      examples: [[[0, 0], [1, 1]]]
    ErrorMark:
      type: object
      required: [application, title, time, until]
      properties:
        application: {type: string}
        title: {type: string}
        values: {$ref: "#/components/schemas/MarkedValues"}
        combinations: {$ref: "#/components/schemas/MarkedCombinations"}
        time: {type: integer, description: When the mark was set.}
        is_exact: {type: boolean, description: "False for a mark from before the upgrade from 0.4.0, which also covers its error under a new title."}
        until:
          type: [integer, "null"]
          description: >-
            Later lines count again. It equals `time` for a resolved error, and is null for one ignored without end.
    ErrorMarkChange:
      type: object
      required: [application, title, status]
      properties:
        application: {type: string, minLength: 1}
        title: {type: string, description: "The `title` of the pattern. Without its frame, it marks all frames."}
        values: {$ref: "#/components/schemas/MarkedValues"}
        combinations: {$ref: "#/components/schemas/MarkedCombinations"}
        status: {type: string, enum: [open, resolved, ignored]}
        seconds:
          type: [integer, "null"]
          description: How long to ignore the error. The default is without end.
          minimum: 0
          maximum: 4294967295
      additionalProperties: false
