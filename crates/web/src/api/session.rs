//! Who the visitor is, and which tenants and other tools the interface offers.

use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::http::HeaderMap;
use serde_json::{Value, json};
use tenancy::TenantRight;

pub async fn describe_session(request: WebRequest) -> Result<(HeaderMap, Json<Value>), WebError> {
    let WebRequest { backends, caller, .. } = &request;
    let settings = &backends.settings;
    let grants = request.grants()?;
    let (tenants, headers) = request.list_readable_tenants().await?;

    let describe = |tenant| {
        json!({
            "name": tenant,
            "can_edit": grants.allows(tenant, TenantRight::Edit),
            "can_manage": grants.allows(tenant, TenantRight::Manage),
        })
    };
    let url = |url: &str| (!url.is_empty()).then(|| url.trim_end_matches('/').to_owned());
    let session = json!({
        "version": env!("CARGO_PKG_VERSION"),
        "user": caller.credential().map(|credential| &credential.name),
        "is_admin": grants.admin,
        "is_exposed": backends.is_exposed,
        "tenants": tenants.iter().map(describe).collect::<Value>(),
        "push_url": url(&settings.push_url),
        "grafana_url": url(&settings.grafana_url),
        "alertmanager_url": url(&settings.alertmanager_url),
        "suggestions": settings.suggestions,
    });
    Ok((headers, Json(session)))
}
