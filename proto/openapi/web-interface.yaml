tags:
  - name: Web interface
    description: The files of the interface, and what its shell and its query editor read.

paths:
  /:
    x-aliases: [/ui]
    get:
      operationId: openInterface
      summary: Redirect to the web interface
      tags: [Web interface]
      x-traits: [public, errors]
      responses:
        "307": {description: Redirects to `ui/`.}

  /graph:
    get:
      operationId: openGraph
      summary: Open a link in Prometheus' format on the Metrics page
      tags: [Web interface]
      x-traits: [public, errors]
      parameters:
        - {name: g0.expr, in: query, description: A PromQL query., schema: {type: string}}
      responses:
        "307": {description: Redirects to `ui/metrics`.}

  /ui/:
    get:
      operationId: getHomePage
      summary: Load the web interface
      tags: [Web interface]
      x-traits: [public, errors]
      responses:
        "200":
          description: The home page.
          content:
            text/html: {schema: {type: string}}

  /ui/{path}:
    get:
      operationId: getInterfaceFile
      summary: Load a page or a file of the web interface
      tags: [Web interface]
      x-traits: [public, errors]
      parameters:
        - name: path
          in: path
          required: true
          description: A page, or a file such as `assets/NAME`.
          schema: {type: string}
          example: logs
      responses:
        "200":
          description: The file. All pages have the same HTML.
          content:
            text/html: {schema: {type: string}}
            text/javascript: {schema: {type: string}}
            text/css: {schema: {type: string}}
            text/plain: {schema: {type: string}}
            image/svg+xml: {schema: {type: string}}
        "404": {description: There is no such file.}

  /api/v1/ouro/session:
    get:
      operationId: getSession
      summary: Describe the caller and its tenants
      tags: [Web interface]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: What the interface offers to the caller.
          headers:
            Warning: {$ref: "#/components/headers/MissingTenants"}
          content:
            application/json: {schema: {$ref: "#/components/schemas/Session"}}

  /api/v1/ouro/complete:
    get:
      operationId: completeLogQuery
      summary: List what the LogQL parser accepts next
      tags: [Web interface]
      x-traits: [read, errors]
      parameters:
        - name: query
          in: query
          description: The text before the cursor.
          schema: {type: string}
          example: '{app="web"} | js'
      responses:
        "200":
          description: The choices.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Completion"}}

  /api/v1/ouro/outline:
    x-post-form: true
    get:
      operationId: outlineLogql
      summary: List the matchers and stages of a LogQL query
      tags: [Web interface]
      x-traits: [authenticated, errors]
      parameters:
        - $ref: "#/components/parameters/LokiQuery"
      responses:
        "200":
          description: The parts of the query.
          content:
            application/json: {schema: {$ref: "#/components/schemas/QueryOutline"}}

  /api/v1/ouro/searches:
    get:
      operationId: listSearches
      summary: List saved searches
      tags: [Web interface]
      x-traits: [read, errors]
      responses:
        "200":
          description: The searches, sorted by title.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/SavedSearch"}}}

  /api/v1/ouro/searches/{id}:
    put:
      operationId: saveSearch
      summary: Save a search
      tags: [Web interface]
      x-traits: [edit, errors]
      description: A tenant can have 200 searches of up to 16 KiB.
      parameters:
        - $ref: "#/components/parameters/DocumentId"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [title, query]
              properties:
                title: {$ref: "#/components/schemas/DocumentTitle"}
                query: {type: string}
                columns: {type: array, items: {type: string}}
            example: {title: Timeouts, query: '{app="web"} |= "timeout"'}
      responses:
        "204": {$ref: "#/components/responses/Done"}
    delete:
      operationId: deleteSearch
      summary: Delete a saved search, if it exists
      tags: [Web interface]
      x-traits: [edit, errors]
      parameters:
        - $ref: "#/components/parameters/DocumentId"
      responses:
        "204": {$ref: "#/components/responses/Done"}

