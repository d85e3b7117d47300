tags:
  - name: Status pages
    description: >-
      A status page shows chosen services of several tenants to anyone. Reading its definition, changing it and
      deleting it need `read` and `manage` for each of its tenants. With `web.public_links` off, no page is shown or saved.

x-traits:
  status-page:
    parameters:
      - name: id
        in: path
        required: true
        description: The address of the page.
        schema: {type: string, pattern: "^[a-z0-9-]{1,64}$"}
        example: shop
    responses:
      "404":
        description: There is no such page.
        content:
          text/plain: {schema: {type: string}}
          text/html: {schema: {type: string}}
  status-mail-link:
    parameters:
      - name: key
        in: query
        description: The secret of the link in a mail.
        schema: {type: string}
  status-form:
    responses:
      "200":
        description: A page that says what has happened, or has the button that does it.
        content:
          text/html: {schema: {type: string}}
      "400":
        description: The request is invalid.
        content:
          text/html: {schema: {type: string}}
          text/plain: {schema: {type: string}}
      "429":
        description: There are too many requests, sign-ups or subscribers.
        content:
          text/html: {schema: {type: string}}
          text/plain: {schema: {type: string}}
      "503":
        description: The store is not available.
        content:
          text/html: {schema: {type: string}}
          text/plain: {schema: {type: string}}
  status-visit:
    responses:
      "304": {description: "`If-None-Match` has the current `ETag`."}
      "503":
        description: The querier could not load its pages yet.
        content:
          text/html: {schema: {type: string}}

