//! Errors of sign-in and of signed tokens. No text contains a token.

use reqwest::StatusCode;
use url::Url;

const MAX_CODE_CHARS: usize = 100;
const MAX_DESCRIPTION_CHARS: usize = 500;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OidcError {
    /// A retry can succeed.
    #[error("the identity provider is not usable: {0}")]
    Unavailable(String),
    #[error("the identity provider refused the sign-in: {0}")]
    Refused(String),
    #[error("the signed token is not valid: no key of its issuer matches its signature")]
    UnknownKey,
    #[error("the signed token is not valid: {0}")]
    Invalid(&'static str),
}

impl OidcError {
    /// From a provider's `error` and `error_description` (RFC 6749, sections 4.1.2.1 and 5.2).
    pub fn refused(code: &str, description: &str) -> OidcError {
        let code = single_line(code, MAX_CODE_CHARS);
        match single_line(description, MAX_DESCRIPTION_CHARS) {
            description if description.is_empty() => OidcError::Refused(code),
            description => OidcError::Refused(format!("{code}: {description}")),
        }
    }

    pub(crate) fn failed_request(url: &Url, status: StatusCode, message: &str) -> OidcError {
        OidcError::Unavailable(match single_line(message, MAX_DESCRIPTION_CHARS) {
            message if message.is_empty() => format!("{url} answered {status} without the expected JSON"),
            message => format!("{url} answered {status}: {message}"),
        })
    }
}

/// A provider's text goes into the log, and Entra's has several lines.
fn single_line(text: &str, max_chars: usize) -> String {
    let text: String = text.chars().take(max_chars).map(|c| if c.is_control() { ' ' } else { c }).collect();
    Vec::from_iter(text.split_whitespace()).join(" ")
}
