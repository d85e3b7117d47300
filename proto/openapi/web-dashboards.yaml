tags:
  - name: Dashboards
    description: >-
      Dashboards in Grafana's JSON. A tenant can have 200, with 2 MiB for one and 32 MiB together.

x-traits:
  grafana:
    responses:
      "400": {$ref: "#/components/responses/GrafanaError"}
      "403": {$ref: "#/components/responses/GrafanaError"}
      "429": {$ref: "#/components/responses/GrafanaError"}
      "503": {$ref: "#/components/responses/GrafanaError"}

paths:
  /api/v1/ouro/dashboards:
    get:
      operationId: listDashboards
      summary: List dashboards
      tags: [Dashboards]
      x-traits: [read, errors]
      responses:
        "200":
          description: The tenant's own dashboards, sorted by title.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/DashboardSummary"}}}

  /api/v1/ouro/dashboards/{id}:
    get:
      operationId: getDashboard
      summary: Read a dashboard
      tags: [Dashboards]
      x-traits: [read, errors]
      parameters:
        - $ref: "#/components/parameters/DocumentId"
        - $ref: "#/components/parameters/AsClassic"
      responses:
        "200": {$ref: "#/components/responses/StoredDashboard"}
        "404": {$ref: "#/components/responses/NotFound"}
    put:
      operationId: saveDashboard
      summary: Save a dashboard
      tags: [Dashboards]
      x-traits: [edit, errors]
      description: >-
        Without a condition, a plain dashboard replaces any other. Conditions hold across queriers. Saving the same
        bytes again makes no new version.
      parameters:
        - $ref: "#/components/parameters/DocumentId"
        - name: message
          in: query
          description: A note on this version. It is cut at 300 characters.
          schema: {type: string}
        - name: If-Match
          in: header
          description: Saves only if the dashboard still has this `ETag`.
          schema: {type: string}
        - name: If-None-Match
          in: header
          description: Saves only if there is no such dashboard.
          schema: {const: "*"}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              anyOf:
                - $ref: "#/components/schemas/DashboardDocument"
                - $ref: "#/components/schemas/DashboardResource"
                - $ref: "#/components/schemas/GrafanaSave"
            example: {title: Shop, panels: []}
      responses:
        "204":
          description: The dashboard is saved.
          headers:
            ETag: {description: Identifies the stored content., schema: {type: string}}
        "412":
          description: The condition does not hold.
          content:
            text/plain: {schema: {type: string}}
    delete:
      operationId: deleteDashboard
      summary: Delete a dashboard with its versions and public links, if it exists
      tags: [Dashboards]
      x-traits: [edit, errors]
      parameters:
        - $ref: "#/components/parameters/DocumentId"
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /api/v1/ouro/dashboards/{id}/versions:
    get:
      operationId: listDashboardVersions
      summary: List the versions of a dashboard
      tags: [Dashboards]
      x-traits: [read, errors]
      description: Ouro keeps 20 versions of each dashboard, and 64 MiB of versions for each tenant.
      parameters:
        - $ref: "#/components/parameters/DocumentId"
      responses:
        "200":
          description: The versions, newest first.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/DashboardVersion"}}}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/v1/ouro/dashboards/{id}/versions/{number}:
    get:
      operationId: getDashboardVersion
      summary: Read a version of a dashboard
      tags: [Dashboards]
      x-traits: [read, errors]
      parameters:
        - $ref: "#/components/parameters/DocumentId"
        - $ref: "#/components/parameters/AsClassic"
        - {name: number, in: path, required: true, schema: {type: integer, minimum: 1}, example: 1}
      responses:
        "200": {$ref: "#/components/responses/StoredDashboard"}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/dashboards/db:
    post:
      operationId: saveGrafanaDashboard
      summary: Save a dashboard, as in Grafana's API
      tags: [Dashboards]
      x-traits: [edit, grafana, errors]
      description: A dashboard without a `uid` is identified by its title. Ouro has no folders, and ignores `folderUid`.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/GrafanaSave"}
            example: {dashboard: {uid: shop, title: Shop}, overwrite: true, message: from CI}
      responses:
        "200":
          description: The dashboard is saved.
          content:
            application/json:
              schema:
                type: object
                required: [status, id, uid, slug, url, version]
                properties:
                  status: {const: success}
                  id: {type: integer, description: Derived from `uid`. No route takes it.}
                  uid: {type: string}
                  slug: {type: string}
                  url: {type: string, description: The path of its page.}
                  version: {type: integer}
        "412": {$ref: "#/components/responses/GrafanaError"}

  /api/dashboards/uid/{uid}:
    get:
      operationId: getGrafanaDashboard
      summary: Read a dashboard, as in Grafana's API
      tags: [Dashboards]
      x-traits: [read, grafana, errors]
      parameters:
        - $ref: "#/components/parameters/DashboardUid"
      responses:
        "200":
          description: The dashboard in the classic format, with its current `id`, `uid` and `version`.
          content:
            application/json:
              schema:
                type: object
                required: [dashboard, meta]
                properties:
                  dashboard: {$ref: "#/components/schemas/DashboardDocument"}
                  meta:
                    type: object
                    required: [type, slug, url, version, folderId, folderUid]
                    properties:
                      type: {const: db}
                      slug: {type: string}
                      url: {type: string}
                      version: {type: integer}
                      folderId: {const: 0}
                      folderUid: {const: ""}
        "404": {$ref: "#/components/responses/GrafanaError"}
    delete:
      operationId: deleteGrafanaDashboard
      summary: Delete a dashboard with its versions and public links, as in Grafana's API
      tags: [Dashboards]
      x-traits: [edit, grafana, errors]
      parameters:
        - $ref: "#/components/parameters/DashboardUid"
      responses:
        "200":
          description: The dashboard is deleted.
          content:
            application/json:
              schema:
                type: object
                required: [id, title, message]
                properties:
                  id: {type: integer}
                  title: {type: string}
                  message: {type: string}
        "404": {$ref: "#/components/responses/GrafanaError"}

  /api/search:
    get:
      operationId: searchGrafanaDashboards
      summary: Find dashboards, as in Grafana's API
      tags: [Dashboards]
      x-traits: [read, grafana, errors]
      description: >-
        A search for folders, in a folder or for starred dashboards finds nothing. `dashboardIds` is rejected.
      parameters:
        - {name: query, in: query, description: "A part of the title, in any case.", schema: {type: string}}
        - name: tag
          in: query
          description: Tags that must all be present.
          schema: {type: array, items: {type: string}}
        - {name: dashboardUIDs, in: query, schema: {type: array, items: {type: string}}}
        - {name: limit, in: query, schema: {type: integer, minimum: 0, default: 1000}}
        - {name: page, in: query, schema: {type: integer, minimum: 1, default: 1}}
      responses:
        "200":
          description: The dashboards, sorted by title.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [type, id, uid, title, tags, url]
                  properties:
                    type: {const: dash-db}
                    id: {type: integer}
                    uid: {type: string}
                    title: {type: string}
                    tags: {type: array, items: {type: string}}
                    url: {type: string}

