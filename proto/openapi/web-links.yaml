tags:
  - name: Public links
    description: >-
      A link shows a copy of a dashboard, or use and cost, to anyone who has its secret. A tenant can have 200, with 2
      MiB for one and 32 MiB together. With `web.public_links` off, creating or opening one fails with 403.

x-traits:
  link:
    parameters:
      - name: X-Ouro-Link
        in: header
        required: true
        description: The `secret` of the link.
        schema: {type: string}
        example: shop.0123456789abcdef0123456789abcdef
    responses:
      "404":
        description: The link has expired, was revoked, or does not show this.
        content:
          text/plain: {schema: {type: string}}

paths:
  /api/v1/ouro/links:
    get:
      operationId: listLinks
      summary: List the public links of a tenant
      tags: [Public links]
      x-traits: [manage, errors]
      responses:
        "200":
          description: The valid links, oldest first.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/PublicLink"}}}
    post:
      operationId: createLink
      summary: Publish a dashboard
      tags: [Public links]
      x-traits: [manage, errors]
      description: >-
        It also needs the right `read`. Visitors can read the text of the queries and their whole results, and can run
        nothing else.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              allOf:
                - $ref: "#/components/schemas/PublicDashboard"
                - type: object
                  properties:
                    dashboard_id: {type: string, description: A saved dashboard whose deletion revokes the link.}
            example:
              title: Shop
              dashboard: {panels: []}
              queries: [{language: promql, query: sum(http_requests_total), step: 60}]
              range_seconds: 3600
              expires: 1800000000
      responses:
        "200":
          description: The new link.
          content:
            application/json: {schema: {$ref: "#/components/schemas/IssuedLink"}}

  /api/v1/ouro/links/{id}:
    delete:
      operationId: revokeLink
      summary: Revoke a public link, if it exists
      tags: [Public links]
      x-traits: [manage, errors]
      description: The link stops working within two seconds.
      parameters:
        - $ref: "#/components/parameters/DocumentId"
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /api/v1/ouro/usage/links:
    post:
      operationId: createUsageLink
      summary: Publish the use and cost of tenants
      tags: [Public links]
      x-traits: [manage, errors]
      description: >-
        It needs `read` and `manage` for each tenant shown. The tenant of the request keeps the link. Only the tenant
        `ouro` can keep a link that shows others.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/UsageLinkRequest"}
            example: {title: Use, tenants: [shop], days: 31, expires: 1800000000}
      responses:
        "200":
          description: The new link.
          content:
            application/json: {schema: {$ref: "#/components/schemas/IssuedLink"}}

  /api/v1/ouro/public/dashboard:
    get:
      operationId: getPublicDashboard
      summary: Read what a link shows
      tags: [Public links]
      x-traits: [public, link, errors]
      responses:
        "200":
          description: The published copy.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/PublicDashboard"
                  - type: object
                    required: [shows_usage]
                    properties:
                      shows_usage: {type: boolean, description: "If true, read `/api/v1/ouro/public/usage` instead."}

  /api/v1/ouro/public/query:
    get:
      operationId: runPublicQuery
      summary: Run a query of a link
      tags: [Public links]
      x-traits: [public, link, errors]
      description: Visitors share each result for 15 seconds. A result can have 8 MiB.
      parameters:
        - name: index
          in: query
          required: true
          description: The position in `queries`.
          schema: {type: integer, minimum: 0}
          example: 0
      responses:
        "200":
          description: The result over the last `range_seconds`.
          content:
            application/json:
              schema:
                anyOf: [{$ref: "#/components/schemas/PrometheusResponse"}, {$ref: "#/components/schemas/LokiResponse"}]
        "422":
          description: The query failed. The reason is withheld, because it can quote data.
          content:
            text/plain: {schema: {type: string}}

  /api/v1/ouro/public/usage:
    get:
      operationId: getPublicUsage
      summary: Read the use and cost that a link shows
      tags: [Public links]
      x-traits: [public, link, errors]
      responses:
        "200":
          description: The report. It can be a minute old.
          content:
            application/json: {schema: {$ref: "#/components/schemas/PublicUsageReport"}}

components:
  schemas:
    LinkExpiry:
      type: integer
      description: >-
        Unix seconds, within the next 366 days. A link expires at the latest with the token that created it, unless
        that is an administrator's `ouro_…` token.
    PublicDashboard:
      type: object
      description: The page of the link draws `dashboard`. The server does not interpret it.
      required: [title, dashboard, queries, range_seconds, expires]
      properties:
        title: {$ref: "#/components/schemas/DocumentTitle"}
        dashboard: {}
        queries: {type: array, items: {$ref: "#/components/schemas/PublicQuery"}, maxItems: 500}
        range_seconds: {type: integer, minimum: 1, maximum: 31622400}
        expires: {$ref: "#/components/schemas/LinkExpiry"}
    PublicQuery:
      type: object
      required: [language, query, step]
      properties:
        language: {type: string, enum: [promql, logql]}
        query: {type: string, description: Without variables.}
        step: {type: [number, "null"], description: Seconds. Null for an instant query.}
        aligned: {type: boolean, description: Whether points lie at multiples of the step instead of ending now.}
    PublicLink:
      type: object
      required: [id, title, expires, created_by, usage_of]
      properties:
        id: {type: string}
        title: {type: string}
        expires: {$ref: "#/components/schemas/LinkExpiry"}
        created_by: {type: string}
        usage_of:
          type: [array, "null"]
          description: The tenants whose use and cost it shows. Null for a dashboard.
          items: {type: string}
    IssuedLink:
      allOf:
        - $ref: "#/components/schemas/PublicLink"
        - type: object
          required: [secret]
          properties:
            secret: {type: string, description: It is returned only once. The page of the link is `/ui/public#SECRET`.}
    UsageLinkRequest:
      type: object
      required: [title, tenants, days, expires]
      properties:
        title: {$ref: "#/components/schemas/DocumentTitle"}
        tenants:
          type: array
          description: Their number times `days` can be up to 20,000.
          items: {type: string}
          minItems: 1
        days: {type: integer, description: The last of them is today., minimum: 31, maximum: 366}
        expires: {$ref: "#/components/schemas/LinkExpiry"}
      additionalProperties: false
    PublicUsageReport:
      type: object
      required: [from, to, prices, rows]
      properties:
        from: {type: string, format: date}
        to: {type: string, format: date}
        prices: {$ref: "#/components/schemas/UsagePrices"}
        rows: {type: array, items: {$ref: "#/components/schemas/DailyUsage"}}
