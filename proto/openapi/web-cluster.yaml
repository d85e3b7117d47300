tags:
  - name: Cluster status
    description: >-
      Members, shards, tenants and their problems. If `access.mode` is `open`, the administrator's routes answer 403 to
      a request that names a tenant other than `anonymous`.

paths:
  /ring:
    get:
      operationId: getRing
      summary: List the members and shards of a cluster
      tags: [Cluster status]
      x-traits: [admin, errors]
      description: A single process does not have this route.
      responses:
        "200":
          description: What `ouro ring` prints. A client that accepts `text/html` gets a page.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Ring"}}
            text/html: {schema: {type: string}}

  /api/v1/ouro/cluster:
    get:
      operationId: getClusterStatus
      summary: Report members, shards and the findings of the doctor
      tags: [Cluster status]
      x-traits: [admin, errors]
      description: It does not check agents. Unlike `/ring`, it passes the chart's Ingress.
      responses:
        "200":
          description: The state of the installation.
          content:
            application/json: {schema: {$ref: "#/components/schemas/ClusterStatus"}}

  /api/v1/ouro/tenants:
    get:
      operationId: listTenants
      summary: List all tenants with their limits
      tags: [Cluster status]
      x-traits: [admin, errors]
      responses:
        "200":
          description: The tenants that have rows, limits, rejected pushes, a group or a token.
          content:
            application/json: {schema: {$ref: "#/components/schemas/TenantListing"}}

  /api/v1/ouro/queries:
    get:
      operationId: listRunningQueries
      summary: List the queries that run or wait now
      tags: [Cluster status]
      x-traits: [admin, errors]
      responses:
        "200":
          description: What `ouro queries` prints.
          content:
            application/json:
              schema:
                type: object
                required: [queries, warnings]
                properties:
                  queries:
                    type: array
                    description: The oldest 500 of all queriers.
                    items: {$ref: "#/components/schemas/RunningQuery"}
                  warnings:
                    type: array
                    description: Names the queriers that did not answer.
                    items: {type: string}

  /api/v1/ouro/queries/{id}:
    delete:
      operationId: stopQuery
      summary: Stop a query
      tags: [Cluster status]
      x-traits: [admin, errors]
      description: Its client gets the status 422.
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}, example: 5f3a9c0e71b2d448}
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "404":
          description: No such query is running.
          content:
            text/plain: {schema: {type: string}}

  /api/v1/ouro/refused:
    get:
      operationId: listRefusals
      summary: Report why rows were rejected in the last six hours
      tags: [Cluster status]
      x-traits: [read, errors]
      responses:
        "200":
          description: What `ouro why` prints.
          content:
            application/json:
              schema:
                type: object
                required: [refused, warnings]
                properties:
                  refused:
                    type: array
                    description: The most recent reason first.
                    items: {$ref: "#/components/schemas/Refusal"}
                  warnings:
                    type: array
                    description: Names the distributors that did not answer.
                    items: {type: string}

