tags:
  - name: Operations
    description: >-
      The state of a process, and what the commands of `ouro` call. In a cluster, any querier forwards a request to the
      member that handles it, and answers 503 if none does within two minutes.

x-traits:
  operations:
    tags: [Operations]
  drain:
    parameters:
      - name: allow_absent
        in: query
        description: Treats a member that is not running as draining, instead of answering 404.
        schema: {type: boolean, default: false}
    responses:
      "200":
        description: The ingester can be removed once it is draining and nothing remains.
        content:
          application/json:
            schema:
              type: object
              required: [draining, remaining, warnings]
              properties:
                draining: {type: boolean}
                remaining: {type: array, items: {type: string}, examples: [[control, logs-3]]}
                warnings: {$ref: "#/components/schemas/Strings"}
      "404": {$ref: "#/components/responses/NotFound"}
      "409": {$ref: "#/components/responses/Conflict"}
  recover:
    parameters:
      - name: give_up
        in: query
        description: Names of ingesters, separated by commas. The request fails if any other one is absent.
        schema: {type: string}
    responses:
      "200":
        description: The plan.
        content:
          application/json:
            schema:
              type: object
              required: [groups, given_up]
              properties:
                given_up: {type: array, items: {type: string}, description: The absent ingesters.}
                groups:
                  description: The groups without a majority.
                  type: array
                  items:
                    type: object
                    required: [name, ingester, has_replica]
                    properties:
                      name: {type: string, examples: [logs-3]}
                      ingester: {type: string, description: The new leader.}
                      has_replica: {type: boolean, description: Otherwise the group continues from the bucket.}
      "404": {$ref: "#/components/responses/NotFound"}
      "409": {$ref: "#/components/responses/Conflict"}

paths:
  /openapi.json:
    get:
      operationId: getOpenApi
      summary: Get this description
      x-traits: [public, operations, errors]
      responses:
        "200":
          description: An OpenAPI 3.1 document. It has the routes of all roles.
          content:
            application/json:
              schema: {type: object, required: [openapi, info, paths]}

  /ready:
    get:
      operationId: getReadiness
      summary: Check whether this process is ready
      x-traits: [public, operations, errors]
      parameters:
        - name: verbose
          in: query
          description: With any value, adds details.
          schema: {type: string}
      responses:
        "200":
          description: The word `ready`, followed by faults that do not stop the process.
          content:
            text/plain:
              schema: {type: string}
        "503":
          description: The words `not ready` and the reason.
          content:
            text/plain:
              schema: {type: string}

  /metrics:
    get:
      operationId: getOwnMetrics
      summary: Scrape the metrics of this process
      x-traits: [monitor, operations, errors]
      description: Needs the right to read the tenant `ouro`.
      responses:
        "200":
          description: The text format of Prometheus.
          content:
            text/plain:
              schema: {type: string}

  /config:
    get:
      operationId: getSettings
      summary: Show the settings of this process
      x-traits: [admin, operations, errors]
      responses:
        "200":
          description: The effective settings as TOML, without secrets.
          content:
            text/plain:
              schema: {type: string}

  /flush:
    post:
      operationId: flush
      summary: Write the recent rows of all shards to the bucket
      x-traits: [admin, operations, errors]
      parameters:
        - name: wait
          in: query
          description: Responds only when all rows that were acknowledged before are in the bucket.
          schema: {type: boolean, default: false}
      responses:
        "204": {$ref: "#/components/responses/Done"}

  /snapshot:
    get:
      operationId: getSnapshot
      summary: Take a snapshot of the control group for `ouro backup`
      x-traits: [admin, operations, errors]
      parameters:
        - name: mark
          in: query
          description: A random number of 64 bits that the catalog records first. Later backups prove by it that they continue this one.
          schema: {type: integer, minimum: 0}
          example: 7305812946
      responses:
        "200":
          description: The snapshot, with every change that was committed before the request.
          content:
            application/octet-stream:
              schema: {$ref: "#/components/schemas/Binary"}

  /ring/drain/{member}:
    description: A single process answers 404.
    parameters:
      - {name: member, in: path, required: true, description: An ingester., schema: {type: string}, example: ingester-3}
    get:
      operationId: getDrain
      summary: Show the progress of a drain
      x-traits: [admin, operations, drain, errors]
    post:
      operationId: beginDrain
      summary: Move all replicas off an ingester
      x-traits: [admin, operations, drain, errors]
    delete:
      operationId: cancelDrain
      summary: Let an ingester hold replicas again
      x-traits: [admin, operations, drain, errors]

  /ring/recover:
    description: A single process answers 404.
    get:
      operationId: planRecovery
      summary: Plan the recovery from a lost majority of ingesters
      x-traits: [admin, operations, recover, errors]
    post:
      operationId: recover
      summary: Give up the absent ingesters
      x-traits: [admin, operations, recover, errors]
      description: Unflushed rows that only they had are lost.
