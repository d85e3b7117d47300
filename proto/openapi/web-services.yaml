tags:
  - name: Services
    description: A service has a name, one source of requests, and optionally a probe. Pages and reports show services.

paths:
  /api/v1/ouro/services:
    get:
      operationId: listDeclaredServices
      summary: List the services of a tenant with their state and their last two days
      tags: [Services]
      x-traits: [read, errors]
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [services]
                properties:
                  services: {type: array, items: {$ref: "#/components/schemas/ListedService"}}

  /api/v1/ouro/services/candidates:
    get:
      operationId: listServiceCandidates
      summary: List the sources of requests, the probes and the resources of a tenant, and propose services
      description: It lists what was counted yesterday or today, and up to 20 exact rules that count lines.
      tags: [Services]
      x-traits: [read, errors]
      responses:
        "200":
          description: The sources.
          content:
            application/json: {schema: {$ref: "#/components/schemas/TenantCandidates"}}
        "422": {$ref: "#/components/responses/Unprocessable"}

  /api/v1/ouro/services/changes:
    post:
      operationId: changeServices
      summary: Save or delete services, all or none
      description: >-
        Needs the rights `read` and `manage` for the tenant, and for the tenant of each source that the service does not
        have yet. A tenant can have 200 services. To rename a service, delete it and save its unchanged declaration under
        the new name, in one request.
      tags: [Services]
      x-traits: [authenticated, errors]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [tenant, services]
              additionalProperties: false
              properties:
                tenant: {type: string, description: The tenant that runs the services.}
                services:
                  type: object
                  description: By name, which has up to 256 bytes. Null deletes a service.
                  additionalProperties:
                    oneOf: [{$ref: "#/components/schemas/ServiceDeclaration"}, {type: "null"}]
                deletes_others: {type: boolean, default: false, description: Whether its other services are deleted.}
            example:
              tenant: shop
              services:
                store:
                  requests: {source: lines, tenant: shop, applications: [nginx]}
                  probe: {tenant: shop, targets: ["https://shop.example.org/"]}
      responses:
        "204": {$ref: "#/components/responses/Done"}

