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
      required: [version, user, is_admin, is_exposed, tenants, push_url, grafana_url, alertmanager_url]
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
    SavedSearch:
      type: object
      required: [id, title, query, columns, updated]
      properties:
        id: {type: string}
        title: {type: string}
        query: {type: string}
        columns: {type: array, description: The fields that the Logs page shows as columns., items: {type: string}}
        updated: {type: integer, description: Unix seconds.}
