tags:
  - name: Rules
    description: >-
      Recording and alerting rules. The APIs of Mimir and Loki have separate namespaces, and list neither rule files nor
      shipped rules. A change is replicated before the response, and reaches all rulers within a second.

x-traits:
  rules:
    tags: [Rules]
    parameters:
      - name: X-Ouro-Rules
        in: header
        description: >-
          For Grafana's data sources. States and alerts are limited to this signal, and the configuration API also lists
          its rules from files and its shipped rules, which cannot be changed.
        schema: {enum: [logs, metrics]}
  list-groups:
    responses:
      "200":
        description: The groups by namespace.
        content: &namespaces
          application/yaml:
            schema:
              type: object
              additionalProperties: {type: array, items: {$ref: "#/components/schemas/RulerGroup"}}
            example:
              heartbeats:
                - name: watchdog
                  rules: [{alert: Watchdog, expr: vector(1)}]
      "404": {$ref: "#/components/responses/NotFound"}
  replace-namespaces:
    description: A namespace without groups is deleted. Others than those in the body stay. Only Ouro has this route.
    requestBody: {required: true, content: *namespaces}
    responses:
      "202": {$ref: "#/components/responses/RulerAccepted"}
  check-namespaces:
    description: Makes the checks of a `PUT` with the same body, and changes nothing. Only Ouro has this route.
    requestBody: {required: true, content: *namespaces}
    responses:
      "204": {description: The namespaces can be stored.}
  get-group:
    responses:
      "200":
        description: The group as it was sent, with its comments.
        content: &group
          application/yaml:
            schema: {$ref: "#/components/schemas/RulerGroup"}
      "404": {$ref: "#/components/responses/NotFound"}
  set-group:
    description: Rejects rules that can never have a result, and rules beyond `limits.rules`.
    requestBody: {required: true, content: *group}
    responses:
      "202": {$ref: "#/components/responses/RulerAccepted"}
  delete-groups:
    responses:
      "202": {$ref: "#/components/responses/RulerAccepted"}
      "404": {$ref: "#/components/responses/NotFound"}

