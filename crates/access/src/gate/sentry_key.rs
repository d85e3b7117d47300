//! Admits the requests of Sentry's SDKs. These name no tenant and no application, so the key of their DSN gives both.
//!
//! A key may be public, as in a web page. It is therefore the only credential that is read from a URL or a body.

use crate::gate::credential_names::sentry_key_hash;
use crate::gate::error::AccessError;
use crate::gate::middleware::AccessGate;
use crate::gate::route_policy::AccessPolicy;
use axum::body::{Body, Bytes};
use axum::extract::Request;
use axum::middleware::Next;
use axum::response::Response;
use control::credentials::{CredentialKind, SecretToken};
use futures::{StreamExt, stream};
use http::request::Parts;
use sentry::key::{KeyApplication, decode_open_key, find_in_envelope, find_in_request};
use std::time::Duration;
use tenancy::{RequestCaller, TENANT_HEADER, TenantRight};

/// Bound what is read of a body before its sender is known. A compressed error has a few kilobytes.
const MAX_START_BYTES: usize = 64 << 10;
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// Adds the caller and its [`KeyApplication`] to the request, or refuses it.
pub async fn check_sentry_request(gate: &AccessGate, mut parts: Parts, mut body: Body, next: Next) -> Response {
    match authorize_key(gate, &parts, &mut body).await {
        Ok((caller, application)) => {
            parts.extensions.insert(caller);
            parts.extensions.insert(application);
            next.run(Request::from_parts(parts, body)).await
        }
        Err(error) => gate.record_failure(&parts, error).respond_to(&parts),
    }
}

async fn authorize_key(
    gate: &AccessGate,
    request: &Parts,
    body: &mut Body,
) -> Result<(RequestCaller, KeyApplication), AccessError> {
    let key = match find_in_request(&request.headers, &request.uri) {
        Some(key) => key,
        None => find_in_body(gate, request, body).await.ok_or(AccessError::NoSentryKey)?,
    };

    if gate.is_open() {
        let (tenant, application) = decode_open_key(&key).ok_or(AccessError::NoSentryKey)?;
        // Anyone can write such a key. A proxy that authenticates tenants sets the header, which must then decide.
        if request.headers.get(TENANT_HEADER).is_some_and(|names| !names.is_empty()) {
            return Ok((RequestCaller::trusted(&request.headers), application));
        }
        return Ok((RequestCaller::trusted_for(tenant.as_str()), application));
    }

    let secret = SecretToken::parse(&key).ok_or(AccessError::NoSentryKey)?;
    let known = gate.find_by_hash(request, CredentialKind::Token, &sentry_key_hash(&secret)).await?;
    let known = known.ok_or_else(|| AccessError::Unknown(format!("Sentry key {}", secret.id())))?;
    let caller = gate.authorize_known(request, AccessPolicy::Tenant(TenantRight::Write), &known, None)?;
    Ok((caller, KeyApplication(known.record.name.clone())))
}

/// Reads the start of an envelope, and puts it back.
async fn find_in_body(gate: &AccessGate, request: &Parts, body: &mut Body) -> Option<String> {
    let client = gate.identify_client(request);
    if gate.failures.is_limited(client) {
        return None;
    }
    let encoding = sentry::read_encoding(&request.headers)?;

    let mut rest = std::mem::take(body).into_data_stream().fuse();
    let mut start = Vec::new();
    let read_start = async {
        while start.len() < MAX_START_BYTES
            && let Some(data) = rest.next().await
        {
            start.extend_from_slice(&data.ok()?);
        }
        Some(())
    };
    tokio::time::timeout(START_TIMEOUT, read_start).await.ok()??;
    let start = Bytes::from(start);
    *body = Body::from_stream(stream::iter([Ok(start.clone())]).chain(rest));

    // Brotli can fill a window of 16 MiB before it yields the first byte.
    gate.compute
        .poll_fairly(&format!("address {}", client.address), async move { find_in_envelope(&start, encoding) })
        .await
}
