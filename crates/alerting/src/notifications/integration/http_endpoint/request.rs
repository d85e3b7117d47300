//! What an integration sends to its service.

use outbound::encode_form;
use reqwest::Method;
use serde_json::Value;
use std::time::Duration;

pub struct EndpointRequest {
    pub method: Method,
    /// Replaces the endpoint's URL. Errors show neither its path nor its query.
    pub url: Option<String>,
    /// They replace those of `http_config`. Errors do not show their values.
    pub headers: Vec<(&'static str, String)>,
    pub body: RequestBody,
    /// Credentials in the body or the URL. Errors do not show them, and redirects do not take them to another server.
    pub secrets: Vec<String>,
    /// Includes redirects and the request for a token.
    pub timeout: Option<Duration>,
}

pub enum RequestBody {
    Empty,
    Json(Value),
    Form(Vec<(&'static str, String)>),
}

impl EndpointRequest {
    pub fn json(value: Value) -> EndpointRequest {
        EndpointRequest::post(RequestBody::Json(value))
    }

    pub fn form(pairs: Vec<(&'static str, String)>) -> EndpointRequest {
        EndpointRequest::post(RequestBody::Form(pairs))
    }

    pub fn get() -> EndpointRequest {
        EndpointRequest { method: Method::GET, ..EndpointRequest::post(RequestBody::Empty) }
    }

    fn post(body: RequestBody) -> EndpointRequest {
        EndpointRequest {
            method: Method::POST,
            url: None,
            headers: Vec::new(),
            body,
            secrets: Vec::new(),
            timeout: None,
        }
    }
}

impl RequestBody {
    /// Returns the content type and the content.
    pub(super) fn encode(&self) -> Option<(&'static str, String)> {
        match self {
            RequestBody::Empty => None,
            RequestBody::Json(value) => Some(("application/json", value.to_string())),
            RequestBody::Form(pairs) => Some(encode_form(pairs.iter().map(|(name, value)| (*name, value.as_str())))),
        }
    }
}
