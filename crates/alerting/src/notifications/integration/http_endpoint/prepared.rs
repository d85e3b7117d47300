//! A request with its credentials, ready to be sent more than once.

use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::integration::redaction::SentSecrets;
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use reqwest::Method;
use reqwest::header::{AUTHORIZATION, HeaderMap, HeaderName, HeaderValue};
use url::Url;

/// Of `http_headers`, and of `proxy_connect_header`.
const MAX_HEADER_VALUES: usize = 100;
/// The client sets them. Others could make one request look like two on a connection that tenants share.
const RESERVED_HEADERS: [&str; 7] =
    ["host", "content-length", "transfer-encoding", "connection", "keep-alive", "upgrade", "expect"];

#[derive(Clone)]
pub struct PreparedRequest {
    pub method: Method,
    pub url: Url,
    /// All are treated as credentials.
    pub headers: HeaderMap,
    pub content_type: Option<&'static str>,
    pub body: Bytes,
    /// Whether the body may have credentials, which a redirect cannot leave out.
    pub has_secret_content: bool,
    pub secrets: SentSecrets,
}

impl PreparedRequest {
    /// `content` is the type and the text of the body.
    pub fn new(method: Method, url: Url, content: Option<(&'static str, String)>) -> PreparedRequest {
        let (content_type, body) = content.unzip();
        PreparedRequest {
            method,
            url,
            headers: HeaderMap::new(),
            content_type,
            body: body.unwrap_or_default().into(),
            has_secret_content: false,
            secrets: SentSecrets::default(),
        }
    }

    pub fn add_secret_content(&mut self, secret: &str) {
        self.secrets.add(secret);
        self.has_secret_content = true;
    }

    pub fn append_header(&mut self, name: &HeaderName, value: &str) -> Result<(), NotificationError> {
        self.secrets.add(value);
        self.headers.append(name, header_value(name, value)?);
        Ok(())
    }

    pub fn set_header(&mut self, name: &str, value: &str) -> Result<(), NotificationError> {
        let name = header_name(name)?;
        self.headers.remove(&name);
        self.append_header(&name, value)
    }

    pub fn set_authorization(&mut self, scheme: &str, credentials: &str) -> Result<(), NotificationError> {
        self.secrets.add(credentials);
        self.headers.insert(AUTHORIZATION, header_value(&AUTHORIZATION, &format!("{scheme} {credentials}"))?);
        Ok(())
    }

    pub fn set_basic_auth(&mut self, user: &str, password: &str) -> Result<(), NotificationError> {
        self.secrets.add(password);
        self.set_authorization("Basic", &BASE64_STANDARD.encode(format!("{user}:{password}")))
    }
}

fn header_name(name: &str) -> Result<HeaderName, NotificationError> {
    name.parse().or_else(|_| invalid(format!("{name:?} is not the name of a header")))
}

pub fn header_value(name: &HeaderName, value: &str) -> Result<HeaderValue, NotificationError> {
    value.trim().parse().or_else(|_| invalid(format!("the value of the header {name} must be a single line")))
}

/// Validates the name of a configured header. `value_count` is that of all headers under `key`.
pub fn configured_header(key: &str, name: &str, value_count: usize) -> Result<HeaderName, NotificationError> {
    if value_count > MAX_HEADER_VALUES {
        return invalid(format!("{key}: there are {value_count} values; the limit is {MAX_HEADER_VALUES}"));
    }
    match header_name(name) {
        Ok(name) if RESERVED_HEADERS.contains(&name.as_str()) => invalid(format!("{key}: {name} cannot be set")),
        parsed => parsed.or_else(|error| invalid(format!("{key}: {error}"))),
    }
}
