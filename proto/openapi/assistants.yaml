tags:
  - name: Assistants
    description: The Model Context Protocol.

paths:
  /mcp:
    post:
      operationId: sendMcpMessage
      summary: List or call the tools for assistants
      tags: [Assistants]
      x-traits: [authenticated, errors]
      description: >-
        Streamable HTTP without sessions. A tool needs the right `read` for its tenant, and reports a refusal in its
        result. `X-Scope-OrgID` limits the tools to the tenants that it names.
      requestBody:
        required: true
        description: One message of JSON-RPC, of up to 64 KiB.
        content:
          application/json:
            schema:
              type: object
              required: [jsonrpc, method]
              properties:
                jsonrpc: {const: "2.0"}
                id: {type: [string, integer]}
                method: {type: string}
                params: {type: object}
            example: {jsonrpc: "2.0", id: 1, method: tools/call, params: {name: health}}
      responses:
        "200":
          description: The result, or an error of JSON-RPC.
          content:
            application/json: &reply {schema: {$ref: "#/components/schemas/McpReply"}}
        "202":
          description: The message was a notification.
        "400":
          description: The message or its headers break the protocol.
          content:
            application/json: *reply
            text/plain: {schema: {type: string}}
        "404":
          description: The method is unknown.
          content:
            application/json: *reply
        "415": {$ref: "#/components/responses/UnsupportedMediaType"}

components:
  schemas:
    McpReply:
      type: object
      required: [jsonrpc]
      properties:
        jsonrpc: {const: "2.0"}
        id: {type: [string, integer, "null"]}
        result: {type: object, additionalProperties: true}
        error: {type: object, additionalProperties: true}
