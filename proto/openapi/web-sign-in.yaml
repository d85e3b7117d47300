tags:
  - name: Sign-in
    description: The steps by which browsers get a session. If `access.mode` is `open`, they answer 403.

x-traits:
  sign-in:
    responses:
      "400": {$ref: "#/components/responses/SignInFailed"}
      "401": {$ref: "#/components/responses/SignInFailed"}
      "403": {$ref: "#/components/responses/SignInFailed"}
      "404": {$ref: "#/components/responses/SignInFailed"}
      "415": {$ref: "#/components/responses/UnsupportedMediaType"}
      "422": {$ref: "#/components/responses/Unprocessable"}
      "429": {$ref: "#/components/responses/SignInFailed"}
      "503": {$ref: "#/components/responses/SignInFailed"}

  callback:
    parameters:
      - {name: code, in: query, description: The authorization code., schema: {type: string}}
      - name: state
        in: query
        description: It must match the cookie of the first step, which lasts 15 minutes.
        schema: {type: string}
      - {name: error, in: query, description: Set if the provider rejects the sign-in., schema: {type: string}}
      - {name: error_description, in: query, schema: {type: string}}

paths:
  /auth:
    get:
      operationId: getSignInPage
      summary: Load the page for signing in and managing tokens
      tags: [Sign-in]
      x-traits: [public, errors]
      responses:
        "200":
          description: The page.
          content:
            text/html: {schema: {type: string}}

  /auth/page.js:
    get:
      operationId: getSignInScript
      summary: Load the script of the sign-in page
      tags: [Sign-in]
      x-traits: [public, errors]
      responses:
        "200":
          description: The script.
          content:
            text/javascript: {schema: {type: string}}

  /auth/page.css:
    get:
      operationId: getSignInStyles
      summary: Load the styles of the sign-in page
      tags: [Sign-in]
      x-traits: [public, errors]
      responses:
        "200":
          description: The style sheet.
          content:
            text/css: {schema: {type: string}}

  /auth/token:
    post:
      operationId: signInWithToken
      summary: Sign in with a token or a person's key
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      description: >-
        The session has the rights of the token, and ends with it. A token can have 10 sessions, and sign in 20 times a
        minute. One that can only push cannot sign in.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: "#/components/schemas/SignInForm"}
            example: {token: ouro_TOKEN, next: /ui/}
      responses:
        "200":
          description: The session has begun.
          headers:
            Set-Cookie: {description: The session., schema: {type: string}}
          content:
            application/json:
              schema:
                type: object
                required: [next]
                properties:
                  next: {$ref: "#/components/schemas/NextPage"}

  /auth/link:
    post:
      operationId: signInWithLink
      summary: Sign in with the secret of a link from `ouro login`
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      description: A link works once.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: "#/components/schemas/SignInForm"}
            example: {token: ouro_SECRET}
      responses:
        "303": {$ref: "#/components/responses/SignedIn"}

  /auth/handover:
    post:
      operationId: signInFromPlatform
      summary: Sign in with a JWT that a platform has signed
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      description: Each JWT works once. At least one of its groups must have rights.
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: "#/components/schemas/SignInForm"}
            example: {token: HEADER.CLAIMS.SIGNATURE}
      responses:
        "303": {$ref: "#/components/responses/SignedIn"}

  /auth/invitation:
    post:
      operationId: getInvitation
      summary: Read an invitation without using it up
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: "#/components/schemas/SignInForm"}
            example: {token: ouro_SECRET}
      responses:
        "200":
          description: The open invitation.
          content:
            application/json: {schema: {$ref: "#/components/schemas/Person"}}

  /auth/invitation/accept:
    post:
      operationId: acceptInvitation
      summary: Exchange an invitation for a person's key
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      requestBody:
        required: true
        content:
          application/x-www-form-urlencoded:
            schema: {$ref: "#/components/schemas/SignInForm"}
            example: {token: ouro_SECRET}
      responses:
        "200":
          description: The invitation is used up.
          content:
            application/json:
              schema:
                type: object
                required: [key]
                properties:
                  key: {type: string, description: It is returned only once. Sign in with it at `/auth/token`.}

  /auth/login:
    get:
      operationId: beginOidcSignIn
      summary: Begin to sign in with OpenID Connect
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      parameters:
        - {name: next, in: query, schema: {$ref: "#/components/schemas/NextPage"}}
      responses:
        "303": {description: Redirects to the provider of `access.oidc`.}

  /auth/callback:
    get:
      operationId: finishOidcSignIn
      summary: Return from the OpenID provider
      tags: [Sign-in]
      x-traits: [public, callback, sign-in, errors]
      responses:
        "303": {$ref: "#/components/responses/SignedIn"}

  /auth/github:
    get:
      operationId: beginGithubSignIn
      summary: Begin to sign in with GitHub
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      parameters:
        - {name: next, in: query, schema: {$ref: "#/components/schemas/NextPage"}}
      responses:
        "303": {description: Redirects to GitHub.}

  /auth/github/callback:
    get:
      operationId: finishGithubSignIn
      summary: Return from GitHub
      tags: [Sign-in]
      x-traits: [public, callback, sign-in, errors]
      responses:
        "303": {$ref: "#/components/responses/SignedIn"}

  /auth/logout:
    post:
      operationId: signOut
      summary: End the session of the request's cookie
      tags: [Sign-in]
      x-traits: [public, sign-in, errors]
      responses:
        "204": {$ref: "#/components/responses/Done"}

components:
  responses:
    SignedIn:
      description: The session has begun. Redirects to `next`.
      headers:
        Set-Cookie: {description: The session., schema: {type: string}}
    SignInFailed:
      description: >-
        The step failed, or this way to sign in is not set up. A browser gets the sign-in page with the reason.
      content:
        text/plain: {schema: {type: string}}
        text/html: {schema: {type: string}}

  schemas:
    NextPage:
      type: string
      description: The path to open after signing in. Anything but a path on this server is replaced by `/auth`.
    SignInForm:
      type: object
      required: [token]
      properties:
        token: {type: string, description: "The secret. A link has it at the end of its fragment."}
        next: {$ref: "#/components/schemas/NextPage"}
