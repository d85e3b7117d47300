tags:
  - name: Notification editor
    description: Edits and tests the Alertmanager configuration of a tenant.

paths:
  /api/v1/alerts/config:
    get:
      operationId: getEditableConfig
      summary: Read the notification configuration as text and as a tree
      tags: [Notification editor]
      x-traits: [manage, errors]
      responses:
        "200":
          description: The configuration, with its secrets.
          content:
            application/json: {schema: {$ref: "#/components/schemas/StoredConfig"}}
    put:
      operationId: saveEditableConfig
      summary: Save the notification configuration, unless it has changed
      tags: [Notification editor]
      x-traits: [manage, errors]
      description: The template files are kept. The status is 409 if `version` is no longer the current one.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/ConfigChange"}
            example: {version: "", config: {route: {receiver: team}, receivers: [{name: team}]}}
      responses:
        "200":
          description: The configuration is saved, with warnings.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ConfigWarnings"}}
        "204": {$ref: "#/components/responses/Done"}
        "409": {$ref: "#/components/responses/Conflict"}

  /api/v1/alerts/test:
    post:
      operationId: testReceiver
      summary: Send a test notification
      tags: [Notification editor]
      x-traits: [manage, errors]
      description: It takes up to six seconds, and is bounded by `limits.notifications.max_per_minute`.
      requestBody:
        required: true
        content:
          application/json: {schema: {$ref: "#/components/schemas/ReceiverTest"}, example: {receiver: team}}
      responses:
        "200":
          description: The outcome for each integration of the receiver.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/IntegrationOutcome"}}}
        "404":
          description: There is no such receiver, or it has no integration.
          content:
            text/plain: {schema: {type: string}}

components:
  schemas:
    StoredConfig:
      type: object
      description: If the tenant has no configuration, `version` is empty and the others are null.
      required: [version, text, config]
      properties:
        version: {type: string}
        text: {type: [string, "null"], description: The YAML.}
        config: {oneOf: [{$ref: "#/components/schemas/TenantConfig"}, {type: "null"}]}
    ConfigChange:
      type: object
      description: Set either `text` or `config`.
      required: [version]
      properties:
        version: {type: string, description: The version that was read.}
        text: {type: string}
        config: {$ref: "#/components/schemas/TenantConfig"}
      additionalProperties: false
    ConfigWarnings:
      type: object
      required: [warnings]
      properties:
        warnings: {type: array, items: {type: string}}
    TenantConfig:
      type: object
      description: Alertmanager's configuration as a tree.
      required: [route, receivers]
      properties:
        global: {type: [object, "null"], additionalProperties: true}
        route:
          allOf:
            - $ref: "#/components/schemas/RouteConfig"
            - type: object
              required: [receiver]
              properties:
                receiver: {type: string}
        receivers: {type: array, items: {$ref: "#/components/schemas/ReceiverConfig"}}
      additionalProperties: true
    RouteConfig:
      type: object
      properties:
        receiver: {type: [string, "null"]}
        matchers: {type: [array, "null"], items: {}}
        routes: {type: [array, "null"], items: {$ref: "#/components/schemas/RouteConfig"}}
      additionalProperties: true
    ReceiverConfig:
      type: object
      required: [name]
      properties:
        name: {type: string}
      additionalProperties: true
    ReceiverTest:
      type: object
      required: [receiver]
      properties:
        receiver: {type: string}
        config: {$ref: "#/components/schemas/TenantConfig", description: A draft to use instead of the saved one.}
      additionalProperties: false
    IntegrationOutcome:
      type: object
      required: [integration, error]
      properties:
        integration: {type: string, examples: [email]}
        error: {type: [string, "null"], description: Null if the notification was delivered.}
