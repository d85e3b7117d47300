//! The objectives of a tenant's applications, and what is left of their error `budgets`.

pub mod budgets;
pub mod cache;

use crate::api::documents::{TenantDocuments, decode};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use control::catalog::object_name::DISMISSAL_FOLDER;
use insights::{AvailabilityObjective, TenantObjectives};
use model::TenantId;
use objects::ObjectStorage;
use serde::{Deserialize, Serialize};

/// All objectives of a tenant are one document, beside its dismissals.
const DOCUMENT_ID: &str = "objectives";
const MAX_OBJECTIVES: usize = 200;
const MAX_NAME_BYTES: usize = 256;
const MIN_PERCENT: f64 = 90.0;
const MAX_DAYS: u16 = 90;

#[derive(Serialize, Deserialize)]
pub struct ObjectiveDocument {
    objectives: TenantObjectives,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ObjectiveChange {
    application: String,
    /// Only an explicit null removes it.
    #[serde(deserialize_with = "Option::deserialize")]
    objective: Option<AvailabilityObjective>,
}

/// Takes one request to the bucket. The caller checks the right to read the tenant.
pub async fn read_objectives(store: &ObjectStorage, tenant: &TenantId) -> Result<TenantObjectives, WebError> {
    match TenantDocuments::new(store, DISMISSAL_FOLDER, tenant).read(DOCUMENT_ID).await? {
        Some(json) => Ok(decode::<ObjectiveDocument>(&json)?.objectives),
        None => Ok(TenantObjectives::new()),
    }
}

pub async fn list_objectives(request: WebRequest) -> Result<Json<ObjectiveDocument>, WebError> {
    let tenant = request.readable_tenant("objectives")?;
    Ok(Json(ObjectiveDocument { objectives: read_objectives(&request.backends.store, &tenant).await? }))
}

pub async fn change_objective(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let documents = request.editable_documents(DISMISSAL_FOLDER)?;
    let change = decode(&json)?;
    let turn = request.backends.write_locks.for_folder(format!("{DISMISSAL_FOLDER} of {}", documents.tenant));
    let _turn = turn.lock().await;

    let mut objectives = read_objectives(&request.backends.store, &documents.tenant).await?;
    apply_change(&mut objectives, change)?;
    documents.write_within_quota(DOCUMENT_ID, serde_json::to_vec(&ObjectiveDocument { objectives })?.into()).await?;
    request.backends.objectives.invalidate(&documents.tenant);
    Ok(StatusCode::NO_CONTENT)
}

fn apply_change(objectives: &mut TenantObjectives, change: ObjectiveChange) -> Result<(), WebError> {
    let ObjectiveChange { application, objective } = change;
    if !(1..=MAX_NAME_BYTES).contains(&application.len()) {
        return Err(WebError::Invalid(format!("the name of the application must have 1 to {MAX_NAME_BYTES} bytes")));
    }
    let Some(objective) = objective else {
        objectives.remove(&application);
        return Ok(());
    };

    let max_percent = AvailabilityObjective::STRICTEST.percent;
    if !(MIN_PERCENT..=max_percent).contains(&objective.percent) || !(1..=MAX_DAYS).contains(&objective.days) {
        let allowed = format!("{MIN_PERCENT} to {max_percent} percent over 1 to {MAX_DAYS} days");
        return Err(WebError::Invalid(format!("an objective is {allowed}")));
    }
    if objectives.len() >= MAX_OBJECTIVES && !objectives.contains_key(&application) {
        return Err(WebError::Invalid(format!("a tenant can have {MAX_OBJECTIVES} objectives; remove some first")));
    }
    objectives.insert(application, objective);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};

    fn is_accepted(objectives: &mut TenantObjectives, application: &str, objective: &Value) -> bool {
        let body = json!({"application": application, "objective": objective}).to_string();
        decode(body.as_bytes()).and_then(|change| apply_change(objectives, change)).is_ok()
    }

    #[test]
    fn objectives_are_checked_and_bounded() {
        let all = &mut TenantObjectives::new();
        let valid = &json!({"percent": 99.999, "days": 90});
        for (percent, days) in [(100.0, 30), (0.999, 30), (f64::NAN, 30), (99.0, 0), (99.0, 91), (99.0, -1)] {
            assert!(!is_accepted(all, "shop", &json!({"percent": percent, "days": days})), "{percent} {days}");
        }
        assert!(!is_accepted(all, "", valid));
        assert!(!is_accepted(all, &"x".repeat(MAX_NAME_BYTES + 1), valid));
        assert!(decode::<ObjectiveChange>(br#"{"application": "shop"}"#).is_err());

        for number in 0..MAX_OBJECTIVES {
            assert!(is_accepted(all, &number.to_string(), valid));
        }
        assert!(!is_accepted(all, "more", valid));
        assert!(is_accepted(all, "1", valid));
        assert!(is_accepted(all, "1", &Value::Null));
        assert!(is_accepted(all, "more", valid));
    }
}
