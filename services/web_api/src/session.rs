//! Who the visitor is, and which tenants and other tools the interface offers.

use crate::request::WebRequest;
use axum::Json;
use model::TenantId;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use tenancy::TenantRight;

pub async fn describe_session(WebRequest { backends, caller, .. }: WebRequest) -> Json<Value> {
    let credential = caller.credential();
    let settings = &backends.settings;
    let grants = credential.map(|credential| &credential.grants);
    let mut tenants: BTreeSet<TenantId> = match grants {
        Some(grants) => grants.tenants.keys().cloned().collect(),
        None => [TenantId::anonymous()].into(),
    };
    if grants.is_none_or(|grants| grants.allows_everywhere(TenantRight::Read)) {
        tenants.extend(backends.querier.list_tenants().await);
        tenants.insert(TenantId::ouro());
    }
    tenants.retain(|tenant| caller.has_right(tenant, TenantRight::Read));
    let describe = |tenant| json!({ "name": tenant, "can_manage": caller.has_right(tenant, TenantRight::Manage) });
    let url = |url: &str| (!url.is_empty()).then(|| url.trim_end_matches('/').to_owned());
    Json(json!({
        "version": env!("CARGO_PKG_VERSION"),
        "user": credential.map(|credential| &credential.name),
        "is_admin": grants.is_none_or(|grants| grants.admin),
        "is_exposed": backends.is_exposed,
        "tenants": tenants.iter().map(describe).collect::<Value>(),
        "push_url": url(&settings.push_url),
        "grafana_url": url(&settings.grafana_url),
        "alertmanager_url": url(&settings.alertmanager_url),
    }))
}
