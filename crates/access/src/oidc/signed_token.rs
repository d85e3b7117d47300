//! Verifies JSON Web Tokens, and reads their claims.

use crate::oidc::error::OidcError;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::{Jwk, PublicKeyUse};
use jsonwebtoken::{DecodingKey, Validation};
use serde::Deserialize;
use serde_json::Value;

/// How much the clocks of an issuer and of Ouro may differ.
pub const CLOCK_SKEW_SECONDS: u64 = 60;

/// The claims of a verified token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TokenClaims(pub(crate) Value);

impl TokenClaims {
    /// The issuer's unique id of the person.
    pub fn subject(&self) -> &str {
        self.text("sub").unwrap_or_default()
    }

    /// A name for people to read. Its owner may be able to choose it, so it must not decide about rights.
    pub fn display_name(&self) -> &str {
        self.text("preferred_username").or(self.text("email")).unwrap_or(self.subject())
    }

    /// The last Unix second in which the token is accepted.
    pub fn expires(&self) -> u64 {
        (self.0["exp"].as_f64().unwrap_or(0.0).ceil() as u64).saturating_add(CLOCK_SKEW_SECONDS)
    }

    /// The texts of a claim that is a text or a list. `a.b` also finds a nested claim. `email` counts only if the
    /// issuer has verified it.
    pub fn values(&self, claim: &str) -> Vec<&str> {
        if claim == "email" && self.0["email_verified"] != true {
            return Vec::new();
        }
        match self.0.get(claim).unwrap_or_else(|| claim.split('.').fold(&self.0, |value, key| &value[key])) {
            Value::Array(items) => items.iter().filter_map(Value::as_str).collect(),
            other => other.as_str().into_iter().collect(),
        }
    }

    /// Whether the issuer left a claim out because it has too many values. Entra does so above 200 groups.
    pub fn has_overage(&self, claim: &str) -> bool {
        !self.0["_claim_names"][claim].is_null() || (claim == "groups" && !self.0["hasgroups"].is_null())
    }

    pub(crate) fn text(&self, claim: &str) -> Option<&str> {
        self.0[claim].as_str()
    }
}

/// The issuer that a token names. It only serves to choose among the configured issuers.
pub fn unverified_issuer(token: &str) -> Option<String> {
    let claims: Value = jsonwebtoken::dangerous::insecure_decode_claims(token).ok()?;
    claims["iss"].as_str().map(str::to_owned)
}

/// The public keys of an issuer, with their ids.
pub(crate) struct SigningKeys(Vec<(Option<String>, DecodingKey)>);

impl SigningKeys {
    /// Reads a JSON Web Key Set. Skips keys for encryption and of unknown types.
    pub fn from_json(set: &Value) -> Option<SigningKeys> {
        crate::oidc::ring_verifier::install();
        let keys = set["keys"].as_array()?.iter().filter_map(|key| Jwk::deserialize(key).ok());
        let signing = keys.filter(|key| key.common.public_key_use != Some(PublicKeyUse::Encryption));
        Some(SigningKeys(
            signing.filter_map(|key| Some((key.common.key_id.clone(), DecodingKey::from_jwk(&key).ok()?))).collect(),
        ))
    }

    pub fn verify(&self, token: &str, issuer: &str, audiences: &[String]) -> Result<TokenClaims, OidcError> {
        let header = jsonwebtoken::decode_header(token).map_err(|error| describe_error(error.kind()))?;
        let mut validation = Validation::new(header.alg);
        validation.set_required_spec_claims(&["exp", "iss", "aud", "sub"]);
        validation.set_issuer(&[issuer]);
        validation.set_audience(audiences);
        (validation.validate_nbf, validation.leeway) = (true, CLOCK_SKEW_SECONDS);
        for (id, key) in &self.0 {
            let is_other_key = id.is_some() && header.kid.is_some() && *id != header.kid;
            if is_other_key || !key.family().algorithms().contains(&header.alg) {
                continue;
            }
            match jsonwebtoken::decode(token, key, &validation) {
                Ok(verified) => return Ok(TokenClaims(verified.claims)),
                Err(error) if *error.kind() == ErrorKind::InvalidSignature => {}
                Err(error) => return Err(describe_error(error.kind())),
            }
        }
        Err(OidcError::UnknownKey)
    }
}

fn describe_error(kind: &ErrorKind) -> OidcError {
    OidcError::Invalid(match kind {
        ErrorKind::ExpiredSignature => "it has expired",
        ErrorKind::ImmatureSignature => "its time has not begun",
        ErrorKind::InvalidIssuer => "it is from another issuer",
        ErrorKind::InvalidAudience => "it is for another audience (access.oidc.audiences, access.platform.audience)",
        ErrorKind::MissingRequiredClaim(_) => "it lacks one of exp, iss, aud and sub",
        _ => "it is malformed",
    })
}