components:
  parameters:
    DocumentId:
      name: id
      in: path
      required: true
      schema: {type: string, pattern: "^[A-Za-z0-9_-]{1,64}$"}
      example: shop
    DashboardUid:
      name: uid
      in: path
      required: true
      description: The `id` of the dashboard in Ouro.
      schema: {type: string, pattern: "^[A-Za-z0-9_-]{1,64}$"}
      example: shop
    AsClassic:
      name: classic
      in: query
      description: Converts Grafana's V2 format to the classic one.
      schema: {type: boolean, default: false}

  responses:
    StoredDashboard:
      description: The dashboard as it was saved, unless it is converted.
      headers:
        ETag: {description: Identifies the stored content. Send it as `If-Match` in a save., schema: {type: string}}
      content:
        application/json: {schema: {$ref: "#/components/schemas/DashboardDocument"}}
    GrafanaError:
      description: The request failed. Errors that any route can have, such as a missing right, are plain text.
      content:
        application/json:
          schema:
            type: object
            required: [message]
            properties:
              message: {type: string}
              status: {description: Only with status 412., const: version-mismatch}
        text/plain: {schema: {type: string}}

  schemas:
    DocumentTitle: {type: string, minLength: 1, maxLength: 200}
    DashboardDocument:
      type: object
      description: Grafana's JSON, in the classic or the V2 format.
      required: [title]
      properties:
        title: {$ref: "#/components/schemas/DocumentTitle"}
      additionalProperties: true
    DashboardResource:
      type: object
      description: A dashboard as a resource of Grafana. Only `spec` is stored.
      required: [spec]
      properties:
        metadata:
          type: object
          properties:
            name: {type: string, description: The `uid`.}
        spec: {$ref: "#/components/schemas/DashboardDocument"}
    GrafanaSave:
      type: object
      required: [dashboard]
      properties:
        dashboard:
          anyOf: [{$ref: "#/components/schemas/DashboardDocument"}, {$ref: "#/components/schemas/DashboardResource"}]
        overwrite:
          type: [boolean, "null"]
          description: Unless it is true, the `version` of the dashboard must be the current one.
        message: {type: [string, "null"], description: A note on this version.}
    DashboardSummary:
      type: object
      required: [id, title, updated]
      properties:
        id: {type: string}
        title: {type: string}
        updated: {type: integer, description: Unix seconds.}
    DashboardVersion:
      type: object
      required: [version, saved, author, message]
      properties:
        version: {type: integer}
        saved: {type: integer, description: Unix seconds.}
        author: {type: string, description: Empty if it is unknown.}
        message: {type: string}
