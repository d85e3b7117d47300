components:
  schemas:
    PromqlExpression:
      description: A node of a syntax tree. Durations are milliseconds, or 0 if they depend on the times of the query.
      anyOf:
        - $ref: "#/components/schemas/PromqlSelector"
        - $ref: "#/components/schemas/PromqlBinaryOperation"
        - $ref: "#/components/schemas/PromqlLiteral"
        - $ref: "#/components/schemas/PromqlParentheses"
        - $ref: "#/components/schemas/PromqlUnaryOperation"
        - $ref: "#/components/schemas/PromqlSubquery"
        - $ref: "#/components/schemas/PromqlCall"
        - $ref: "#/components/schemas/PromqlAggregation"
    PromqlTimeShift:
      type: object
      required: [offset, timestamp, startOrEnd]
      properties:
        offset: {type: integer}
        timestamp: {type: [integer, "null"], description: The Unix milliseconds of the modifier `@`.}
        startOrEnd: {type: [string, "null"], enum: [start, end, null]}
    PromqlMatcher:
      type: object
      required: [name, type, value]
      properties:
        name: {type: string}
        type: {type: string, enum: ["=", "!=", "=~", "!~"]}
        value: {type: string}
    PromqlSelector:
      allOf:
        - $ref: "#/components/schemas/PromqlTimeShift"
        - type: object
          required: [type, name, matchers, anchored, smoothed]
          properties:
            type: {type: string, enum: [vectorSelector, matrixSelector]}
            name: {type: string}
            matchers: {type: array, items: {$ref: "#/components/schemas/PromqlMatcher"}}
            range: {type: integer, description: Only in a `matrixSelector`.}
            anchored: {type: boolean}
            smoothed: {type: boolean}
    PromqlBinaryOperation:
      type: object
      required: [type, op, lhs, rhs, bool, matching]
      properties:
        type: {const: binaryExpr}
        op: {type: string}
        lhs: {$ref: "#/components/schemas/PromqlExpression"}
        rhs: {$ref: "#/components/schemas/PromqlExpression"}
        bool: {type: boolean}
        matching:
          description: Null if one side is a scalar.
          oneOf: [{$ref: "#/components/schemas/PromqlVectorMatching"}, {type: "null"}]
    PromqlVectorMatching:
      type: object
      required: [card, "on", labels, include, fillValues]
      properties:
        card: {type: string, enum: [one-to-one, many-to-one, one-to-many, many-to-many]}
        "on": {type: boolean}
        labels: {type: array, items: {type: string}}
        include: {type: array, items: {type: string}}
        fillValues:
          type: object
          required: [lhs, rhs]
          properties:
            lhs: {type: [number, "null"]}
            rhs: {type: [number, "null"]}
    PromqlLiteral:
      type: object
      required: [type, val]
      properties:
        type: {type: string, enum: [numberLiteral, stringLiteral]}
        val: {type: string}
    PromqlParentheses:
      type: object
      required: [type, expr]
      properties:
        type: {const: parenExpr}
        expr: {$ref: "#/components/schemas/PromqlExpression"}
    PromqlUnaryOperation:
      type: object
      required: [type, op, expr]
      properties:
        type: {const: unaryExpr}
        op: {type: string}
        expr: {$ref: "#/components/schemas/PromqlExpression"}
    PromqlSubquery:
      allOf:
        - $ref: "#/components/schemas/PromqlTimeShift"
        - type: object
          required: [type, expr, range, step]
          properties:
            type: {const: subquery}
            expr: {$ref: "#/components/schemas/PromqlExpression"}
            range: {type: integer}
            step: {type: integer}
    PromqlCall:
      type: object
      required: [type, func, args]
      properties:
        type: {const: call}
        func:
          type: object
          required: [name, argTypes, variadic, returnType]
          properties:
            name: {type: string}
            argTypes: {type: array, items: {type: string}}
            variadic: {type: integer}
            returnType: {type: string}
        args: {type: array, items: {$ref: "#/components/schemas/PromqlExpression"}}
    PromqlAggregation:
      type: object
      required: [type, op, expr, param, grouping, without]
      properties:
        type: {const: aggregation}
        op: {type: string}
        expr: {$ref: "#/components/schemas/PromqlExpression"}
        param: {oneOf: [{$ref: "#/components/schemas/PromqlExpression"}, {type: "null"}]}
        grouping: {type: array, items: {type: string}}
        without: {type: boolean}