paths:
  /prometheus/config/v1/rules:
    get:
      operationId: listMetricRules
      summary: List the saved groups of Mimir's API
      x-traits: [read, rules, list-groups, prometheus-errors, errors]
    put:
      operationId: replaceMetricRules
      summary: Replace namespaces of Mimir's API
      x-traits: [edit, rules, replace-namespaces, prometheus-errors, errors]
    post:
      operationId: checkMetricRules
      summary: Check namespaces of Mimir's API
      x-traits: [edit, rules, check-namespaces, prometheus-errors, errors]

  /prometheus/config/v1/rules/{namespace}:
    parameters: &namespace
      - $ref: "#/components/parameters/RulerNamespace"
    get:
      operationId: getMetricRuleNamespace
      summary: List the groups of a namespace
      x-traits: [read, rules, list-groups, prometheus-errors, errors]
    post:
      operationId: setMetricRuleGroup
      summary: Create or replace a group of PromQL rules
      x-traits: [edit, rules, set-group, prometheus-errors, errors]
      requestBody:
        content:
          application/yaml:
            example:
              name: requests
              rules: [{record: "job:http_requests:rate5m", expr: "sum by (job) (rate(http_requests_total[5m]))"}]
    delete:
      operationId: deleteMetricRuleNamespace
      summary: Delete a namespace
      x-traits: [edit, rules, delete-groups, prometheus-errors, errors]

  /prometheus/config/v1/rules/{namespace}/{group}:
    parameters: &namespace-and-group
      - $ref: "#/components/parameters/RulerNamespace"
      - {name: group, in: path, required: true, description: The group., schema: {type: string}, example: requests}
    get:
      operationId: getMetricRuleGroup
      summary: Get a group
      x-traits: [read, rules, get-group, prometheus-errors, errors]
    delete:
      operationId: deleteMetricRuleGroup
      summary: Delete a group
      x-traits: [edit, rules, delete-groups, prometheus-errors, errors]

  /loki/api/v1/rules:
    x-aliases: [/api/prom/rules]
    get:
      operationId: listLogRules
      summary: List the saved groups of Loki's API
      x-traits: [read, rules, list-groups, errors]
    put:
      operationId: replaceLogRules
      summary: Replace namespaces of Loki's API
      x-traits: [edit, rules, replace-namespaces, errors]
    post:
      operationId: checkLogRules
      summary: Check namespaces of Loki's API
      x-traits: [edit, rules, check-namespaces, errors]

  /loki/api/v1/rules/{namespace}:
    x-aliases: ["/api/prom/rules/{namespace}"]
    parameters: *namespace
    get:
      operationId: getLogRuleNamespace
      summary: List the groups of a namespace
      x-traits: [read, rules, list-groups, errors]
    post:
      operationId: setLogRuleGroup
      summary: Create or replace a group of LogQL rules
      x-traits: [edit, rules, set-group, errors]
      requestBody:
        content:
          application/yaml:
            example:
              name: requests
              rules: [{alert: ManyErrors, expr: 'sum(rate({app="web"} |= "error" [5m])) > 1', for: 5m}]
    delete:
      operationId: deleteLogRuleNamespace
      summary: Delete a namespace
      x-traits: [edit, rules, delete-groups, errors]

  /loki/api/v1/rules/{namespace}/{group}:
    x-aliases: ["/api/prom/rules/{namespace}/{group}"]
    parameters: *namespace-and-group
    get:
      operationId: getLogRuleGroup
      summary: Get a group
      x-traits: [read, rules, get-group, errors]
    delete:
      operationId: deleteLogRuleGroup
      summary: Delete a group
      x-traits: [edit, rules, delete-groups, errors]

  /prometheus/api/v1/rules:
    get:
      operationId: listRuleStates
      summary: Show the state of all rules
      x-traits: [read, rules, prometheus-errors, errors]
      parameters:
        - name: type
          in: query
          description: Lists only alerting or only recording rules.
          schema: {enum: [alert, record]}
        - name: rule_name[]
          in: query
          description: Lists only the rules with these names.
          schema: {$ref: "#/components/schemas/Strings"}
        - name: rule_group[]
          in: query
          description: Lists only these groups.
          schema: {$ref: "#/components/schemas/Strings"}
        - name: file[]
          in: query
          description: Lists only these files or namespaces.
          schema: {$ref: "#/components/schemas/Strings"}
        - name: match[]
          in: query
          description: Lists only the rules whose labels match one of these selectors.
          schema: {$ref: "#/components/schemas/Strings"}
        - name: exclude_alerts
          in: query
          description: Leaves out the alerts of the rules.
          schema: {type: boolean, default: false}
        - name: group_limit
          in: query
          description: The number of groups on a page.
          schema: {type: integer, minimum: 1}
        - name: group_next_token
          in: query
          description: The `groupNextToken` of the previous page.
          schema: {type: string}
      responses:
        "200":
          description: The groups from all sources. The warnings name files with mistakes.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data:
                    type: object
                    required: [groups]
                    properties:
                      groups: {type: array, items: {$ref: "#/components/schemas/RulerGroupState"}}
                      groupNextToken: {type: string}
                  warnings: {$ref: "#/components/schemas/Warnings"}

  /prometheus/api/v1/alerts:
    get:
      operationId: listRuleAlerts
      summary: List the pending and firing alerts of rules
      x-traits: [read, rules, prometheus-errors, errors]
      responses:
        "200":
          description: The alerts.
          content:
            application/json:
              schema:
                type: object
                required: [status, data]
                properties:
                  status: {const: success}
                  data:
                    type: object
                    required: [alerts]
                    properties:
                      alerts: {type: array, items: {$ref: "#/components/schemas/RulerAlert"}}
                  warnings: {$ref: "#/components/schemas/Warnings"}

