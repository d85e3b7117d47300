tags:
  - name: Alertmanager
    description: Alerts, silences and the tenant's configuration of notifications.

x-traits:
  alertmanager:
    tags: [Alertmanager]
    responses:
      "400": {$ref: "#/components/responses/AlertmanagerError"}
      "403": {$ref: "#/components/responses/AlertmanagerError"}
      "413": {$ref: "#/components/responses/AlertmanagerError"}
      "422": {$ref: "#/components/responses/AlertmanagerError"}
      "429": {$ref: "#/components/responses/AlertmanagerError"}
      "503": {$ref: "#/components/responses/AlertmanagerError"}
  alert-filters:
    parameters:
      - name: filter
        in: query
        description: Matchers for the labels, such as `severity="page"`.
        schema: {$ref: "#/components/schemas/Strings"}
      - name: receiver
        in: query
        description: A regular expression for the name of the receiver.
        schema: {type: string}
      - &receivers
        name: receiver_matchers
        in: query
        description: Matchers for the receiver. Its only label is `name`.
        schema: {$ref: "#/components/schemas/Strings"}
      - name: active
        in: query
        description: Includes alerts that are neither silenced nor inhibited.
        schema: &included {type: boolean, default: true}
      - {name: silenced, in: query, description: Includes silenced alerts., schema: *included}
      - {name: inhibited, in: query, description: Includes inhibited alerts., schema: *included}
      - {name: muted, in: query, description: Includes alerts that a time interval mutes., schema: *included}

paths:
  /alertmanager/api/v2/alerts:
    x-aliases: [/alertmanager/api/v2/alerts/, /api/v2/alerts]
    get:
      operationId: listAlerts
      summary: List firing alerts
      x-traits: [read, alertmanager, alert-filters, errors]
      description: The alias `/api/v2/alerts` answers 404 if only external Alertmanagers notify the tenant.
      responses:
        "200":
          description: The alerts. `mutedBy` is filled if all routes of an alert are muted, but it stays `active`.
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/AlertmanagerAlert"}}
        "404": {$ref: "#/components/responses/AlertmanagerError"}
    post:
      operationId: postAlerts
      summary: Send alerts from another source
      x-traits: [edit, alertmanager, errors]
      description: >-
        Sets their label `tenant`, and drops labels with empty values. If some alerts are invalid, the status is 400 and
        the others are accepted.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: array, items: {$ref: "#/components/schemas/AlertmanagerPostedAlert"}}
            example: [{labels: {alertname: BackupFailed}, annotations: {summary: The nightly backup failed.}}]
      responses:
        "200": {$ref: "#/components/responses/Done"}

  /alertmanager/api/v2/alerts/groups:
    get:
      operationId: listAlertGroups
      summary: List firing alerts in the groups of their routes
      x-traits: [read, alertmanager, alert-filters, errors]
      responses:
        "200":
          description: The groups. The alerts of a muted route are `suppressed`.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [labels, receiver, alerts]
                  properties:
                    labels: {$ref: "#/components/schemas/Labels"}
                    receiver: {$ref: "#/components/schemas/AlertmanagerReceiverName"}
                    alerts: {type: array, items: {$ref: "#/components/schemas/AlertmanagerAlert"}}

  /alertmanager/api/v2/silences:
    x-aliases: [/alertmanager/api/v2/silences/]
    get:
      operationId: listSilences
      summary: List silences
      x-traits: [read, alertmanager, errors]
      parameters:
        - name: filter
          in: query
          description: Matchers that a silence must have.
          schema: {$ref: "#/components/schemas/Strings"}
        - {name: active, in: query, description: Includes active silences., schema: *included}
        - {name: pending, in: query, description: Includes silences that have not begun., schema: *included}
        - {name: expired, in: query, description: Includes the newest 50 expired silences., schema: *included}
      responses:
        "200":
          description: The silences.
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/AlertmanagerSilence"}}
    post:
      operationId: setSilence
      summary: Create or edit a silence
      x-traits: [edit, alertmanager, errors]
      description: An edit that would change the past expires the silence, and creates another.
      requestBody:
        required: true
        description: At most 4 KiB.
        content:
          application/json:
            schema: {$ref: "#/components/schemas/AlertmanagerPostedSilence"}
            example:
              matchers: [{name: alertname, value: BackupFailed}]
              endsAt: "2099-01-01T00:00:00Z"
              comment: The server is retired.
      responses:
        "200":
          description: The silence is stored.
          content:
            application/json:
              schema:
                type: object
                required: [silenceID]
                properties:
                  silenceID: {type: string}
        "404": {$ref: "#/components/responses/AlertmanagerError"}

  /alertmanager/api/v2/silence/{id}:
    parameters:
      - {name: id, in: path, required: true, description: The id of the silence., schema: {type: string}}
    get:
      operationId: getSilence
      summary: Get a silence
      x-traits: [read, alertmanager, errors]
      responses:
        "200":
          description: The silence.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AlertmanagerSilence"}
        "404": {$ref: "#/components/responses/AlertmanagerError"}
    delete:
      operationId: expireSilence
      summary: Expire a silence
      x-traits: [edit, alertmanager, errors]
      responses:
        "200": {$ref: "#/components/responses/Done"}
        "404": {$ref: "#/components/responses/AlertmanagerError"}

  /alertmanager/api/v2/receivers:
    get:
      operationId: listReceivers
      summary: List the receivers that the tenant's alerts can reach
      x-traits: [read, alertmanager, errors]
      parameters: [*receivers]
      responses:
        "200":
          description: The receivers.
          content:
            application/json:
              schema: {type: array, items: {$ref: "#/components/schemas/AlertmanagerReceiver"}}

  /alertmanager/api/v2/status:
    get:
      operationId: getAlertmanagerStatus
      summary: Show the routes that the tenant's alerts can take
      x-traits: [read, alertmanager, errors]
      responses:
        "200":
          description: The status in Alertmanager's format.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/AlertmanagerStatus"}

  /api/v1/alerts:
    get:
      operationId: getAlertmanagerConfig
      summary: Get the tenant's own configuration
      x-traits: [manage, alertmanager, errors]
      description: The status is 422 if the key that encrypted it is missing.
      responses:
        "200":
          description: The configuration with its secrets. It is YAML unless `Accept` asks for JSON.
          content: &config
            application/yaml:
              schema: {$ref: "#/components/schemas/AlertmanagerConfig"}
              example:
                alertmanager_config: |
                  route: {receiver: team}
                  receivers: [{name: team}]
            application/json:
              schema: {$ref: "#/components/schemas/AlertmanagerConfig"}
        "404": {$ref: "#/components/responses/AlertmanagerError"}
    post:
      operationId: setAlertmanagerConfig
      summary: Replace the tenant's own configuration
      x-traits: [manage, alertmanager, errors]
      description: >-
        It applies beside the operator's file, and cannot name files. Its receivers reach only public addresses
        and `ruler.notifications.allowed_networks`.
      requestBody: {required: true, description: At most 128 KiB., content: *config}
      responses:
        "201": {description: It is stored. The body is empty or has JSON with `warnings` about templates.}
    delete:
      operationId: deleteAlertmanagerConfig
      summary: Delete the tenant's own configuration
      x-traits: [manage, alertmanager, errors]
      responses:
        "200": {$ref: "#/components/responses/Done"}