components:
  schemas:
    ServiceDeclaration:
      type: object
      description: It needs `requests`, a `probe` or `resources`. A source is left out once its tenant is deleted.
      additionalProperties: false
      properties:
        requests: {$ref: "#/components/schemas/RequestChoice"}
        probe: {$ref: "#/components/schemas/ProbeChoice"}
        resources: {$ref: "#/components/schemas/ResourceChoice"}

    RequestChoice:
      oneOf:
        - $ref: "#/components/schemas/LineChoice"
        - $ref: "#/components/schemas/MetricChoice"
        - $ref: "#/components/schemas/SpanChoice"
        - $ref: "#/components/schemas/RuleChoice"

    SourceNames:
      type: array
      description: Any of them matches. A source has 1 to 20 names in all its lists, each of up to 256 bytes.
      items: {type: string}

    LineChoice:
      type: object
      description: >-
        Access lines. `sites` are the routers or backends that a proxy names in its lines. A list that is left out
        matches all.
      required: [source, tenant]
      additionalProperties: false
      properties:
        source: {const: lines}
        tenant: {type: string}
        applications: &names {$ref: "#/components/schemas/SourceNames"}
        sites: *names

    MetricChoice:
      type: object
      required: [source, tenant, metric, applications]
      additionalProperties: false
      properties:
        source: {const: metric}
        tenant: {type: string}
        metric: {type: string, description: "A request metric that Ouro knows, named as in the candidates."}
        applications: *names

    SpanChoice:
      type: object
      required: [source, tenant, applications]
      additionalProperties: false
      properties:
        source: {const: spans}
        tenant: {type: string}
        applications: *names
        has_known_weights:
          type: boolean
          default: false
          description: Whether all spans are sent, or each states its weight. Only then do they give an availability.

    RuleChoice:
      type: object
      description: Each line that an exact rule counts is a request. It has no status, and so gives no availability.
      required: [source, tenant, metric]
      additionalProperties: false
      properties:
        source: {const: rule}
        tenant: {type: string}
        metric: {type: string}
        labels: {$ref: "#/components/schemas/Labels"}
        bytes_metric: {type: string, description: "Another exact rule, which adds up the sizes of the same requests."}

    ProbeChoice:
      type: object
      description: Series of `probe_success`. `targets` are addresses without credentials and queries.
      required: [tenant]
      additionalProperties: false
      properties:
        tenant: {type: string}
        applications: *names
        targets: *names

    ResourceChoice:
      type: object
      description: >-
        The pods of `namespaces`, or whole `hosts`, but not both. `eu/shop` names only the `shop` that has the label
        `cluster="eu"`.
      required: [tenant]
      additionalProperties: false
      properties:
        tenant: {type: string}
        namespaces: *names
        hosts: *names

    ResourceFigures:
      type: object
      required: [core_hours, memory_gib_hours, coverage]
      properties:
        core_hours: {type: [number, "null"], description: Null is unknown.}
        memory_gib_hours: {type: [number, "null"]}
        coverage: {type: number, description: "The share of the elapsed time that was measured, from 0 to 1."}

    ListedService:
      type: object
      required: [name, former_names, declaration, state, yesterday, today, resources, problems]
      properties:
        name: {type: string}
        former_names: {type: array, items: {type: string}, description: Status pages also find it by these.}
        declaration: {$ref: "#/components/schemas/ServiceDeclaration"}
        state:
          type: [string, "null"]
          description: Null is unknown. An `idle` service has served its last visitors, some time ago.
          enum: [operational, idle, degraded, outage, null]
        yesterday: &day {$ref: "#/components/schemas/PeriodFigures"}
        today: *day
        resources:
          type: [object, "null"]
          description: Null if it declares none.
          required: [yesterday, today]
          properties:
            yesterday: &resources {$ref: "#/components/schemas/ResourceFigures"}
            today: *resources
        problems: {type: array, items: {type: string}, description: Sentences that say what to mend.}

    TenantCandidates:
      type: object
      required: [tenant, sites, probes, resources]
      properties:
        tenant: {type: string}
        sites: {type: array, description: The busiest first., items: {$ref: "#/components/schemas/SiteCandidates"}}
        probes: {type: array, items: {$ref: "#/components/schemas/ProbeCandidate"}}
        resources:
          type: array
          description: Namespaces and then hosts, the busiest first. At most 1,000.
          items: {$ref: "#/components/schemas/ResourceCandidate"}

    SiteCandidates:
      type: object
      description: Sources that seem to tell of the same requests.
      required: [name, sources, proxies, proposal]
      properties:
        name: {type: string}
        sources: {type: array, description: The preferred first., items: {$ref: "#/components/schemas/RequestCandidate"}}
        proxies: {type: array, description: The logs and metrics of proxies that have it., items: {type: string}}
        proposal:
          description: Null for an exact rule, which may count anything.
          oneOf: [{$ref: "#/components/schemas/ServiceDeclaration"}, {type: "null"}]

    RequestCandidate:
      type: object
      required: [choice, yesterday, today, problem]
      properties:
        choice: {$ref: "#/components/schemas/RequestChoice"}
        yesterday: *day
        today: *day
        problem: {type: [string, "null"]}

    ResourceCandidate:
      type: object
      required: [name, choice, yesterday, today]
      properties:
        name: {type: string}
        choice: {$ref: "#/components/schemas/ResourceChoice"}
        yesterday: *resources
        today: *resources

    ProbeCandidate:
      type: object
      required: [name, choice, yesterday, today]
      properties:
        name: {type: string, description: The name of the service that it probes.}
        choice: {$ref: "#/components/schemas/ProbeChoice"}
        yesterday: *day
        today: *day