components:
  schemas:
    RunningQuery:
      type: object
      required: [id, member, tenant, caller, dashboard, route, query, range, seconds, is_waiting, read_bytes, memory_bytes]
      properties:
        id: {type: string}
        member: {type: string, description: Its querier. Empty in a single process.}
        tenant: {type: string}
        caller: {type: [string, "null"], description: The name of the token or person.}
        dashboard: {type: [string, "null"]}
        route: {type: [string, "null"]}
        query: {type: [string, "null"], description: Its first 4 KiB.}
        range: {type: string, description: "The parameters for time, as they were sent."}
        seconds: {type: number, description: Since it arrived.}
        is_waiting: {type: boolean, description: Other queries hold all threads that it may use.}
        read_bytes: {type: integer}
        memory_bytes: {type: integer}

    Ring:
      type: object
      required: [cluster, members, shards, spread, version, groups, silent, feature_version, outdated, slow_disks]
      properties:
        cluster: {type: string}
        members:
          type: object
          required: [live, down, conflicts]
          properties:
            live: {type: array, items: {$ref: "#/components/schemas/RingMember"}}
            down:
              type: array
              description: Members that were lost or left in the last minutes.
              items:
                type: object
                required: [member, since]
                properties:
                  member: {$ref: "#/components/schemas/RingMember"}
                  since: {type: integer, description: Unix milliseconds.}
            conflicts:
              type: array
              description: Pairs of live members with the same name, address or id.
              items:
                type: object
                required: [kept, hidden]
                properties:
                  kept: {$ref: "#/components/schemas/RingMember"}
                  hidden: {$ref: "#/components/schemas/RingMember"}
        shards:
          type: object
          description: The number of shards that writers use, by signal.
          additionalProperties: {type: integer}
        spread:
          type: array
          description: The tenants whose load asks for more than one shard.
          items:
            type: object
            required: [tenant, signal, shards]
            properties:
              tenant: {type: string}
              signal: {type: string}
              shards: {type: integer}
        version: {type: integer, description: The version of the placement.}
        groups: {type: array, items: {$ref: "#/components/schemas/RaftGroup"}}
        silent: {type: array, description: Ingesters that did not report their status., items: {type: string}}
        feature_version: {type: integer, description: The feature version of the control group.}
        outdated:
          type: array
          description: Members that support a lower feature version than another one.
          items: {type: string}
        slow_disks:
          type: object
          description: The milliseconds of a sync, for each ingester that is too slow to lead.
          additionalProperties: {type: integer}
    MemberRole: {type: string, enum: [distributor, ingester, querier, compactor, ruler]}
    MemberFacts:
      type: object
      required: [name, role, zone, address, version, draining]
      properties:
        name: {type: string}
        role: {$ref: "#/components/schemas/MemberRole"}
        zone: {type: string}
        address: {type: string, description: The host and port at which other members reach it.}
        version: {type: string, description: "Its release, its commit if known, and its highest feature version."}
        draining: {type: boolean, description: "Whether it is leaving, or has left, deliberately."}
    RingMember:
      allOf:
        - $ref: "#/components/schemas/MemberFacts"
        - type: object
          required: [id, incarnation]
          properties:
            id: {type: string, description: A random number of 64 bits.}
            incarnation:
              type: integer
              description: Its start in Unix milliseconds, plus one for each change that it has announced.
    RaftGroupFacts:
      type: object
      description: A shard, or the control group.
      required: [name, leader, replicas, moving, has_majority]
      properties:
        name: {type: string, examples: [logs-3, control]}
        leader: {type: [string, "null"]}
        replicas:
          type: array
          items:
            type: object
            required: [member, voter, lag, active]
            properties:
              member: {type: string, description: Ends with ` (away)` if the ingester is not live.}
              voter: {type: boolean, description: False for a learner.}
              lag: {type: [integer, "null"], description: "The entries that it lacks, if the leader reported them."}
              active: {type: boolean, description: Whether it has answered recently.}
        moving: {type: boolean, description: Whether the group is moving to other members.}
        has_majority: {type: boolean, description: "Whether it has a leader, or enough running voters to elect one."}
    RaftGroup:
      allOf:
        - $ref: "#/components/schemas/RaftGroupFacts"
        - type: object
          required: [term, entries]
          properties:
            term: {type: integer}
            entries: {type: integer, description: Entries in the leader's log that are not flushed yet.}
    ClusterStatus:
      type: object
      required: [ring, processes, areas]
      properties:
        ring: {description: Null for a single process., oneOf: [{$ref: "#/components/schemas/Ring"}, {type: "null"}]}
        processes:
          type: array
          description: Their `refusals` are left empty.
          items: {$ref: "#/components/schemas/ProcessFacts"}
        areas:
          type: array
          items:
            type: object
            required: [area, summary, findings]
            properties:
              area: {type: string}
              summary: {type: [string, "null"], description: What was checked. Null if there are findings.}
              findings: {type: array, items: {$ref: "#/components/schemas/DoctorFinding"}}
    DoctorFinding:
      type: object
      required: [name, severity, message, advice, docs, places]
      properties:
        name: {type: string, description: A stable name for scripts and `ouro doctor --ignore`.}
        severity: {type: string, enum: [warning, unchecked, problem]}
        message: {type: string}
        advice: {type: string}
        docs: {type: string, description: A page of the manual.}
        places:
          type: array
          description: The members, shards or tenants concerned.
          items:
            type: object
            required: [name, detail]
            properties:
              name: {type: string}
              detail: {type: string}
    TenantListing:
      type: object
      required: [limits, tenants, warnings]
      properties:
        limits: {$ref: "#/components/schemas/WrittenLimits"}
        tenants: {type: object, additionalProperties: {$ref: "#/components/schemas/ListedTenant"}}
        warnings: {type: array, description: Why tenants may be missing., items: {type: string}}
    ListedTenant:
      type: object
      required: [ingestion_rate, max_series, groups, tokens]
      properties:
        ingestion_rate: {type: [integer, "null"], description: The limit in bytes per second. Null is unlimited.}
        max_series: {type: [integer, "null"], description: Null is unlimited.}
        groups: {type: array, description: The groups that name it., items: {type: string}}
        tokens: {type: integer, description: The number of tokens that name it.}
    LimitValues: {type: object, description: Keys of the setting `limits`., additionalProperties: true}
    WrittenLimits:
      type: object
      description: Limits as they are written, which shows where each one comes from.
      required: [defaults, templates, tenants, assignments]
      properties:
        defaults: {$ref: "#/components/schemas/LimitValues"}
        templates: {type: object, additionalProperties: {$ref: "#/components/schemas/LimitValues"}}
        tenants: {type: object, additionalProperties: {$ref: "#/components/schemas/LimitValues"}}
        assignments:
          type: object
          description: The template of each tenant that has one.
          additionalProperties: {type: string}
    Refusal:
      type: object
      required: [tenant, reason, pushes, rows, last_seen, example]
      properties:
        tenant: {type: string}
        reason: {type: string}
        pushes: {type: integer}
        rows: {type: integer, description: Zero if the pushes were rejected before their rows were read.}
        last_seen: {type: integer, description: Unix seconds.}
        example: {type: string, description: The error message of the last one.}
