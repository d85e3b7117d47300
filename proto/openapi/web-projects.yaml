tags:
  - name: Projects
    description: >-
      The routes of `ouro apply`. An item is one thing that the file of a project declares. Reading or changing it needs
      the rights `read` and `manage` for its tenants. Rules and subscriptions have routes of their own.

paths:
  /api/v1/ouro/project:
    get:
      operationId: getTenantProject
      summary: Show which items of a tenant come from a file
      tags: [Projects]
      x-traits: [read, errors]
      description: >-
        The record names only this tenant. People, groups and status pages are listed only with the right `manage`.
      responses:
        "200":
          description: The project of the tenant, or null.
          content:
            application/json:
              schema:
                type: object
                required: [project]
                properties:
                  project: {anyOf: [{$ref: "#/components/schemas/ProjectRecord"}, {type: "null"}]}

  /api/v1/ouro/projects:
    get:
      operationId: listProjects
      summary: List the projects that the caller manages
      tags: [Projects]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: What a client needs to plan its changes.
          content:
            application/json:
              schema:
                type: object
                required: [projects, tenants, is_administrator]
                properties:
                  projects:
                    type: object
                    description: By name.
                    additionalProperties: {$ref: "#/components/schemas/ProjectRecord"}
                  tenants:
                    type: array
                    description: Those that the caller can read, and that have rows, services, limits or access.
                    items: {type: string}
                  is_administrator: {type: boolean}

  /api/v1/ouro/projects/items:
    get:
      operationId: listProjectItems
      summary: List the present items of one kind, as a file would declare them
      tags: [Projects]
      x-traits: [authenticated, errors]
      description: For the administrator, limits include those from the settings and from a template.
      parameters:
        - name: kind
          in: query
          required: true
          schema: {type: string, enum: [limits, groups, people, services, objectives, dashboards, searches, status_pages]}
          example: services
        - {name: tenant, in: query, description: Needed except for `status_pages`., schema: {type: string}, example: shop}
      responses:
        "200":
          description: The items, whether a file has declared them or not.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [id, content]
                  properties:
                    id: {type: string}
                    content: {$ref: "#/components/schemas/ProjectItemContent"}

  /api/v1/ouro/projects/changes:
    post:
      operationId: changeProjectItems
      summary: Compare items with the present ones, and save those that differ
      tags: [Projects]
      x-traits: [authenticated, errors]
      description: >-
        An item with a mistake, or without the right for it, gets a `problem`. Other items can still be saved, so send a
        dry run first. Only the administrator can change `limits`, `groups` and `access`.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [changes, is_dry_run]
              properties:
                changes:
                  type: array
                  description: Up to 10,000 of one kind, which is not `rules`, `log_rules` or `subscriptions`.
                  items: {$ref: "#/components/schemas/ProjectItemChange"}
                expected_services:
                  type: array
                  description: Pairs of a tenant and a service, which status pages may name before they exist.
                  items: {type: array, items: {type: string}, minItems: 2, maxItems: 2}
                prunes: {type: boolean, description: Otherwise new limits must have each key of the present ones.}
                is_dry_run: {type: boolean, description: "Makes all checks, and saves nothing."}
              additionalProperties: false
            example:
              changes:
                - {key: {kind: limits, tenant: shop, id: ""}, project: shop, content: {retention: {logs: 30d}}}
              is_dry_run: true
      responses:
        "200":
          description: An outcome for each change, in the same order.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/ProjectItemOutcome"}}}

components:
  schemas:
    ProjectItemKey:
      type: object
      required: [kind, id]
      properties:
        kind:
          type: string
          description: >-
            A section of a file, or one of two others. `project` is the record of a project. Deleting `access` takes a
            tenant from all stored tokens, people and groups, and withdraws what it has published.
          enum:
            - project
            - access
            - limits
            - groups
            - people
            - services
            - objectives
            - dashboards
            - searches
            - rules
            - log_rules
            - subscriptions
            - status_pages
        tenant: {type: [string, "null"], description: Null for `project` and `status_pages`.}
        id: {type: string, description: Empty for `limits` and `access`.}
      additionalProperties: false
    ProjectItemContent:
      description: >-
        An item as in its section of a file, with every `tenant` written out. A person or a group is a list of rights.
        A dashboard is the text of its JSON file.
    ProjectItemChange:
      type: object
      required: [key, project]
      properties:
        key: {$ref: "#/components/schemas/ProjectItemKey"}
        project: {type: string, description: People with the same name are the same only within a project.}
        content:
          description: Null deletes the item.
          allOf: [{$ref: "#/components/schemas/ProjectItemContent"}]
      additionalProperties: false
    ProjectItemOutcome:
      type: object
      description: All its fields are null if the item is as wanted.
      required: [before, after, problem, link]
      properties:
        before: {description: Null for a new item.}
        after: {description: Null for a deleted item.}
        problem:
          type: [object, "null"]
          description: "The item was not saved, nor those that are saved together with it."
          required: [text, path]
          properties:
            text: {type: string}
            path:
              type: array
              description: The keys and indexes that lead to the mistake within the item.
              items: {type: string}
        link: {type: [string, "null"], description: That of a new invitation. It is not shown again.}
    ProjectRecord:
      type: object
      description: What the file of a project has declared.
      required: [file, repository, is_by_administrator, tenants, items]
      properties:
        file: {type: string}
        repository: {type: string, description: Pruning leaves alone the projects of other repositories.}
        is_by_administrator: {type: boolean, description: Otherwise a manager has applied it.}
        tenants: {type: array, items: {type: string}}
        items:
          type: array
          description: "Also those that the file has lost, until they are pruned."
          items: {$ref: "#/components/schemas/ProjectItemKey"}
        page_tenants:
          type: object
          description: "The tenants that the file has put on each status page, by its address."
          additionalProperties: {type: array, items: {type: string}}
