//! The applications whose tiles a tenant has dismissed. A tile returns when its application sends data again.

use crate::api::documents::{TenantDocuments, decode};
use crate::api::error::WebError;
use crate::api::request::WebRequest;
use axum::Json;
use axum::body::Bytes;
use axum::http::StatusCode;
use control::catalog::object_name::DISMISSAL_FOLDER;
use model::clock::unix_millis;
use serde::Deserialize;
use std::collections::BTreeMap;

/// All dismissals of a tenant are one document.
const DOCUMENT_ID: &str = "applications";
const MAX_DISMISSALS: usize = 500;
const MAX_NAME_BYTES: usize = 2048;

/// The Unix second of each dismissal, by the name of the application.
type DismissalTimes = BTreeMap<String, i64>;

#[derive(Deserialize)]
struct DismissalChange {
    application: String,
    is_dismissed: bool,
}

pub async fn list_dismissals(request: WebRequest) -> Result<Json<DismissalTimes>, WebError> {
    // The document can have megabytes, and a listing charges it before it is read.
    let all =
        request.readable_documents(DISMISSAL_FOLDER)?.list(&request.memory, |_, times: DismissalTimes| times).await?;
    Ok(Json(all.into_iter().flat_map(|document| document.content).collect()))
}

pub async fn change_dismissal(request: WebRequest, json: Bytes) -> Result<StatusCode, WebError> {
    let documents = request.editable_documents(DISMISSAL_FOLDER)?;
    let change: DismissalChange = decode(&json)?;
    if !(1..=MAX_NAME_BYTES).contains(&change.application.len()) {
        return Err(WebError::Invalid(format!("the name of an application has 1 to {MAX_NAME_BYTES} bytes")));
    }
    let turn = request.backends.write_locks.for_folder(format!("{DISMISSAL_FOLDER} of {}", documents.tenant));
    let _turn = turn.lock().await;
    let mut dismissals = read_dismissals(&documents).await?;
    apply_change(&mut dismissals, change, unix_millis() / 1000);
    documents.write_within_quota(DOCUMENT_ID, serde_json::to_vec(&dismissals)?.into()).await?;
    Ok(StatusCode::NO_CONTENT)
}

pub async fn read_dismissals(documents: &TenantDocuments) -> Result<DismissalTimes, WebError> {
    documents.read(DOCUMENT_ID).await?.map_or_else(|| Ok(DismissalTimes::new()), |json| decode(&json))
}

/// The oldest dismissal makes room. Its tile has most likely expired.
fn apply_change(dismissals: &mut DismissalTimes, change: DismissalChange, now: i64) {
    dismissals.remove(&change.application);
    if !change.is_dismissed {
        return;
    }
    let oldest = dismissals.iter().min_by_key(|(_, time)| **time).map(|(name, _)| name.clone());
    if let Some(oldest) = oldest.filter(|_| dismissals.len() >= MAX_DISMISSALS) {
        dismissals.remove(&oldest);
    }
    dismissals.insert(change.application, now);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_dismissals_are_kept() {
        let mut dismissals = DismissalTimes::new();
        let change = |number: i64, is_dismissed| DismissalChange { application: number.to_string(), is_dismissed };
        (0..600).for_each(|number| apply_change(&mut dismissals, change(number, true), number));
        apply_change(&mut dismissals, change(100, false), 600);
        assert_eq!((dismissals.len(), dismissals.values().min()), (MAX_DISMISSALS - 1, Some(&101)));
    }
}
