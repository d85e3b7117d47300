//! The silences of Alertmanager's API v2.

use super::request::{RulerRequest, RulerResponse, is_switched_on, json_response};
use crate::error::RulerError;
use crate::sources::saved::{ParsedDocument, SavedAlerting};
use crate::sources::tenant_copy::PreparedDocuments;
use alerting::notifications::SilenceState::{Active, Expired, Pending};
use alerting::notifications::{MatcherSet, Silence};
use axum::response::IntoResponse;
use control::alerting_store::{DocumentChange, DocumentKey};
use model::ByteSize;
use model::clock::unix_millis;
use serde_json::{Value, json};
use std::sync::Arc;
use tenancy::NotificationLimits;

const MAX_SILENCE_SIZE: ByteSize = ByteSize(4 << 10);
/// The newest stay, to be looked up and renewed.
const MAX_EXPIRED_SILENCES: usize = 50;

pub async fn list(request: RulerRequest) -> RulerResponse {
    let filter = MatcherSet::parse_filter(request.parameter("filter")).map_err(RulerError::invalid)?;
    let saved = request.fetch_saved().await?;
    let now = unix_millis();
    let mut silences = sorted(&saved, now);
    silences.retain(|silence| filter.0.iter().all(|matcher| silence.matchers.0.contains(matcher)));
    for (name, state) in [("active", Active), ("pending", Pending), ("expired", Expired)] {
        if !is_switched_on(&request.parameter(name)) {
            silences.retain(|silence| silence.state(now) != state);
        }
    }

    let mut answer = request.new_answer();
    answer.push_raw("[")?;
    for silence in silences {
        answer.begin_item()?;
        answer.push(&silence_json(&saved, silence, now))?;
    }
    answer.push_raw("]")?;
    answer.finish()
}

pub async fn get(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    json_response(silence_json(&saved, find(&saved, &request.path[0])?, unix_millis()))
}

/// Creates or edits a silence. An edit that would change its past expires it, and creates another.
pub async fn set(request: RulerRequest) -> RulerResponse {
    request.check_size(MAX_SILENCE_SIZE)?;
    let now = unix_millis();
    let limits = &request.limits().notifications;
    let posted = Silence::parse(&request.body, Some(limits.max_regex_size)).map_err(RulerError::invalid)?;
    let posted = Silence { updated_at: now, ..posted };
    posted.check(now).map_err(RulerError::invalid)?;
    let created = Silence { id: Some(random_uuid()), starts_at: posted.starts_at.max(now), ..posted.clone() };
    let mut id = None;
    let mut plan = |saved: &SavedAlerting| {
        let edited = posted.id.as_deref().filter(|id| !id.is_empty()).map(|id| find(saved, id)).transpose()?;
        if edited.is_some_and(|edited| edited.can_become(&posted, now)) {
            id = posted.id.clone();
            return Ok(vec![stored(&posted)]);
        }
        id = created.id.clone();
        let replaced = edited.filter(|edited| edited.state(now) != Expired);
        plan_creation(saved, &created, replaced, limits, now)
    };
    request.ruler.inner.documents.change(&request.tenant, prepared([&posted, &created]), &mut plan).await?;
    request.audit("silence set", (id.as_deref().unwrap_or_default(), posted.matchers.texts()));
    json_response(json!({ "silenceID": id }))
}

pub async fn expire(request: RulerRequest) -> RulerResponse {
    let id = &request.path[0];
    let mut plan = |saved: &SavedAlerting| Ok(vec![stored(&find(saved, id)?.expired(unix_millis()))]);
    request.ruler.inner.documents.change(&request.tenant, PreparedDocuments::new(), &mut plan).await?;
    request.audit("silence expired", id);
    Ok(().into_response())
}

/// Expired silences stay compiled, so they are deleted when the others need their room.
fn plan_creation(
    saved: &SavedAlerting,
    created: &Silence,
    replaced: Option<&Silence>,
    limits: &NotificationLimits,
    now: i64,
) -> Result<Vec<DocumentChange>, RulerError> {
    let (expired, current): (Vec<_>, Vec<_>) =
        sorted(saved, now).into_iter().partition(|silence| silence.state(now) == Expired);
    let NotificationLimits { max_silences: limit, max_regex_size, .. } = *limits;
    if replaced.is_none() && current.len() >= limit {
        return Err(RulerError::Invalid(format!(
            "there are {limit} silences, which is the limit (limits.notifications.max_silences)"
        )));
    }
    let before: usize = current.iter().map(|silence| silence.regex_bytes).sum();
    let after = before - replaced.map_or(0, |replaced| replaced.regex_bytes) + created.regex_bytes;
    // A tenant above the limit can still shrink.
    let Some(mut free_bytes) = before.max(max_regex_size.as_usize()).checked_sub(after) else {
        return Err(RulerError::Invalid(format!(
            "the regular expressions of all silences would have {} when compiled; the limit is {max_regex_size} \
             (limits.notifications.max_regex_size)",
            ByteSize(after as u64)
        )));
    };
    let mut has_room = |silence: &Silence| {
        let left = free_bytes.checked_sub(silence.regex_bytes);
        free_bytes = left.unwrap_or(free_bytes);
        left.is_some()
    };
    let mut changes = vec![stored(created)];
    if let Some(replaced) = replaced {
        changes.push(if has_room(replaced) { stored(&replaced.expired(now)) } else { (key(replaced), None) });
    }
    for (newer, old) in expired.into_iter().enumerate() {
        if newer >= MAX_EXPIRED_SILENCES || !has_room(old) {
            changes.push((key(old), None));
        }
    }
    Ok(changes)
}

