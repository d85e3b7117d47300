tags:
  - name: Subscriptions
    description: Who is told when a service breaks. On an open server, all callers count as one person.

paths:
  /api/v1/alerts/subscriptions:
    get:
      operationId: listSubscriptions
      summary: List your subscriptions, and with the right manage those of others
      tags: [Subscriptions]
      x-traits: [read, subscriptions, errors]
      responses:
        "200":
          description: The subscriptions, and what a new one can use.
          content:
            application/json: {schema: {$ref: "#/components/schemas/SubscriptionList"}}
    post:
      operationId: createSubscription
      summary: Subscribe to the tenant or to one service
      tags: [Subscriptions]
      x-traits: [edit, subscriptions, errors]
      description: >-
        It also needs the right `read`. A mail address gets a code, and a URL a greeting; if that fails, nothing is
        stored. With a destination that you have already, it changes that subscription.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [destination]
              properties:
                destination:
                  type: object
                  required: [kind, target]
                  properties:
                    kind: {$ref: "#/components/schemas/SubscriptionKind"}
                    target: {type: string, description: "A mail address, a URL, or the name of a receiver."}
                  additionalProperties: false
                name: {type: string, maxLength: 60, description: "Tells it from your other destinations, such as `#ops`."}
                application: {type: string, description: "The name of a service. Without it, all."}
                base_url:
                  type: string
                  description: Where you reach Ouro, for links if the settings do not say. By default, this request's host.
              additionalProperties: false
            example: {destination: {kind: receiver, target: team}}
      responses:
        "200":
          description: The subscription.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Subscription"}}
  /api/v1/alerts/subscriptions/changes:
    post:
      operationId: changeDeclaredSubscriptions
      summary: Save or delete the subscriptions of a project file, all or none
      tags: [Subscriptions]
      x-traits: [authenticated, subscriptions, errors]
      description: >-
        It needs the rights `read` and `manage` for the tenant. A new or changed subscription belongs to the caller. No
        code and no greeting is sent. Only the administrator can add a mail address.
      parameters:
        - {name: tenant, in: query, required: true, schema: {type: string}, example: shop}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [subscriptions, is_dry_run]
              properties:
                subscriptions:
                  type: object
                  description: By name, which has up to 60 characters. Null deletes a subscription.
                  additionalProperties:
                    type: [object, "null"]
                    required: [kind, services]
                    properties:
                      kind: {$ref: "#/components/schemas/SubscriptionKind"}
                      target: {type: [string, "null"], description: Null keeps the saved one.}
                      services: {type: array, description: Empty for the whole tenant., items: {type: string}}
                    additionalProperties: false
                is_dry_run: {type: boolean, description: "Makes all checks, and saves nothing."}
              additionalProperties: false
            example:
              subscriptions: {ops: {kind: webhook, target: "https://hooks.example.org/ops", services: []}}
              is_dry_run: true
      responses:
        "200":
          description: All subscriptions that were saved by this route, before and after the changes.
          content:
            application/json:
              schema:
                type: object
                required: [before, after]
                properties:
                  before: {$ref: "#/components/schemas/DeclaredSubscriptions"}
                  after: {$ref: "#/components/schemas/DeclaredSubscriptions"}
  /api/v1/alerts/subscriptions/{id}:
    delete:
      operationId: deleteSubscription
      summary: Remove a subscription
      tags: [Subscriptions]
      x-traits: [edit, subscription-change, subscriptions, errors]
      description: With the right `manage`, it can be another person's, and the id `all` removes all of the tenant.
  /api/v1/alerts/subscriptions/{id}/switch:
    post:
      operationId: switchSubscription
      summary: Turn the switch of the tenant or of one service
      tags: [Subscriptions]
      x-traits: [edit, subscription-change, subscriptions, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [is_on]
              properties:
                application: {type: string}
                is_on: {type: boolean}
              additionalProperties: false
            example: {application: shop, is_on: true}
  /api/v1/alerts/subscriptions/{id}/confirm:
    post:
      operationId: confirmSubscription
      summary: Enter the code that was mailed
      tags: [Subscriptions]
      x-traits: [edit, subscription-change, subscriptions, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [code]
              properties:
                code: {type: string}
              additionalProperties: false
            example: {code: 3F9C-0A1B-2D4E}
  /api/v1/alerts/unsubscribe:
    get:
      operationId: showUnsubscribePage
      summary: Show the button that stops the mails to an address
      tags: [Subscriptions]
      x-traits: [public, stop-link, errors]
      description: It changes nothing, and is the same for every link.
    post:
      operationId: unsubscribe
      summary: Remove the tenant's subscriptions of the address that got this link
      tags: [Subscriptions]
      x-traits: [public, stop-link, errors]
      description: The link is in the header `List-Unsubscribe` of a mail (RFC 8058). The body is ignored.
      responses:
        "404":
          description: The link belongs to no subscription.
          content:
            text/html: {schema: {type: string}}
        "503":
          description: The subscriptions cannot be changed now.
          content:
            text/html: {schema: {type: string}}
            text/plain: {schema: {type: string}}

x-traits:
  stop-link:
    parameters:
      - {name: tenant, in: query, schema: {type: string}, example: team-a}
      - {name: key, in: query, schema: {type: string}, example: 5f0c9a1e7b3d24685f0c9a1e7b3d2468}
    responses:
      "200":
        description: A page that names neither the tenant nor the address.
        content:
          text/html: {schema: {type: string}}
  subscriptions:
    responses:
      "422":
        description: The request names several tenants, or the subscriptions cannot be decrypted.
        content:
          text/plain: {schema: {type: string}}
  subscription-change:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string}, example: 3f9c0a1b2d4e5f60}
    responses:
      "204": {description: The change is stored.}
      "404":
        description: You have no such subscription.
        content:
          text/plain: {schema: {type: string}}

components:
  schemas:
    SubscriptionKind:
      type: string
      enum: [mail, slack, discord, mattermost, teams, webhook, receiver]
    Subscription:
      type: object
      required: [id, owner, is_own, name, kind, target, is_for_tenant, applications, is_confirmed, expires, last_error]
      properties:
        id: {type: string}
        owner: {type: string, description: Empty on an open server.}
        is_own: {type: boolean}
        name: {type: string, description: Empty unless its owner gave one.}
        kind: {$ref: "#/components/schemas/SubscriptionKind"}
        target: {type: [string, "null"], description: A URL is never shown.}
        is_for_tenant: {type: boolean}
        applications: {type: array, items: {type: string}}
        is_confirmed: {type: boolean}
        expires: {type: [integer, "null"], description: "When the owner's access ends, in Unix seconds."}
        last_error: {type: [string, "null"]}
    DeclaredSubscriptions:
      type: object
      description: By name. Those whose owner has lost access are left out.
      additionalProperties:
        type: object
        required: [kind, target, services, is_for_tenant]
        properties:
          kind: {$ref: "#/components/schemas/SubscriptionKind"}
          target: {type: string, description: "For a URL, the word `secret` and the start of its hash."}
          services: {type: array, items: {type: string}}
          is_for_tenant: {type: boolean}
    SubscriptionList:
      type: object
      required: [subscriptions, receivers, has_mail, is_judging]
      properties:
        subscriptions: {type: array, items: {$ref: "#/components/schemas/Subscription"}}
        receivers: {type: array, items: {type: string}}
        has_mail: {type: boolean, description: Whether `ruler.notifications.mail` is set.}
        is_judging: {type: boolean, description: The setting `ruler.health.enabled`.}