paths:
  /api/v1/ouro/status-pages:
    get:
      operationId: listStatusPages
      summary: List the status pages that show a tenant which the caller manages
      tags: [Status pages]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: The pages, in the order of their addresses.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/StatusPageSummary"}}}

  /api/v1/ouro/status-pages/{id}:
    put:
      operationId: saveStatusPage
      summary: Publish or replace a status page
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      description: >-
        It needs the rights for the old and the new tenants. Its notices stay. There can be 2,000 pages. Only the
        administrator can put a tenant on more than 3. An expiring token cannot publish further data on a page that
        outlasts it.
      parameters:
        - {name: If-Match, in: header, description: The `version` that is replaced., schema: {type: string}}
        - {name: If-None-Match, in: header, description: "`*` refuses to replace a page.", schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StatusPageDefinition"}
            example:
              title: Shop
              applications: [{tenant: shop, application: web, name: Website}]
              panels:
                - {tenant: shop, title: Orders, metric: orders}
                - {tenant: shop, title: Best sellers, metric: orders, top: {label: product, days: 7, limit: 10}}
              lookup: {tenant: shop, title: Orders, metric: orders, label: product, breakdowns: [{label: country}]}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "412":
          description: The address is taken, or the page has changed.
          content:
            text/plain: {schema: {type: string}}
    get:
      operationId: getStatusPage
      summary: Read the definition of a status page
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      responses:
        "200":
          description: The page, without deleted tenants.
          content:
            application/json: {schema: {$ref: "#/components/schemas/SavedStatusPage"}}
    delete:
      operationId: deleteStatusPage
      summary: Delete a status page, if it exists
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      parameters:
        - name: only_own_tenants
          in: query
          description: Keeps the page, and takes off the tenants that the caller manages. It needs no rights for the others.
          schema: {type: boolean}
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /api/v1/ouro/status-pages/{id}/notice:
    put:
      operationId: saveStatusNotice
      summary: Write or end the notice of a status page
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      description: >-
        The former notice goes to the public history, unless it has the same text and kind. An incident counts as
        resolved if an empty text ends it, but not if another notice replaces it.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StatusNotice"}
            example: {text: Payments are delayed., kind: incident}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "202": {description: "The notice is shown, and will be stored once the outage has ended."}
    post:
      operationId: saveStatusMaintenance
      summary: Plan, change or cancel a maintenance
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      description: A page can have 10 maintenances that have not ended.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StatusMaintenance"}
            example: {text: We upgrade the database., start: 1893492000, end: 1893495600, applications: [website]}
      responses:
        "200":
          description: The maintenance is shown and stored.
          content:
            application/json: {schema: {$ref: "#/components/schemas/SavedStatusMaintenance"}}
        "202":
          description: The maintenance is shown, and will be stored once the outage has ended.
          content:
            application/json: {schema: {$ref: "#/components/schemas/SavedStatusMaintenance"}}
    delete:
      operationId: removeStatusEvent
      summary: Erase a notice or a maintenance from the page, its history and its feed
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      parameters:
        - name: event
          in: query
          required: true
          description: Its `id` among the `events` of the page.
          schema: {type: string}
          example: "1798867935233"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "202": {description: "It is no longer shown, and will leave the store once the outage has ended."}

  /api/v1/ouro/status-pages/{id}/updates:
    post:
      operationId: saveStatusUpdate
      summary: Add an update to a notice, end it, or correct one of its texts
      tags: [Status pages]
      x-traits: [authenticated, status-page, errors]
      description: Subscribers get a mail, except for a correction. The updates of a notice can have 32 KiB.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StatusUpdateRequest"}
            example: {text: We have found the cause.}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "202": {description: "It is shown, and will be stored once the outage has ended."}

  /api/v1/ouro/status-page/preview:
    post:
      operationId: previewStatusPage
      summary: Render a status page without publishing it
      tags: [Status pages]
      x-traits: [authenticated, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StatusPageDefinition"}
            example: {title: Shop, applications: [{tenant: shop, application: web, name: Website}]}
      responses:
        "200":
          description: The page with current data.
          content:
            application/json: {schema: {$ref: "#/components/schemas/StatusPagePreview"}}

  /api/v1/ouro/status-page/choices:
    get:
      operationId: listStatusPageChoices
      summary: List what a status page can show of a tenant
      tags: [Status pages]
      x-traits: [read, errors]
      responses:
        "200":
          description: Its services of the last 90 days, and the metrics of its exact rules.
          content:
            application/json: {schema: {$ref: "#/components/schemas/StatusPageChoices"}}

  /status/{id}:
    get:
      operationId: visitStatusPage
      summary: Show a status page
      tags: [Status pages]
      x-traits: [public, status-page, status-visit, errors]
      responses:
        "200":
          description: The page.
          content:
            text/html: {schema: {type: string}}

  /status/{id}/:
    get:
      operationId: redirectToStatusPage
      summary: Redirect to a status page
      tags: [Status pages]
      x-traits: [public, status-page, status-visit, errors]
      responses:
        "307": {description: To the address without the last slash.}

  /status/{id}/subscribe:
    post:
      operationId: subscribeToStatusPage
      summary: Have a link mailed that confirms a subscription
      tags: [Status pages]
      x-traits: [public, status-page, status-form, errors]
      description: >-
        The answer is the same whether or not the address has subscribed, or has had its three mails of the day. A page
        that sends no mail answers 404.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [address]
              properties:
                address: {type: string, maxLength: 254}
            example: {address: name@example.org}

  /status/{id}/confirm:
    get:
      operationId: offerStatusConfirmation
      summary: Show the button that confirms a subscription
      tags: [Status pages]
      x-traits: [public, status-page, status-mail-link, status-form, errors]
    post:
      operationId: confirmStatusSubscription
      summary: Confirm a subscription
      tags: [Status pages]
      x-traits: [public, status-page, status-mail-link, status-form, errors]
      description: A link that is no longer valid gets 404.

  /status/{id}/unsubscribe:
    get:
      operationId: offerStatusUnsubscription
      summary: Show the button that ends a subscription
      tags: [Status pages]
      x-traits: [public, status-page, status-mail-link, status-form, errors]
    post:
      operationId: unsubscribeFromStatusPage
      summary: End a subscription, if it exists (RFC 8058)
      tags: [Status pages]
      x-traits: [public, status-page, status-mail-link, status-form, errors]

  /status/{id}/lookup:
    get:
      operationId: lookUpOnStatusPage
      summary: Show the totals of one name, such as the downloads of a package
      tags: [Status pages]
      x-traits: [public, status-page, status-visit, errors]
      description: A querier caches a result for up to a minute, and for up to ten minutes if the tenant is busy.
      parameters:
        - name: name
          in: query
          required: true
          description: >-
            A value of the look-up's label, of up to 256 bytes. If it has no samples, it is tried as the normalized name
            of a Python package.
          schema: {type: string, minLength: 1}
          example: teapot
        - name: format
          in: query
          description: "`svg` is a badge with the total of the last 30 days."
          schema: {type: string, enum: [html, json, csv, svg], default: html}
          example: svg
      responses:
        "200":
          description: The totals. Pages of any origin may read them. A badge has this status for an unknown name too.
          content:
            text/html: {schema: {type: string}}
            application/json: {schema: {$ref: "#/components/schemas/LookupTotals"}}
            text/csv: {schema: {type: string, description: "It has the columns `by`, `key` and `total`."}}
            image/svg+xml: {schema: {type: string}}
        "400":
          description: The name or the format is invalid.
          content:
            text/html: {schema: {type: string}}
            text/plain: {schema: {type: string}}
        "404":
          description: Nothing was counted for the name, there is no such page, or it has no look-up.
          content:
            text/html: {schema: {type: string}}
            application/json: {schema: {$ref: "#/components/schemas/LookupTotals"}}
            text/csv: {schema: {type: string}}
        "429":
          description: The name is not cached, and this client or all visitors ask too much. Retry after `Retry-After`.
          content:
            text/html: {schema: {type: string}}
        "503":
          description: The totals cannot be read now.
          content:
            text/html: {schema: {type: string}}

  /status/{id}/{file}:
    get:
      operationId: getStatusPageFile
      summary: Read the JSON, a badge or the embedded form of a status page
      tags: [Status pages]
      x-traits: [public, status-page, status-visit, errors]
      parameters:
        - name: file
          in: path
          required: true
          description: >-
            `status.json`, `feed.atom`, `embed.html`, `badge.svg`, or with the `id` of a service `badge-ID.svg` or
            `availability-ID.svg`.
          schema: {type: string}
          example: status.json
      responses:
        "200":
          description: The file. Pages of any origin may read it.
          content:
            application/json: {schema: {$ref: "#/components/schemas/PublicStatus"}}
            text/html: {schema: {type: string}}
            application/atom+xml: {schema: {type: string}}
            image/svg+xml: {schema: {type: string}}

components:
  schemas:
    StatusPageDefinition:
      type: object
      description: It needs a service, a panel, a capacity, a look-up or an included page.
      required: [title]
      properties:
        title: {type: string, minLength: 1, maxLength: 100}
        description: {type: string, maxLength: 2000}
        hides_traffic: {type: boolean, description: Leaves out requests and bytes.}
        offers_mail: {type: boolean, description: "Visitors can subscribe. Without it, subscribers stay and get no mail."}
        applications: {type: array, items: {$ref: "#/components/schemas/StatusPageApplication"}, maxItems: 100}
        panels: {type: array, items: {$ref: "#/components/schemas/StatusPagePanel"}, description: At most 12.}
        capacity_tenants:
          type: array
          description: The page shows the used and the available capacity of all their hosts together, without names.
          items: {type: string}
          maxItems: 10
        included_pages: {type: array, items: {$ref: "#/components/schemas/IncludedStatusPage"}, maxItems: 5}
        lookup: {anyOf: [{$ref: "#/components/schemas/StatusPageLookup"}, {type: "null"}]}
      additionalProperties: false
    IncludedStatusPage:
      type: object
      description: A page that another installation has published. Only `name` is public.
      required: [tenant, installation, page, name]
      properties:
        tenant: {type: string, description: "Its managers can change the entry, which ends with it."}
        installation: {type: string, description: A name in `web.installations`., minLength: 1, maxLength: 100}
        page: {type: string, description: The address of the page there., pattern: "^[a-z0-9-]{1,64}$"}
        name: {type: string, description: The heading of its services., minLength: 1, maxLength: 100}
      additionalProperties: false
    StatusPageLookup:
      type: object
      description: Lets visitors see the totals of an exact rule for any value of one label.
      required: [tenant, title, metric, label]
      properties:
        tenant: {type: string}
        title: {type: string, minLength: 1, maxLength: 100}
        metric: {type: string, description: What an exact rule records., minLength: 1, maxLength: 256}
        label: {type: string, minLength: 1, maxLength: 256}
        breakdowns:
          type: array
          description: The further labels whose values become public.
          maxItems: 10
          items:
            type: object
            required: [label]
            properties:
              label: {type: string, minLength: 1, maxLength: 256}
              metric: {type: [string, "null"], description: Another exact rule that counts the same lines.}
            additionalProperties: false
      additionalProperties: false
    StatusPageApplication:
      type: object
      description: Only `name` and `group` are public.
      required: [tenant, application, name]
      properties:
        tenant: {type: string}
        application: {type: string, description: "The name of a service.", minLength: 1, maxLength: 256}
        name: {type: string, minLength: 1, maxLength: 100}
        group: {type: string, maxLength: 100}
      additionalProperties: false
    StatusPagePanel:
      type: object
      required: [tenant, title, metric]
      properties:
        tenant: {type: string}
        title: {type: string, minLength: 1, maxLength: 100}
        metric: {type: string, description: What an exact rule records., minLength: 1, maxLength: 256}
        unit: {$ref: "#/components/schemas/StatusPanelUnit"}
        top:
          type: [object, "null"]
          description: Ranks the values of a label, which become public. Without it, the panel shows daily totals.
          required: [label, days, limit]
          properties:
            label: {type: string, minLength: 1, maxLength: 256}
            days: {type: integer, minimum: 1, maximum: 31}
            limit: {type: integer, minimum: 1, maximum: 100}
          additionalProperties: false
      additionalProperties: false
    StatusPanelUnit: {type: string, enum: [count, bytes]}
    StatusNotice:
      type: object
      required: [text]
      properties:
        text:
          type: string
          description: Empty for no notice. HTTPS addresses become links. In a response, it is that of the latest update.
          maxLength: 2000
        kind:
          type: string
          description: With an incident, the state of the page is at best `degraded`.
          enum: [information, maintenance, incident]
        written_ms: {type: integer, description: Unix milliseconds. The server sets it.}
      additionalProperties: false
    StatusUpdateRequest:
      type: object
      properties:
        event: {type: string, description: The `id` of the notice. The default is the current one.}
        corrects:
          type: string
          description: The `id` of the update whose text it replaces, or that of the notice for its first text.
        text: {type: string, description: Only that of an end can be empty., maxLength: 2000}
        is_end: {type: boolean, description: Ends the notice. An incident is then resolved.}
      additionalProperties: false
    StatusUpdate:
      type: object
      required: [id, time, text, is_end]
      properties:
        id: {type: string}
        time: {type: integer, description: Unix seconds.}
        text: {type: string}
        is_end: {type: boolean}
    StatusMaintenance:
      type: object
      description: Times are Unix seconds. It lasts at most 31 days. A new end is at most 7 days ago.
      required: [text, start, end]
      properties:
        id: {type: string, description: That of the maintenance which it replaces.}
        text: {type: string, description: HTTPS addresses become links., minLength: 1, maxLength: 2000}
        start: {type: integer, minimum: 0, maximum: 4102444800}
        end: {type: integer, minimum: 0, maximum: 4102444800}
        applications:
          type: [array, "null"]
          description: The public ids of the affected services. Without any, the whole page is affected.
          items: {type: string}
        is_cancelled: {type: boolean, description: A maintenance that has begun ends now instead.}
      additionalProperties: false
    SavedStatusMaintenance:
      type: object
      required: [id]
      properties:
        id: {type: string}
    StatusEvent:
      type: object
      description: A notice or a planned maintenance. Times are Unix seconds.
      required: [id, kind, is_planned, phase, text, start, end, updated, applications]
      properties:
        id: {type: string, description: It never changes.}
        kind: {type: string, enum: [information, maintenance, incident]}
        is_planned: {type: boolean, description: "Whether it is a planned maintenance, and not a notice."}
        phase: {type: string, enum: [upcoming, active, ended, cancelled]}
        is_resolved: {type: boolean, description: Present for an incident that a manager has ended.}
        text: {type: string, description: The first text.}
        updates: {type: array, description: The latest comes first., items: {$ref: "#/components/schemas/StatusUpdate"}}
        start: {type: integer}
        end: {type: [integer, "null"], description: Null for the current notice.}
        updated: {type: integer, description: "When it was last changed, began or ended."}
        applications:
          type: [array, "null"]
          description: The ids of the affected services. Null for the whole page.
          items: {type: string}
    StatusEvents:
      type: array
      description: The current notice, planned maintenances and the history. The latest comes first.
      items: {$ref: "#/components/schemas/StatusEvent"}
    StatusPageSummary:
      type: object
      required: [id, title, version, is_public, published_by, expires, notice, problems]
      properties:
        id: {type: string}
        title: {type: string}
        version: {type: string}
        expires: {type: [integer, "null"], description: "When the token that published it expires, in Unix seconds."}
        is_public: {type: boolean}
        is_foreign: {type: boolean, description: "The caller manages only some of its tenants, and gets only what is public."}
        published_by: {type: [string, "null"], description: Null if `access.mode` was `open`.}
        notice: {$ref: "#/components/schemas/StatusNotice"}
        events: {$ref: "#/components/schemas/StatusEvents"}
        applications:
          type: array
          description: The public ids and names of its services.
          items:
            type: object
            required: [id, name, group]
            properties:
              id: {type: string}
              name: {type: string}
              group: {type: string}
        sends_mail: {type: boolean, description: Whether subscribers get mails now.}
        subscribers: {type: [integer, "null"], description: The confirmed addresses. Null if that is not known.}
        problems: {type: array, description: "Why parts cannot be read, or no mail is sent.", items: {type: string}}
    SavedStatusPage:
      allOf:
        - $ref: "#/components/schemas/StatusPageSummary"
        - type: object
          required: [definition]
          properties:
            definition: {$ref: "#/components/schemas/StatusPageDefinition"}
    StatusPagePreview:
      type: object
      required: [html, problems]
      properties:
        html: {type: string}
        problems: {type: array, items: {type: string}}
    StatusPageChoices:
      type: object
      required: [applications, renamed, counts, has_hosts]
      properties:
        has_hosts: {type: boolean, description: Whether a page could show its capacity.}
        applications: {type: array, items: {type: string}}
        renamed:
          type: object
          description: The present name of a service, by each of its former names.
          additionalProperties: {type: string}
        counts:
          type: object
          additionalProperties:
            type: object
            required: [labels, unit]
            properties:
              labels: {type: array, items: {type: string}}
              unit: {$ref: "#/components/schemas/StatusPanelUnit"}
    PublicState: {type: string, enum: [outage, degraded, unknown, idle, operational]}
    ShownState:
      type: string
      description: What the page says. It differs from the measured `state` only during a planned maintenance.
      enum: [outage, degraded, unknown, idle, operational, maintenance]
    PublicDays: {type: array, description: Null for a day without data., items: {type: [number, "null"]}}
    PublicCapacity:
      type: object
      description: The averages of the measured time of each day.
      required: [used, available]
      properties:
        used: {$ref: "#/components/schemas/PublicDays"}
        available: {$ref: "#/components/schemas/PublicDays"}
    PublicPeriod:
      type: object
      required: [availability, coverage, requests]
      properties:
        availability: {type: [number, "null"], description: From 0 to 1. Null is unknown.}
        availability_without_maintenance:
          type: [number, "null"]
          description: Without the minutes that were announced as maintenance beforehand. Null if no others are known.
        coverage: {type: number, description: The share of the time whose availability is known.}
        requests: {type: [integer, "null"]}
    PublicTraffic:
      type: [object, "null"]
      description: The sums of an installation's own services. Where one has all requests of another, these count once.
      required: [requests, delivered_bytes]
      properties:
        requests: {$ref: "#/components/schemas/PublicDays"}
        delivered_bytes: {$ref: "#/components/schemas/PublicDays"}
    PublicRanking:
      type: array
      items:
        type: object
        required: [name, value]
        properties:
          name: {type: string}
          value: {type: number}
    LookupTotals:
      type: object
      description: Days and months are in UTC. Those without a sample are left out.
      required: [title, label, name, is_found, generated, is_incomplete, days, months, recent_since, recent_total, breakdowns]
      properties:
        title: {type: string}
        label: {type: string}
        name: {type: string}
        is_found: {type: boolean}
        generated: {type: integer, description: Unix seconds.}
        is_incomplete: {type: boolean, description: Whether a part could not be counted whole.}
        days:
          type: object
          description: By `2026-03-01`, since the start of this month a year ago.
          additionalProperties: {type: number}
        months: {type: object, description: By `2026-03`., additionalProperties: {type: number}}
        recent_since: {type: string, format: date, description: The first of the 30 days that end with today.}
        recent_total: {type: number, description: The total of these days.}
        breakdowns:
          type: array
          description: Of the same days. Each has up to 50 rows, the greatest first.
          items:
            type: object
            required: [label, rows, other]
            properties:
              label: {type: string}
              rows: {$ref: "#/components/schemas/PublicRanking"}
              other: {type: number, description: What `recent_total` has beyond the rows.}
    PublicStatus:
      type: object
      description: Times are Unix seconds. Each list of days has 90 items, from `first_day` to today in UTC.
      required: [title, state, notice, generated, is_stale, stale_since, first_day, applications, traffic, panels]
      properties:
        title: {type: string}
        description: {type: string}
        state: {$ref: "#/components/schemas/PublicState"}
        shown_state: {$ref: "#/components/schemas/ShownState"}
        events: {$ref: "#/components/schemas/StatusEvents"}
        notice: {anyOf: [{$ref: "#/components/schemas/StatusNotice"}, {type: "null"}]}
        generated: {type: integer}
        is_stale: {type: boolean, description: Whether a part cannot be read.}
        stale_since: {type: [integer, "null"], description: When the oldest such part was last read.}
        counted_until: {type: [integer, "null"]}
        is_incomplete: {type: boolean, description: Whether some hours could not be counted whole.}
        last_former_day: {type: [string, "null"], format: date, description: The last day that an earlier method counted.}
        first_day: {type: string, format: date}
        availability_method: {type: string}
        applications:
          type: array
          items:
            allOf:
              - $ref: "#/components/schemas/PublicPeriod"
              - type: object
                required: [id, name, group, state, days]
                properties:
                  id: {type: string, description: Made of the group and the name.}
                  name: {type: string}
                  group: {type: string}
                  state: {$ref: "#/components/schemas/PublicState"}
                  shown_state: {$ref: "#/components/schemas/ShownState"}
                  days: {type: array, items: {$ref: "#/components/schemas/PublicPeriod"}}
                  is_included: {type: boolean, description: Present for a service of another installation.}
        traffic: {$ref: "#/components/schemas/PublicTraffic"}
        included_pages:
          type: array
          description: Present if the page includes others. Their services are among `applications`.
          items:
            type: object
            required: [name, is_unknown, unknown_since, incident, traffic]
            properties:
              name: {type: string}
              is_unknown: {type: boolean}
              unknown_since: {type: [integer, "null"], description: "Null also if it was never read, or is withdrawn."}
              incident: {type: [string, "null"], description: The text of its current incident.}
              traffic: {$ref: "#/components/schemas/PublicTraffic"}
        lookup:
          type: object
          description: Present if the page has a look-up.
          required: [title, label]
          properties:
            title: {type: string}
            label: {type: string}
        capacity:
          type: [object, "null"]
          required: [cores, memory_bytes]
          properties:
            cores: {$ref: "#/components/schemas/PublicCapacity"}
            memory_bytes: {$ref: "#/components/schemas/PublicCapacity"}
        panels:
          type: array
          items:
            type: object
            required: [title, kind, unit, updated, is_incomplete]
            properties:
              title: {type: string}
              kind: {type: string, enum: [top, daily]}
              unit: {$ref: "#/components/schemas/StatusPanelUnit"}
              updated: {type: [integer, "null"]}
              is_incomplete: {type: boolean}
              days: {$ref: "#/components/schemas/PublicDays"}
              period_days: {type: integer}
              period_end: {type: integer}
              rows: {$ref: "#/components/schemas/PublicRanking"}
