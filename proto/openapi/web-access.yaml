tags:
  - name: Access
    description: >-
      Tokens, people, groups and sessions. Times are Unix seconds. If `access.mode` is `open`, these routes answer 403.

paths:
  /api/v1/ouro/whoami:
    get:
      operationId: getCaller
      summary: Show the name and rights of the caller
      tags: [Access]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: The credential of the request.
          content:
            application/json:
              schema:
                type: object
                required: [name, grants]
                properties:
                  name: {type: string}
                  grants: {$ref: "#/components/schemas/AccessGrants"}

  /api/v1/ouro/tokens:
    get:
      operationId: listTokens
      summary: List tokens
      tags: [Access]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: The tokens for all of whose tenants the caller has `manage`.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/CredentialSummary"}}}
    post:
      operationId: createToken
      summary: Create a token
      tags: [Access]
      x-traits: [authenticated, errors]
      description: >-
        For each tenant of the token, the caller needs `manage` and the rights that it grants. Without `expires_in`, the
        token does not expire.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CredentialRequest"}
            example: {name: ci, tenants: [shop], rights: [read], expires_in: "90d"}
      responses:
        "201":
          description: The new token.
          content:
            application/json:
              schema:
                type: object
                required: [id, token, expires]
                properties:
                  id: {type: string}
                  token: {type: string, description: The secret. It is returned only once.}
                  expires: {type: [integer, "null"]}

  /api/v1/ouro/tokens/{id}:
    delete:
      operationId: revokeToken
      summary: Revoke a token
      tags: [Access]
      x-traits: [authenticated, errors]
      description: The caller needs `manage` for all tenants of the token. Its sessions and open invitations end too.
      parameters:
        - $ref: "#/components/parameters/CredentialId"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/v1/ouro/people:
    get:
      operationId: listPeople
      summary: List invited people and open invitations
      tags: [Access]
      x-traits: [authenticated, errors]
      responses:
        "200":
          description: Those for all of whose tenants the caller has `manage`.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Person"}}}
    post:
      operationId: invitePerson
      summary: Invite a person
      tags: [Access]
      x-traits: [authenticated, errors]
      description: >-
        It needs the same rights as creating a token. `expires_in` applies to the link, and is 7 days by default and 30
        at most.
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CredentialRequest"}
            example: {name: Ada, tenants: [shop], rights: [read]}
      responses:
        "201":
          description: The invitation.
          content:
            application/json: {schema: {$ref: "#/components/schemas/IssuedInvitation"}}

  /api/v1/ouro/people/{id}:
    delete:
      operationId: removePerson
      summary: Remove a person, or withdraw an invitation
      tags: [Access]
      x-traits: [authenticated, errors]
      description: >-
        The caller needs `manage` for all tenants of the person. The id of an invitation also removes the person who has
        accepted it. If the caller has invited the same name to a common tenant in the last ten minutes, and that
        invitation is open, it is the person's new link. They then keep their subscriptions and what they have created.
      parameters:
        - $ref: "#/components/parameters/CredentialId"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/v1/ouro/people/{id}/creations:
    get:
      operationId: listCreations
      summary: List all access that a person has or has created
      tags: [Access]
      x-traits: [authenticated, errors]
      parameters:
        - $ref: "#/components/parameters/LeavingPerson"
        - $ref: "#/components/parameters/KeptIds"
      responses:
        "200":
          description: The entries that the caller manages.
          headers: &departureWarnings
            X-Ouro-Warning:
              description: Access that the person may keep although all entries end. It can occur several times.
              schema: {type: string}
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/CreationSummary"}}}
    delete:
      operationId: endCreations
      summary: End all access that a person has or has created
      tags: [Access]
      x-traits: [authenticated, errors]
      parameters:
        - $ref: "#/components/parameters/LeavingPerson"
        - $ref: "#/components/parameters/KeptIds"
      responses:
        "200":
          description: The entries that were ended. Those that the caller does not manage remain.
          headers: *departureWarnings
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/CreationSummary"}}}
        "412":
          description: The person's credentials are still creating new ones. Try again.
          content:
            text/plain: {schema: {type: string}}

  /api/v1/ouro/groups:
    get:
      operationId: listGroups
      summary: List groups
      tags: [Access]
      x-traits: [admin, errors]
      responses:
        "200":
          description: The groups of the settings, then those of the API.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Group"}}}

  /api/v1/ouro/groups/{name}:
    put:
      operationId: saveGroup
      summary: Give a group its rights
      tags: [Access]
      x-traits: [admin, errors]
      description: A group of `access.groups` can only be changed in the settings.
      parameters:
        - $ref: "#/components/parameters/GroupName"
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/GroupRights"}
            example: {tenants: [shop], rights: [read]}
      responses:
        "204": {$ref: "#/components/responses/Done"}
    delete:
      operationId: deleteGroup
      summary: Delete a group
      tags: [Access]
      x-traits: [admin, errors]
      parameters:
        - $ref: "#/components/parameters/GroupName"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "404": {$ref: "#/components/responses/NotFound"}

  /api/v1/ouro/sessions:
    get:
      operationId: listSessions
      summary: List sessions
      tags: [Access]
      x-traits: [admin, errors]
      responses:
        "200":
          description: The sessions that have not expired.
          content:
            application/json: {schema: {type: array, items: {$ref: "#/components/schemas/CredentialSummary"}}}

  /api/v1/ouro/sessions/{id}:
    delete:
      operationId: revokeSession
      summary: End a session
      tags: [Access]
      x-traits: [admin, errors]
      parameters:
        - $ref: "#/components/parameters/CredentialId"
      responses:
        "204": {$ref: "#/components/responses/Done"}
        "404": {$ref: "#/components/responses/NotFound"}