components:
  responses:
    AlertmanagerError:
      description: The reason, as a JSON string or as plain text. Retry only 429 and 503.
      content:
        text/plain:
          schema: {type: string}
        application/json:
          schema: {type: string}

  schemas:
    AlertmanagerPostedAlert:
      type: object
      required: [labels]
      properties:
        labels: {$ref: "#/components/schemas/Labels"}
        annotations: {$ref: "#/components/schemas/Labels"}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time, description: A time in the past resolves the alert.}
        generatorURL: {type: string}
    AlertmanagerAlert:
      $ref: "#/components/schemas/AlertmanagerPostedAlert"
      required: [annotations, startsAt, endsAt, updatedAt, fingerprint, receivers, status]
      properties:
        updatedAt: {type: string, format: date-time}
        fingerprint: {type: string}
        receivers: {type: array, items: {$ref: "#/components/schemas/AlertmanagerReceiverName"}}
        status:
          type: object
          required: [state, silencedBy, inhibitedBy, mutedBy]
          properties:
            state: {enum: [active, suppressed]}
            silencedBy: {type: array, items: {type: string}, description: The ids of silences.}
            inhibitedBy: {type: array, items: {type: string}, description: The fingerprint of an inhibiting alert.}
            mutedBy: {type: array, items: {type: string}, description: Up to 10 time intervals for each route.}
    AlertmanagerPostedSilence:
      type: object
      required: [matchers, endsAt]
      properties:
        id: {type: string, description: Leave it out for a new silence.}
        matchers:
          minItems: 1
          type: array
          items: {$ref: "#/components/schemas/AlertmanagerMatcher"}
        startsAt: {type: string, format: date-time}
        endsAt: {type: string, format: date-time}
        createdBy: {type: string}
        comment: {type: string}
        annotations: {$ref: "#/components/schemas/Labels"}
    AlertmanagerMatcher:
      type: object
      required: [name, value]
      properties:
        name: {type: string}
        value: {type: string}
        isRegex: {type: boolean, default: false}
        isEqual: {type: boolean, default: true}
    AlertmanagerSilence:
      $ref: "#/components/schemas/AlertmanagerPostedSilence"
      required: [id, startsAt, updatedAt, createdBy, comment, status]
      properties:
        updatedAt: {type: string, format: date-time}
        status:
          type: object
          required: [state]
          properties:
            state: {enum: [active, pending, expired]}
    AlertmanagerReceiverName:
      type: object
      required: [name]
      properties:
        name: {type: string}
    AlertmanagerReceiver:
      type: object
      required: [name, integrations]
      properties:
        name: {type: string}
        integrations: {type: array, items: {type: string}, examples: [[slack, email]]}
        isSelectable: {const: true, description: A rule can choose this receiver with the label `notify`.}
        lastError: {type: string, description: Why its last notification failed.}
    AlertmanagerStatus:
      type: object
      required: [cluster, config, uptime, versionInfo]
      properties:
        cluster: {const: {status: ready, peers: []}}
        config:
          type: object
          required: [original]
          properties:
            original: {type: string, description: YAML with routes and time intervals but no settings of receivers.}
        uptime: {type: string, format: date-time, description: When the ruler started.}
        versionInfo: {$ref: "#/components/schemas/PrometheusBuildInfo"}
    AlertmanagerConfig:
      type: object
      required: [alertmanager_config]
      properties:
        alertmanager_config: {type: string, description: The YAML of an Alertmanager's configuration file.}
        template_files: {type: object, additionalProperties: {type: string}, description: Templates by file name.}
