//! Why a request was refused, and the response in the format that its client reads.

use crate::oidc::OidcError;
use axum::response::{IntoResponse, Redirect, Response};
use control::credentials::CredentialError;
use http::{HeaderValue, Method, StatusCode, header, request};
use model::Reason;
use tenancy::TenancyError;

/// How a client expects an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorFormat {
    Grpc,
    Prometheus,
    Text,
}

impl ErrorFormat {
    pub fn for_request(request: &request::Parts) -> ErrorFormat {
        if http_server::otlp::is_otlp_path(request.uri.path()) {
            // The server turns it into OTLP's form.
            ErrorFormat::Text
        } else if http_server::grpc::is_call(&request.headers) {
            ErrorFormat::Grpc
        } else if request.uri.path().starts_with("/prometheus/") {
            ErrorFormat::Prometheus
        } else {
            ErrorFormat::Text
        }
    }

    pub fn respond(self, reason: Reason, text: &str) -> Response {
        let status = match (self, reason) {
            (ErrorFormat::Grpc, _) => return transport::status::grpc_status(reason, text).into_http(),
            (ErrorFormat::Prometheus, Reason::Timeout) => StatusCode::SERVICE_UNAVAILABLE,
            _ => transport::status::http_status(reason),
        };
        let (content_type, body) = self.write_body(reason, text);
        (status, [(header::CONTENT_TYPE, content_type)], body).into_response()
    }

    /// Returns the content type and the body.
    fn write_body(self, reason: Reason, text: &str) -> (&'static str, String) {
        if self != ErrorFormat::Prometheus {
            return ("text/plain; charset=utf-8", format!("{text}\n"));
        }
        let kind = match reason {
            Reason::Unavailable => "unavailable",
            Reason::Timeout => "timeout",
            _ => "bad_data",
        };
        ("application/json", serde_json::json!({"status": "error", "errorType": kind, "error": text}).to_string())
    }
}

/// Whether a browser would show the response as a page.
pub(crate) fn expects_page(request: &request::Parts) -> bool {
    request.headers.get(header::ACCEPT).is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"))
}

/// No text contains a secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AccessError {
    #[error("this request needs a token: send it as `Authorization: Bearer ouro_…`, or as the password")]
    Missing,
    #[error(
        "the credential is neither a token (ouro_…) nor signed by a configured issuer (access.oidc, access.platform)"
    )]
    Malformed,
    #[error("this request lacks the key of a DSN of this server; get a DSN from \"Send data\" or `ouro tokens dsn`")]
    NoSentryKey,
    #[error("{0} is unknown or was revoked")]
    Unknown(String),
    #[error("{0} has expired")]
    Expired(String),
    /// While its request was under way.
    #[error("{0} has expired or was revoked")]
    Ended(String),
    #[error("too many failed attempts from this address (access.max_failures_per_minute); this one: {0}")]
    TooManyFailures(Box<AccessError>),
    #[error("this token has signed in {0} times within a minute, which is the limit; try again later")]
    TooManySignIns(u32),
    #[error("{0}")]
    Forbidden(String),
    #[error("{0}")]
    BadInput(String),
    #[error("{0}")]
    NotFound(String),
    #[error("the control group, which stores tokens and sessions, is unavailable; try again")]
    ControlUnavailable,
    #[error(transparent)]
    Provider(#[from] OidcError),
    #[error(transparent)]
    Command(#[from] CredentialError),
}

impl From<TenancyError> for AccessError {
    fn from(error: TenancyError) -> AccessError {
        match error {
            TenancyError::Revoked { caller } => AccessError::Ended(caller),
            // An invalid name is no tenant of the credential either.
            other => AccessError::Forbidden(other.to_string()),
        }
    }
}

impl AccessError {
    pub fn reason(&self) -> Reason {
        match self {
            Self::ControlUnavailable | Self::Provider(OidcError::Unavailable(_)) => Reason::Unavailable,
            Self::Missing | Self::Malformed | Self::Unknown(_) | Self::Expired(_) => Reason::Unauthenticated,
            Self::Ended(_) | Self::Provider(_) | Self::Command(CredentialError::AlreadyUsed) => Reason::Unauthenticated,
            Self::NoSentryKey => Reason::Unauthenticated,
            Self::TooManyFailures(_) | Self::TooManySignIns(_) => Reason::OverLimit,
            Self::Forbidden(_) => Reason::Forbidden,
            Self::BadInput(_) => Reason::BadInput,
            Self::NotFound(_) => Reason::NotFound,
            Self::Command(_) => Reason::Unprocessable,
        }
    }

    /// Whether a valid credential would be accepted at once.
    fn needs_credential(&self) -> bool {
        self.reason() == Reason::Unauthenticated || matches!(self, Self::TooManyFailures(_))
    }

    /// Answers with a gRPC status, the way to the sign-in page, Prometheus' JSON, or plain text.
    pub(crate) fn respond_to(self, request: &request::Parts) -> Response {
        let format = ErrorFormat::for_request(request);
        if format == ErrorFormat::Grpc {
            return format.respond(self.reason(), &self.to_string());
        }
        if self.needs_credential() && request.method == Method::GET && expects_page(request) {
            let target = request.uri.path_and_query().map_or("/", |target| target.as_str());
            let next = model::percent::encode_query(target);
            return Redirect::to(&format!("/auth?next={next}")).into_response();
        }
        let (content_type, body) = format.write_body(self.reason(), &self.to_string());
        self.respond_with(content_type, body)
    }

    /// A response with the status and headers of this error.
    pub fn respond_with(&self, content_type: &'static str, body: String) -> Response {
        // Not `Basic`: browsers would ask for a token, and then remember it.
        let challenge = self.needs_credential().then_some((header::WWW_AUTHENTICATE, "Bearer realm=\"Ouro\""));
        let advice = match self.reason() {
            Reason::OverLimit => Some((header::RETRY_AFTER, "60")),
            Reason::Unavailable => Some((header::RETRY_AFTER, "1")),
            _ => None,
        };
        let mut response = (transport::status::http_status(self.reason()), body).into_response();
        for (name, value) in challenge.into_iter().chain(advice).chain([(header::CONTENT_TYPE, content_type)]) {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }
}

impl IntoResponse for AccessError {
    fn into_response(self) -> Response {
        self.respond_with("text/plain; charset=utf-8", format!("{self}\n"))
    }
}
