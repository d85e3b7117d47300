# What Sentry's SDKs send, and the runs of jobs.

x-traits:
  sentry:
    tags: [Push]
    security: [{sentryKey: []}]
    parameters:
      - {name: project, in: path, required: true, description: Any number. The key decides., schema: {type: string}, example: "1"}

paths:
  /sentry/api/{project}/envelope/:
    post:
      operationId: pushSentryEnvelope
      summary: Push errors and check-ins in Sentry's envelope
      x-traits: [sentry, push, errors]
      description: Each item of the types `event` and `check_in` becomes one line. Other items are dropped.
      requestBody:
        required: true
        description: "`Content-Encoding` can be gzip, deflate, br or zstd."
        content:
          text/plain:
            schema: {type: string}
            example: |
              {}
              {"type": "event"}
              {"message": "the payment failed"}
      responses:
        "200": {$ref: "#/components/responses/SentryAccepted"}

  /sentry/api/{project}/store/:
    post:
      operationId: pushSentryEvent
      summary: Push one error, as old SDKs of Sentry do
      x-traits: [sentry, push, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object}
            example: {message: the payment failed}
      responses:
        "200": {$ref: "#/components/responses/SentryAccepted"}

  /sentry/{project}/cron/{monitor}:
    post:
      operationId: reportRun
      summary: Report the run of a job
      x-traits: [sentry, push, errors]
      parameters:
        - {name: monitor, in: path, required: true, description: The name of the job., schema: {type: string}, example: backup}
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema:
              type: object
              required: [status]
              additionalProperties: false
              properties:
                status: {type: string, description: "`in_progress`, `ok`, `error`, or an exit code."}
                schedule: {type: string, description: "A crontab expression, or `every N UNIT`."}
                timezone: {type: string, default: UTC}
                margin_minutes: {type: integer, minimum: 0, description: How late a run may start.}
                max_runtime_minutes: {type: integer, minimum: 0}
                duration: {type: number, description: Seconds.}
                run_id: {type: string, description: Joins the start and the end of a run.}
                release: {type: string}
            example: {status: ok, schedule: "0 3 * * *"}
      responses:
        "204": {description: The run is stored.}

  /api/v1/ouro/sentry-keys:
    post:
      operationId: createSentryKey
      summary: Create the key of a DSN
      tags: [Access]
      x-traits: [manage, errors]
      description: >-
        The caller also needs `write`. The key can only use the routes under `/sentry`, for one application. It is listed
        and revoked as a token.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [application]
              additionalProperties: false
              properties:
                application: {type: string, minLength: 1}
                expires_in: {type: [string, "null"], description: A duration such as `7d`.}
            example: {application: shop}
      responses:
        "201":
          description: The DSN is `SCHEME://KEY@HOST` and the path.
          content:
            application/json:
              schema:
                type: object
                required: [id, key, path]
                properties:
                  id: {type: [string, "null"], description: "Null with `access.mode: open`, where keys are not stored."}
                  key: {type: string, description: It is returned only once.}
                  path: {type: string}

components:
  securitySchemes:
    sentryKey:
      type: apiKey
      in: query
      name: sentry_key
      description: >-
        The key of a DSN, which an open server needs too. It can also be in `X-Sentry-Auth`, in the field `dsn` of an
        envelope's header, or the user of Basic authentication.

  responses:
    SentryAccepted:
      description: All errors and check-ins are stored.
      headers:
        X-Sentry-Rate-Limits:
          description: Asks the SDK to send no other items for an hour.
          schema: {type: string}
      content:
        application/json:
          schema:
            type: object
            properties:
              id: {type: string, description: The id of the event.}