fn find<'s>(saved: &'s SavedAlerting, id: &str) -> Result<&'s Silence, RulerError> {
    saved.silence(id).ok_or_else(|| RulerError::NotFound("silence not found".into()))
}

/// Active, pending and expired ones, each by how near their next or last change of state is.
fn sorted(saved: &SavedAlerting, now: i64) -> Vec<&Silence> {
    let mut silences = Vec::from_iter(&saved.silences);
    silences.sort_by_key(|silence| {
        let state = silence.state(now);
        let change_at = if state == Pending { silence.starts_at } else { silence.ends_at };
        (state, change_at.abs_diff(now))
    });
    silences
}

fn key(silence: &Silence) -> DocumentKey {
    DocumentKey::Silence { id: silence.id.clone().unwrap_or_default() }
}

fn text(silence: &Silence) -> Arc<str> {
    json!(silence).to_string().into()
}

fn stored(silence: &Silence) -> DocumentChange {
    (key(silence), Some(text(silence)))
}

fn prepared(silences: [&Silence; 2]) -> PreparedDocuments {
    let prepare = |silence| (key(silence), (text(silence), ParsedDocument::Silence(Silence::clone(silence))));
    silences.into_iter().map(prepare).collect()
}

/// Shows the stored text, so a silence reads the same after an upgrade. Earlier versions left out zero decimals.
fn silence_json(saved: &SavedAlerting, silence: &Silence, now: i64) -> Value {
    let stored = saved.documents.get(&key(silence)).and_then(|text| serde_json::from_str(text).ok());
    let mut shown = stored.map_or_else(|| json!(silence), Value::Object);
    shown["status"] = json!({ "state": silence.state(now) });
    shown
}

fn random_uuid() -> String {
    let hex = format!("{:016x}{:016x}", mesh::random_id(), mesh::random_id());
    format!("{}-{}-4{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..])
}

#[cfg(test)]
mod tests {
    use super::*;
    use control::alerting_store::TenantDocuments;

    #[test]
    fn a_silence_is_shown_as_it_was_stored() {
        let text = r#"{"id": "a", "matchers": [{"name": "b", "value": "c"}], "endsAt": "2046-01-01T00:00:00Z"}"#;
        let silence = Silence::parse(text.as_bytes(), None).expect("valid");
        let documents = Arc::new(TenantDocuments { version: 1, texts: vec![(key(&silence), text.into())] });
        let shown = silence_json(&SavedAlerting { documents, ..SavedAlerting::default() }, &silence, 1);
        assert_eq!([&shown["endsAt"], &shown["status"]["state"]], ["2046-01-01T00:00:00Z", "active"]);
    }

    #[test]
    fn silences_are_sorted_as_in_alertmanager() {
        let want = [(0, 20), (5, 30), (11, 90), (12, 13), (1, 9), (2, 8)];
        let silence = |(starts_at, ends_at)| Silence { starts_at, ends_at, ..Silence::default() };
        let saved =
            SavedAlerting { silences: want.into_iter().rev().map(silence).collect(), ..SavedAlerting::default() };
        assert_eq!(Vec::from_iter(sorted(&saved, 10).iter().map(|silence| (silence.starts_at, silence.ends_at))), want);
    }

    #[test]
    fn expired_silences_make_room_for_regular_expressions() {
        let silence =
            |id: &str, ends_at| Silence { id: Some(id.into()), regex_bytes: 1, ends_at, ..Silence::default() };
        let silences = vec![silence("a", 1), silence("b", 2), silence("c", 99), silence("d", 99)];
        let saved = SavedAlerting { silences, ..SavedAlerting::default() };
        for (room, replaced, want) in [
            (5, None, "+new"),
            (4, None, "+new -a"),
            (3, None, "+new -b -a"),
            (2, None, "max_regex_size"),
            (3, Some("c"), "+new +c -b -a"),
            // A tenant above the limit can still edit.
            (1, Some("c"), "+new -c -b -a"),
        ] {
            let limits = NotificationLimits { max_regex_size: ByteSize(room), ..NotificationLimits::default() };
            let replaced = replaced.and_then(|id| saved.silence(id));
            let show = |(key, text): &DocumentChange| match key {
                DocumentKey::Silence { id } => format!("{}{id}", if text.is_some() { "+" } else { "-" }),
                other => panic!("{other:?}"),
            };
            match plan_creation(&saved, &silence("new", 99), replaced, &limits, 10) {
                Ok(changes) => assert_eq!(Vec::from_iter(changes.iter().map(show)).join(" "), want),
                Err(error) => assert!(error.to_string().contains(want), "{error}"),
            }
        }
    }
}
