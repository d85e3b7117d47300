paths:
  /doctor:
    get:
      operationId: getInstallationFacts
      summary: Collect the facts that `ouro doctor` checks
      tags: [Cluster status]
      x-traits: [admin, errors]
      parameters:
        - {name: tenant, in: query, description: The only tenant to search. The default is all., schema: {type: string}}
      responses:
        "200":
          description: The facts, without findings.
          content:
            application/json: {schema: {$ref: "#/components/schemas/InstallationFacts"}}

components:
  schemas:
    InstallationFacts:
      type: object
      required: [ring, processes, catalog, tenants, clock]
      properties:
        ring:
          description: Null for a single process.
          oneOf: [{$ref: "#/components/schemas/RingFacts"}, {type: "null"}]
        processes: {type: array, items: {$ref: "#/components/schemas/ProcessFacts"}}
        catalog:
          type: object
          properties:
            Ok: {$ref: "#/components/schemas/CatalogFacts"}
            Err: {type: string, description: Why the catalog was not read.}
          minProperties: 1
          maxProperties: 1
        tenants:
          type: object
          properties:
            Ok: {$ref: "#/components/schemas/TenantFacts"}
            Err: {type: string, description: Why the tenants were not searched.}
          minProperties: 1
          maxProperties: 1
        clock: {$ref: "#/components/schemas/ClockSpan"}
    ClockSpan:
      type: object
      description: When a process worked on the request, in Unix milliseconds of its own clock.
      required: [start_ms, end_ms]
      properties:
        start_ms: {type: integer}
        end_ms: {type: integer}
    RingFacts:
      type: object
      description: A part of the response of `/ring`.
      required: [members, groups, silent, feature_version, slow_disks]
      properties:
        members:
          type: object
          required: [live, down, conflicts]
          properties:
            live: {type: array, items: {$ref: "#/components/schemas/MemberFacts"}}
            down:
              type: array
              items:
                type: object
                required: [member]
                properties:
                  member: {$ref: "#/components/schemas/MemberFacts"}
            conflicts:
              type: array
              items:
                type: object
                required: [kept, hidden]
                properties:
                  kept: {$ref: "#/components/schemas/MemberFacts"}
                  hidden: {$ref: "#/components/schemas/MemberFacts"}
        groups: {type: array, items: {$ref: "#/components/schemas/RaftGroupFacts"}}
        silent: {type: array, items: {type: string}}
        feature_version: {type: integer}
        slow_disks: {type: object, additionalProperties: {type: integer}}
    ProcessFacts:
      type: object
      description: A live member, or the single process.
      required: [name, role, report, clock]
      properties:
        name: {type: string}
        role: {oneOf: [{$ref: "#/components/schemas/MemberRole"}, {type: "null"}]}
        report:
          type: object
          properties:
            Ok: {$ref: "#/components/schemas/ProcessReport"}
            Err:
              description: Why the report is missing.
              anyOf:
                - {type: string, enum: [starting_or_stopping]}
                - type: object
                  required: [no_answer]
                  properties:
                    no_answer: {type: string}
          minProperties: 1
          maxProperties: 1
        clock:
          type: object
          description: Bounds of its clock's offset from that of the process that collected the facts.
          required: [min_ms, max_ms]
          properties:
            min_ms: {type: integer}
            max_ms: {type: integer}
    ProcessReport:
      type: object
      required:
        [release, clock, unready_reason, faults, damaged_parts, metrics, increases, is_flush_stalled, certificates,
         certificate_errors, refusals, is_open_to_network, wanted_replicas]
      properties:
        release: {type: string}
        clock: {$ref: "#/components/schemas/ClockSpan"}
        unready_reason: {type: [string, "null"]}
        faults:
          type: array
          items:
            type: object
            required: [name, summary, cause]
            properties:
              name: {type: string, description: The label of `ouro_fault`.}
              summary: {type: string}
              cause: {type: string}
        damaged_parts:
          type: array
          items:
            type: object
            required: [object, tenant, signal, from, to, condition, unreadable_rows]
            properties:
              object: {type: string}
              tenant: {type: string}
              signal: {type: string}
              from: {type: string}
              to: {type: string}
              condition: {type: string}
              unreadable_rows: {type: integer}
        metrics:
          type: object
          description: Some of its metrics by name, each summed over its labels.
          additionalProperties: {type: number}
        increases:
          type: object
          description: How much the counters among them rose in the last hour.
          additionalProperties: {type: number}
        is_flush_stalled:
          type: boolean
          description: Whether it has had rows to flush for an hour, and has flushed none.
        jobs:
          type: array
          description: Its periodic jobs.
          items:
            type: object
            required: [name, subjects, turns, lag_seconds, failing_subjects, longest_failure]
            properties:
              name: {type: string}
              subjects: {type: integer, description: "The tenants, pages or other subjects that the process owns."}
              turns: {type: integer, description: How often it has worked on a subject since its start.}
              lag_seconds: {type: integer, description: How long the oldest unfinished work has been due.}
              failing_subjects: {type: integer}
              longest_failure:
                type: [object, "null"]
                required: [subject, seconds, error]
                properties:
                  subject: {type: string}
                  seconds: {type: integer, description: From the first to the last of its failures in a row.}
                  error: {type: string}
        certificates:
          type: array
          items:
            type: object
            required: [used_for, remaining_seconds]
            properties:
              used_for: {type: string, enum: [member, authority, https]}
              remaining_seconds: {type: integer, description: Negative after it has expired.}
        certificate_errors:
          type: array
          description: Why certificate files cannot be loaded now.
          items: {type: string}
        refusals: {type: array, items: {$ref: "#/components/schemas/Refusal"}}
        is_open_to_network: {type: boolean}
        wanted_replicas:
          type: [integer, "null"]
          description: The setting `ingester.placement.replicas` of an ingester in a cluster.
    CatalogFacts:
      type: object
      required: [oldest_segment_seconds, series]
      properties:
        oldest_segment_seconds:
          type: [integer, "null"]
          description: The age of the oldest segment that is not merged.
        series:
          type: array
          description: The tenants that have a limit of series.
          items:
            type: object
            required: [tenant, series, limit]
            properties:
              tenant: {type: string}
              series: {type: integer, description: The most series that were flushed at once today.}
              limit: {type: integer}
        gaps:
          type: array
          description: The first gaps of the catalog. Each is a pair of the object's name and a description.
          items: {type: array, items: {type: string}}
        further_gaps: {type: integer, description: The number of gaps that are not listed.}
    TenantFacts:
      type: object
      required: [count, skipped, agents, unknown]
      properties:
        count: {type: integer, description: The number of tenants to search.}
        skipped: {type: integer, description: How many were left when the time ran out.}
        agents:
          type: array
          description: The tenants with metrics of agents, or with an error.
          items:
            type: object
            required: [tenant, live, symptoms, error]
            properties:
              tenant: {type: string}
              live: {type: integer, description: Agents with samples in the last minutes.}
              symptoms: {type: array, items: {$ref: "#/components/schemas/AgentSymptom"}}
              error: {type: [string, "null"], description: Why these facts are incomplete.}
        unknown:
          type: array
          description: The names under `tenants` in the settings that have no rows.
          items: {type: string}
    AgentSymptom:
      type: object
      required: [kind, count, worst]
      properties:
        kind: {type: string, enum: [silent, queue_age, queue_full, unread_bytes, lost_rows, failing_sources]}
        count: {type: integer, description: The number of cases. `worst` lists a few.}
        worst:
          type: array
          items:
            type: object
            required: [agent, value]
            properties:
              agent: {type: string}
              value: {type: integer}
