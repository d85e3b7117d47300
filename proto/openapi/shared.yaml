openapi: 3.1.0
info:
  title: Ouro
  summary: A multi-tenant store for logs, metrics and traces.
  description: |
    Ouro serves the APIs of Loki, Prometheus, Tempo, Jaeger, Alertmanager and OTLP, and some routes of its own.
    A single process serves them on one port. In a cluster, send pushes to a distributor and all else to a querier.

    The `security` of an operation names the right that it needs with `access.mode: tokens`. The right `manage` includes
    `edit`, and the administrator has all rights. With `access.mode: open`, requests need no credential.
servers:
  - url: /

x-traits:
  # Rights. Each operation has exactly one of these.
  public:
    security: []
  authenticated:
    security: [{token: []}, {password: []}]
  read:
    security: [{token: [read]}, {password: [read]}]
    parameters: &tenant
      - $ref: "#/components/parameters/Tenant"
  write:
    security: [{token: [write]}, {password: [write]}]
    parameters: *tenant
  edit:
    security: [{token: [edit]}, {password: [edit]}]
    parameters: *tenant
  manage:
    security: [{token: [manage]}, {password: [manage]}]
    parameters: *tenant
  monitor:
    security: [{token: ["read:ouro"]}, {password: ["read:ouro"]}]
  admin:
    security: [{token: [admin]}, {password: [admin]}]

  # The errors that any route can answer. An operation lists 404, 409, 415 and 422 itself.
  errors:
    responses:
      "400": {$ref: "#/components/responses/BadRequest"}
      "401": {$ref: "#/components/responses/Unauthorized"}
      "403": {$ref: "#/components/responses/Forbidden"}
      "413": {$ref: "#/components/responses/TooLarge"}
      "429": {$ref: "#/components/responses/TooManyRequests"}
      "503": {$ref: "#/components/responses/Unavailable"}
      "504": {$ref: "#/components/responses/Timeout"}

  grpc:
    requestBody:
      required: true
      content: &frames
        application/grpc:
          schema: {$ref: "#/components/schemas/Binary"}
    responses:
      "200":
        description: The outcome is in `grpc-status`. Use a gRPC client, with the tenant and the token as metadata.
        content: *frames

components:
  securitySchemes:
    token:
      type: http
      scheme: bearer
      description: >-
        A token from `ouro tokens create`, or one signed by a configured issuer. Browsers send the cookie of their
        session instead.
    password:
      type: http
      scheme: basic
      description: A token as the password, for clients that cannot send a bearer token.

  parameters:
    Tenant:
      name: X-Scope-OrgID
      in: header
      description: >-
        The tenant. A query can name several, as in `shop|blog`. The default is the tenant of the token, or `anonymous`
        with `access.mode: open`.
      schema: {type: string}
      example: shop
    PartialResponse:
      name: partial_response
      in: query
      description: >-
        With `true`, rows that cannot be read cause a warning instead of the status 503. An explicit `false` also refuses
        figures that lack traces which sampling has dropped.
      schema: {type: boolean}
    AllowGaps:
      name: allow_gaps
      in: query
      description: With `true`, a gap of the catalog is only a warning. Other missing rows remain an error.
      schema: {type: boolean, default: false}
    CacheControl:
      name: Cache-Control
      in: header
      description: The value `no-store` skips cached results.
      schema: {type: string}

  headers:
    MissingTenants:
      description: Present if tenants may be missing, because a shard leader or the catalog did not answer.
      schema: {type: string}

  responses:
    Done:
      description: The operation succeeded.
    BadRequest:
      description: The request is invalid. Do not retry it.
      content: &message
        text/plain:
          schema: {type: string, description: What failed. The text for a limit names its setting.}
    Unauthorized:
      description: The credential is missing, unknown, expired or revoked.
      content: *message
    Forbidden:
      description: The credential lacks the right, or a web page of another origin sent the request.
      content: *message
    NotFound:
      description: The item does not exist.
      content: *message
    Conflict:
      description: The request conflicts with the current state.
      content: *message
    TooLarge:
      description: The body is too large.
      content: *message
    UnsupportedMediaType:
      description: The route does not accept this content type or encoding.
      content: *message
    Unprocessable:
      description: The request is well-formed, but cannot be carried out.
      content: *message
    TooManyRequests:
      description: A limit on rate or concurrency was reached. Retry later.
      headers: &retry
        Retry-After:
          description: The seconds to wait.
          schema: {type: integer}
      content: *message
    Unavailable:
      description: A member or the bucket is unavailable, memory is short, or the tenant sends too fast. Retry later.
      headers: *retry
      content: *message
    Timeout:
      description: The request took longer than its deadline.
      content: *message

  schemas:
    Labels:
      type: object
      description: Label values by name.
      additionalProperties: {type: string}
      examples: [{app: web, env: production}]
    Strings:
      type: array
      items: {type: string}
    Binary:
      type: string
      format: binary
    Warnings:
      type: array
      description: Present if the result is incomplete or doubtful, for example because an object could not be read.
      items: {type: string}