components:
  parameters:
    CredentialId: {name: id, in: path, required: true, schema: {type: string}, example: "3f9c0a1b2d4e5f60"}
    GroupName:
      name: name
      in: path
      required: true
      description: The name that the identity provider gives the group.
      schema: {type: string}
      example: shop-team
    LeavingPerson:
      name: id
      in: path
      required: true
      description: The name of a person, their subject at a provider, or the id of a credential.
      schema: {type: string}
      example: Ada
    KeptIds:
      name: keep
      in: query
      description: The ids of entries to leave out, separated by commas.
      schema: {type: string}

  schemas:
    TenantRight: {type: string, enum: [read, write, edit, manage]}
    RequestedScope:
      type: object
      description: Set exactly one of `tenants`, `all_tenants` and `admin`. With `admin`, leave out `rights`.
      properties:
        tenants: {type: array, items: {type: string}}
        all_tenants: {type: boolean}
        admin: {type: boolean}
        rights: {type: array, items: {$ref: "#/components/schemas/TenantRight"}}
    AccessScope:
      type: object
      required: [tenants, all_tenants, admin, rights]
      properties:
        tenants: {type: array, items: {type: string}}
        all_tenants: {type: boolean, description: Whether the rights hold for every tenant.}
        admin: {type: boolean}
        rights: {type: array, items: {$ref: "#/components/schemas/TenantRight"}}
    AccessGrants:
      type: object
      required: [admin, all_tenants, tenants]
      properties:
        admin: {type: boolean, description: The administrator has all rights for all tenants.}
        all_tenants:
          type: array
          description: Rights for every tenant, including future ones.
          items: {$ref: "#/components/schemas/TenantRight"}
        tenants: {type: object, additionalProperties: {type: array, items: {$ref: "#/components/schemas/TenantRight"}}}
    CredentialRequest:
      allOf:
        - $ref: "#/components/schemas/RequestedScope"
        - type: object
          required: [name]
          properties:
            name: {type: string, minLength: 1}
            expires_in: {type: [string, "null"], description: A duration such as `7d`.}
    CredentialSummary:
      description: A token or a session, without its secret.
      allOf:
        - $ref: "#/components/schemas/AccessScope"
        - type: object
          required: [id, name, groups, created_by, expires, last_used]
          properties:
            id:
              type: [string, "null"]
              description: Null for a token of the settings. The API cannot revoke it, and its use is not recorded.
            name: {type: string}
            groups: {type: array, description: The groups of a person at sign-in., items: {type: string}}
            application: {type: string, description: Only for a Sentry key. It can send nothing but envelopes for it.}
            created_by: {type: string}
            expires: {type: [integer, "null"]}
            last_used: {type: [integer, "null"]}
    Person:
      description: An invited person, or an open invitation.
      allOf:
        - $ref: "#/components/schemas/AccessScope"
        - type: object
          required: [id, name, invited_by, joined, expires, last_used]
          properties:
            id: {type: string}
            name: {type: string}
            invited_by: {type: string}
            joined: {type: [integer, "null"], description: Null for an open invitation.}
            expires: {type: [integer, "null"], description: When the invitation or the person's key expires.}
            last_used: {type: [integer, "null"]}
    IssuedInvitation:
      type: object
      required: [id, link, expires]
      properties:
        id: {type: string}
        link: {type: string, description: "It works once. Without `access.public_url`, it is only a path."}
        expires: {type: integer}
    CreationSummary:
      type: object
      description: A credential or a public link.
      required: [kind, id, name, created_by, last_used]
      properties:
        kind: {type: string, examples: [token, person, public link]}
        id: {type: string}
        name: {type: string}
        created_by: {type: string}
        last_used: {type: [integer, "null"], description: Not recorded for links.}
    GroupRights:
      allOf:
        - $ref: "#/components/schemas/RequestedScope"
        - type: object
          properties:
            template: {type: [string, "null"], description: The entry of `limit_templates` for its tenants.}
    Group:
      allOf:
        - $ref: "#/components/schemas/AccessScope"
        - type: object
          required: [name, template, from_settings]
          properties:
            name: {type: string}
            template: {type: [string, "null"]}
            from_settings: {type: boolean, description: Whether it is defined in `access.groups`.}
