//! The client side of OpenID Connect, and of GitHub's OAuth.
//!
//! - `issuer` finds a provider's endpoints and keys, and caches them.
//! - `signed_token` verifies a JSON Web Token with these keys. `ring_verifier` checks its signature.
//! - `code_flow` signs a person in: authorization code with PKCE, `state` and `nonce`.
//! - `github` does the same without an ID token.

mod code_flow;
mod error;
mod github;
mod issuer;
mod ring_verifier;
mod signed_token;
#[cfg(test)]
mod tests;

pub use code_flow::{OidcClient, SignInAttempt};
pub use error::OidcError;
pub use github::{GithubAccount, GithubClient};
pub use issuer::TokenIssuer;
pub use signed_token::{CLOCK_SKEW_SECONDS, TokenClaims, unverified_issuer};
