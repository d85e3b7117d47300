tags:
  - name: Subscriptions
    description: Who is told when an application breaks. On an open server, all callers count as one person.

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
      summary: Subscribe to the tenant or to one application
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
                application: {type: string, description: "Without it, all applications."}
                base_url: {type: string, description: "Where you reach Ouro, for links if the settings do not say."}
              additionalProperties: false
            example: {destination: {kind: receiver, target: team}}
      responses:
        "200":
          description: The subscription.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Subscription"}}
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
      summary: Turn the switch of the tenant or of one application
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

x-traits:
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
      required: [id, owner, is_own, kind, target, is_for_tenant, applications, is_confirmed, expires, last_error]
      properties:
        id: {type: string}
        owner: {type: string, description: Empty on an open server.}
        is_own: {type: boolean}
        kind: {$ref: "#/components/schemas/SubscriptionKind"}
        target: {type: [string, "null"], description: A URL is never shown.}
        is_for_tenant: {type: boolean}
        applications: {type: array, items: {type: string}}
        is_confirmed: {type: boolean}
        expires: {type: [integer, "null"], description: "When the owner's access ends, in Unix seconds."}
        last_error: {type: [string, "null"]}
    SubscriptionList:
      type: object
      required: [subscriptions, receivers, has_mail, is_judging]
      properties:
        subscriptions: {type: array, items: {$ref: "#/components/schemas/Subscription"}}
        receivers: {type: array, items: {type: string}}
        has_mail: {type: boolean, description: Whether `ruler.notifications.mail` is set.}
        is_judging: {type: boolean, description: The setting `ruler.health.enabled`.}
