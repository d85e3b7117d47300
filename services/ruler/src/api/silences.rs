//! The silences of Alertmanager's API v2.

use super::request::{RulerRequest, RulerResponse, json_response};
use crate::error::RulerError;
use crate::runtime::{run_blocking, unix_millis};
use crate::sources::saved::SavedAlerting;
use alerting_store::{DocumentChange, DocumentKey};
use axum::response::IntoResponse;
use model::ByteSize;
use notifications::SilenceState::Expired;
use notifications::{MatcherSet, Silence};
use serde_json::{Value, json};

const MAX_SILENCE_SIZE: ByteSize = ByteSize(4 << 10);
/// The newest stay, to be looked up and renewed.
const MAX_EXPIRED_SILENCES: usize = 50;

pub async fn list(request: RulerRequest) -> RulerResponse {
    let filter = run_blocking(|| MatcherSet::try_from(request.parameter("filter"))).map_err(RulerError::invalid)?;
    let (saved, now) = (request.fetch_saved().await?, unix_millis());
    let has_filter = |silence: &&Silence| filter.0.iter().all(|matcher| silence.matchers.0.contains(matcher));
    json_response(
        sorted(&saved, now).into_iter().filter(has_filter).map(|silence| silence_json(silence, now)).collect(),
    )
}

pub async fn get(request: RulerRequest) -> RulerResponse {
    json_response(silence_json(find(&*request.fetch_saved().await?, &request.path[0])?, unix_millis()))
}

/// Creates or edits a silence. An edit that would change its past expires it, and creates another.
pub async fn set(request: RulerRequest) -> RulerResponse {
    request.check_size(MAX_SILENCE_SIZE)?;
    let posted = run_blocking(|| serde_json::from_slice(&request.body)).map_err(RulerError::invalid)?;
    let (now, limit) = (unix_millis(), request.limits().notifications.max_silences);
    let posted = Silence { updated_at: now, ..posted };
    posted.check(now).map_err(RulerError::invalid)?;
    let mut id = None;
    let plan = |saved: &SavedAlerting| {
        let edited = posted.id.as_deref().filter(|id| !id.is_empty()).map(|id| find(saved, id)).transpose()?;
        if edited.is_some_and(|edited| edited.can_become(&posted, now)) {
            id = posted.id.clone();
            return Ok(vec![stored(&posted)]);
        }
        let (expired, current): (Vec<_>, Vec<_>) =
            sorted(saved, now).into_iter().partition(|silence| silence.state(now) == Expired);
        let replaced = edited.filter(|edited| edited.state(now) != Expired);
        if replaced.is_none() && current.len() >= limit {
            return Err(RulerError::Invalid(format!(
                "there are {limit} silences, which is the limit (limits.notifications.max_silences)"
            )));
        }
        id = Some(random_uuid());
        let mut changes =
            vec![stored(&Silence { id: id.clone(), starts_at: posted.starts_at.max(now), ..posted.clone() })];
        changes.extend(replaced.map(|replaced| stored(&replaced.expired(now))));
        changes.extend(expired.into_iter().skip(MAX_EXPIRED_SILENCES).map(|old| (stored(old).0, None)));
        Ok(changes)
    };
    request.ruler.inner.documents.change(&request.tenant, plan).await?;
    request.audit("silence set", (id.as_deref().unwrap_or_default(), posted.matchers.texts()));
    json_response(json!({ "silenceID": id }))
}

pub async fn expire(request: RulerRequest) -> RulerResponse {
    let id = &request.path[0];
    request
        .ruler
        .inner
        .documents
        .change(&request.tenant, |saved| Ok(vec![stored(&find(saved, id)?.expired(unix_millis()))]))
        .await?;
    request.audit("silence expired", id);
    Ok(().into_response())
}

fn find<'s>(saved: &'s SavedAlerting, id: &str) -> Result<&'s Silence, RulerError> {
    saved.silence(id).ok_or_else(|| RulerError::NotFound("silence not found".into()))
}

/// Active, pending and expired ones, each by how near their end is.
fn sorted(saved: &SavedAlerting, now: i64) -> Vec<&Silence> {
    let mut silences = Vec::from_iter(&saved.silences);
    silences.sort_by_key(|silence| (silence.state(now), silence.ends_at.abs_diff(now)));
    silences
}

fn stored(silence: &Silence) -> DocumentChange {
    (DocumentKey::Silence { id: silence.id.clone().unwrap_or_default() }, Some(json!(silence).to_string().into()))
}

fn silence_json(silence: &Silence, now: i64) -> Value {
    let mut shown = json!(silence);
    shown["status"] = json!({ "state": silence.state(now) });
    shown
}

fn random_uuid() -> String {
    let hex = format!("{:016x}{:016x}", mesh::random_id(), mesh::random_id());
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}