components:
  parameters:
    RulerNamespace:
      {name: namespace, in: path, required: true, description: The namespace., schema: {type: string}, example: web}

  responses:
    RulerAccepted:
      description: The change is stored.
      content:
        application/json:
          schema:
            type: object
            required: [status]
            properties:
              status: {const: success}
              data: {type: "null"}
              errorType: {const: ""}
              error: {const: ""}

  schemas:
    RulerGroup:
      type: object
      required: [name]
      properties:
        name: {type: string}
        interval: {type: string, description: The time between evaluations. The default is `ruler.interval`.}
        type: &language {type: string, description: The query language if it is not that of the API.}
        exact: {type: boolean, description: "Counts each line once, also stored and late ones. Needs `interval`."}
        recount: {type: boolean, description: "With `false`, an edit of an exact rule leaves finished intervals alone."}
        query_offset: {type: string, description: Evaluates the rules this far in the past.}
        limit: {type: integer, description: The maximum number of series or alerts of each rule.}
        labels: {$ref: "#/components/schemas/Labels"}
        source_tenants: {type: array, items: {type: string}, description: The tenants that the rules read.}
        align_evaluation_time_on_interval: {type: boolean}
        rules:
          type: array
          items:
            description: Has either `record` or `alert`.
            type: object
            required: [expr]
            properties:
              record: {type: string, description: The name of the recorded metric.}
              alert: {type: string, description: The name of the alert.}
              expr: {type: string}
              type: *language
              for: {type: string, description: How long an alert is pending before it fires.}
              keep_firing_for: {type: string}
              labels: {$ref: "#/components/schemas/Labels"}
              annotations: {$ref: "#/components/schemas/Labels"}
    RulerGroupState:
      type: object
      required: [name, file, interval, limit, evaluationTime, lastEvaluation, rules]
      properties:
        name: {type: string}
        file: {type: string, description: The file or the namespace.}
        source: {enum: [mimir, loki, shipped], description: Missing for a group from a file.}
        sourceTenants: {$ref: "#/components/schemas/Strings"}
        interval: &seconds {type: number, description: Seconds.}
        limit: {type: integer}
        evaluationTime: *seconds
        lastEvaluation: {type: string, format: date-time}
        rules: {type: array, items: {$ref: "#/components/schemas/RulerRuleState"}}
    RulerRuleState:
      type: object
      required: [name, type, query, health, evaluationTime, lastEvaluation]
      properties:
        name: {type: string}
        type: {enum: [alerting, recording]}
        query: {type: string}
        signal: {const: logs, description: Marks a LogQL rule.}
        health: {enum: [ok, err, unknown]}
        lastError: {type: string}
        evaluationTime: *seconds
        lastEvaluation: {type: string, format: date-time}
        labels: {$ref: "#/components/schemas/Labels"}
        annotations: {$ref: "#/components/schemas/Labels"}
        state: {enum: [inactive, pending, firing]}
        duration: *seconds
        keepFiringFor: *seconds
        alerts: {type: array, items: {$ref: "#/components/schemas/RulerAlert"}}
        exact: {$ref: "#/components/schemas/RulerExactState"}
    RulerExactState:
      description: How far an exact rule is counted. In the state `unknown`, the other fields are missing.
      type: object
      required: [state]
      properties:
        state: {enum: [current, behind, unknown]}
        lag: {type: number, description: Seconds for which flushed lines of a finished interval have waited.}
        uncountedLines: {type: integer, description: Flushed lines of the tenant that the rule has not read.}
        series: {type: integer, description: The series in its newest blocks.}
        kept:
          description: Intervals that have the counts of a former definition, because an edit has not replaced them.
          type: array
          items:
            type: object
            required: [start, end]
            properties:
              start: {type: string, format: date-time}
              end: {type: string, format: date-time}
        incomplete:
          description: Intervals that could not be counted whole.
          type: array
          items:
            type: object
            required: [start, end, cause, description]
            properties:
              start: {type: string, format: date-time}
              end: {type: string, format: date-time}
              cause: {enum: [expired, unreadable, pipeline_error, series_limit, not_subtracted, delete_cancelled, too_costly, rule_changed]}
              description: {type: string}
    RulerAlert:
      type: object
      required: [labels, annotations, state, activeAt, value]
      properties:
        labels: {$ref: "#/components/schemas/Labels"}
        annotations: {$ref: "#/components/schemas/Labels"}
        state: {enum: [pending, firing]}
        activeAt: {type: string, format: date-time}
        keepFiringSince: {type: string, format: date-time}
        value: {type: string}