components:
  schemas:
    Session:
      type: object
      required: [version, user, is_admin, is_exposed, tenants, push_url, grafana_url, alertmanager_url, suggestions]
      properties:
        version: {type: string, description: The version of Ouro.}
        user: {type: [string, "null"], description: Null if `access.mode` is `open`.}
        is_admin: {type: boolean}
        is_exposed: {type: boolean, description: Whether the mode is `open` and other machines can reach the port.}
        tenants:
          type: array
          description: The tenants that the caller may read. An administrator may also name others.
          items:
            type: object
            required: [name, can_edit, can_manage]
            properties:
              name: {type: string}
              can_edit: {type: boolean}
              can_manage: {type: boolean}
        push_url: {type: [string, "null"], description: From `web.push_url`.}
        grafana_url: {type: [string, "null"], description: From `web.grafana_url`.}
        alertmanager_url: {type: [string, "null"], description: From `web.alertmanager_url`.}
        suggestions:
          type: array
          description: From `web.suggestions`.
          items:
            type: object
            required: [title, text, url]
            properties:
              title: {type: string}
              text: {type: string}
              url: {type: string, description: "An HTTP or HTTPS address, or a path of this server without a proxy's prefix."}
    Completion:
      type: object
      required: [partial, keywords, expects, name, selector]
      properties:
        partial: {type: string, description: The end of the query that a choice replaces.}
        keywords: {type: array, items: {type: string}}
        expects:
          type: [string, "null"]
          description: Names or values from the data that fit too. A value is expected inside an open string.
          enum: [label_name, label_value, field_name, field_value, null]
        name: {type: [string, "null"], description: The label or field whose value is expected.}
        selector: {type: [string, "null"], description: The complete matchers of the last selector.}
    QueryOutline:
      type: object
      required: [is_metric, log_queries]
      properties:
        is_metric: {type: boolean}
        log_queries:
          type: array
          description: From left to right, without ranges, `unwrap` and the filters after it.
          items: {$ref: "#/components/schemas/LogOutline"}
    LogOutline:
      type: object
      required: [matchers, stages]
      properties:
        matchers: {type: array, items: {$ref: "#/components/schemas/MatcherOutline"}}
        stages: {type: array, items: {$ref: "#/components/schemas/StageOutline"}}
    MatcherOutline:
      type: object
      required: [text, name, operator, value, selects_streams]
      properties:
        text: {type: string, description: "As written, without blanks and comments."}
        name: {type: string}
        operator: {type: string, enum: ["=", "!=", "=~", "!~"]}
        value: {type: string}
        selects_streams: {type: boolean, description: It requires its label. Every selector needs such a matcher.}
    StageOutline:
      type: object
      description: False flags and empty lists are left out.
      required: [text, kind]
      properties:
        text: {type: string, description: "As written, without comments."}
        kind:
          type: string
          enum: [line_filter, label_filter, search, where, json, logfmt, regexp, pattern, unpack, classify,
                 extract_fields, line_format, label_format, drop, keep, decolorize]
        is_filter: {type: boolean}
        replaces_lines: {type: boolean}
        can_fail: {type: boolean, description: A stage without this flag never sets `__error__`.}
        ends_with_name: {type: boolean, description: "A line filter with `!=` or `!~` cannot follow directly."}
        uses_classified: {type: boolean, description: It names a label that `classify` adds.}
        is_whole_words: {type: boolean, description: Set for `search words`.}
        operator: {type: string, description: Of a line filter., enum: ["|=", "!=", "|~", "!~", "|>", "!>"]}
        field: {type: string, description: The first label that a label filter compares.}
        value: {type: string, description: "The string that `field` is compared with, or a line filter's only string."}
        literals: {type: array, description: The plain texts that a line filter looks for., items: {type: string}}
        terms:
          type: array
          description: Of `search` and `where`. The texts of a term are alternatives.
          items:
            type: object
            required: [texts, is_excluded]
            properties:
              texts: {type: array, items: {type: string}}
              is_excluded: {type: boolean}
    SavedSearch:
      type: object
      required: [id, title, query, columns, updated]
      properties:
        id: {type: string}
        title: {type: string}
        query: {type: string}
        columns: {type: array, description: The fields that the Logs page shows as columns., items: {type: string}}
        updated: {type: integer, description: Unix seconds.}
