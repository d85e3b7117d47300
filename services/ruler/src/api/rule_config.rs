//! The rule configuration API of Mimir and Loki, and `PUT`, with which `ouro rules sync` changes many groups at once.

use super::request::{RulerRequest, RulerResponse, yaml_response};
use crate::error::RulerError;
use crate::files::yaml::{self, PathStep};
use crate::files::{GroupText, MAX_NAME_BYTES, NamespaceTexts};
use crate::runtime::run_blocking;
use crate::sources::saved::{SavedAlerting, SavedGroup, namespace_origin};
use crate::storage::QueryTenants;
use alerting_store::{DocumentChange, DocumentKey};
use axum::Json;
use axum::response::IntoResponse;
use http::StatusCode;
use model::{ByteSize, Signal};
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Validated groups with the texts to store.
type NewGroups = BTreeMap<DocumentKey, (SavedGroup, Arc<str>)>;

pub async fn list(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    let mut namespaces: BTreeMap<&str, Vec<&GroupText>> = BTreeMap::new();
    for (_, saved) in saved.groups.iter().filter(|(key, _)| is_addressed(&request, key)) {
        namespaces.entry(&saved.group.file).or_default().push(&saved.written);
    }
    if namespaces.is_empty() && !request.path.is_empty() {
        return Err(not_found(&request));
    }
    yaml_response(run_blocking(|| yaml::to_yaml(&namespaces)))
}

/// Returns the group as it was sent, with its comments.
pub async fn get_group(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    let found = saved.documents.texts.iter().find(|(key, _)| is_addressed(&request, key));
    yaml_response(found.ok_or_else(|| not_found(&request))?.1.to_string())
}

pub async fn set_group(request: RulerRequest) -> RulerResponse {
    let origin =
        namespace_origin(&request.tenant, api_of(&request), &request.path[0], request.ruler.settings().interval);
    let (text, mut groups) = (request.text()?, NewGroups::new());
    run_blocking(|| add_group(&request, &mut groups, SavedGroup::new(origin.parse_group(&text)?, &text), &text))?;
    save(&request, &groups, &|_| false).await
}

/// Replaces each namespace in the body. One without groups is deleted.
pub async fn replace_namespaces(request: RulerRequest) -> RulerResponse {
    let (text, mut groups, mut namespaces) = (request.text()?, NewGroups::new(), Vec::new());
    run_blocking(|| {
        for (namespace, written) in yaml::parse_yaml::<NamespaceTexts>(&text).map_err(RulerError::Invalid)? {
            let origin =
                namespace_origin(&request.tenant, api_of(&request), &namespace, request.ruler.settings().interval);
            for (n, written) in written.into_iter().map(GroupText::merge).enumerate() {
                let group =
                    origin.check_group(&text, &[PathStep::Key(namespace.clone()), PathStep::Index(n)], &written)?;
                let stored = written.to_yaml();
                add_group(&request, &mut groups, SavedGroup { group, written, size_bytes: stored.len() }, &stored)?;
            }
            namespaces.push(namespace);
        }
        Ok::<_, RulerError>(())
    })?;
    let is_replaced = |key: &DocumentKey| match key {
        DocumentKey::RuleGroup { namespace, .. } => namespaces.binary_search(namespace).is_ok(),
        _ => false,
    };
    save(&request, &groups, &is_replaced).await
}

/// Deletes a group or a namespace.
pub async fn delete(request: RulerRequest) -> RulerResponse {
    if !request.fetch_saved().await?.documents.texts.iter().any(|(key, _)| is_addressed(&request, key)) {
        return Err(not_found(&request));
    }
    save(&request, &NewGroups::new(), &|_| true).await
}

fn api_of(request: &RulerRequest) -> Signal {
    if request.parts.uri.path().starts_with("/prometheus/") { Signal::Metrics } else { Signal::Logs }
}

/// Whether the request's path names this group, its namespace, or its API.
fn is_addressed(request: &RulerRequest, key: &DocumentKey) -> bool {
    let DocumentKey::RuleGroup { api, namespace, name } = key else { return false };
    *api == api_of(request) && request.path.iter().zip([namespace, name]).all(|(wanted, own)| wanted == own)
}

/// Grafana looks for these texts.
fn not_found(request: &RulerRequest) -> RulerError {
    RulerError::NotFound(if request.path.len() == 2 { "group does not exist" } else { "no rule groups found" }.into())
}

fn add_group(request: &RulerRequest, groups: &mut NewGroups, saved: SavedGroup, text: &str) -> Result<(), RulerError> {
    let (group, min_interval) = (saved.group.clone(), request.limits().rules.min_interval);
    let refuse =
        |why: &str| Err(RulerError::Invalid(format!("namespace {:.80}, group {:.80}: {why}", group.file, group.name)));
    QueryTenants::from(&*group).authorize(&request.ruler.inner.services.limits)?;
    // Clients resolve dots in paths, and could never address such a group.
    let is_valid = |name: &str| {
        name.len() <= MAX_NAME_BYTES && !matches!(name, "" | "." | "..") && !name.contains(char::is_control)
    };
    if !is_valid(&group.file) || !is_valid(&group.name) {
        return refuse(&format!("a name has 1 to {MAX_NAME_BYTES} bytes, no control characters, and is not . or .."));
    }
    if group.interval < min_interval.min(request.ruler.settings().interval) {
        return refuse(&format!("the interval must be at least {min_interval:?} (limits.rules.min_interval)"));
    }
    let key = DocumentKey::RuleGroup { api: api_of(request), namespace: group.file.clone(), name: group.name.clone() };
    groups.insert(key, (saved, text.into())).map_or(Ok(()), |_| refuse("the name is used twice"))
}

/// Stores `groups`, and deletes other groups at the request's path that `is_replaced`.
async fn save(
    request: &RulerRequest,
    groups: &NewGroups,
    is_replaced: &(dyn Fn(&DocumentKey) -> bool + Sync),
) -> RulerResponse {
    let is_deleted = |key: &DocumentKey| is_addressed(request, key) && is_replaced(key) && !groups.contains_key(key);
    let mut changes: Vec<DocumentChange> = Vec::new();
    let plan = |saved: &SavedAlerting| {
        let kept = saved
            .groups
            .iter()
            .filter(|(key, _)| !is_deleted(key) && !groups.contains_key(key))
            .map(|(_, group)| &**group);
        check_totals(
            request,
            totals(saved.groups.values().map(Arc::as_ref)),
            totals(kept.chain(groups.values().map(|(group, _)| group))),
        )?;
        let deleted =
            saved.documents.texts.iter().filter(|(key, _)| is_deleted(key)).map(|(key, _)| (key.clone(), None));
        changes = deleted.chain(groups.iter().map(|(key, (_, text))| (key.clone(), Some(text.clone())))).collect();
        Ok(changes.clone())
    };
    request.ruler.inner.documents.change(&request.tenant, plan).await?;
    request.ruler.inner.sources.combine();
    for (key, text) in changes {
        if let DocumentKey::RuleGroup { namespace, name, .. } = key {
            request.audit(if text.is_some() { "rules set" } else { "rules removed" }, format!("{namespace}/{name}"));
        }
    }
    Ok((StatusCode::ACCEPTED, Json(json!({ "status": "success", "data": null, "errorType": "", "error": "" })))
        .into_response())
}

/// Returns the number of rules and their size. An empty group has a task too, and counts as one rule.
fn totals<'a>(groups: impl Iterator<Item = &'a SavedGroup>) -> (usize, ByteSize) {
    groups.fold((0, ByteSize(0)), |(rules, size), saved| {
        (rules + saved.group.rules.len().max(1), ByteSize(size.0 + saved.size_bytes as u64))
    })
}

/// A tenant above a limit that was lowered can still shrink.
fn check_totals(
    request: &RulerRequest,
    before: (usize, ByteSize),
    (rules, size): (usize, ByteSize),
) -> Result<(), RulerError> {
    let (tenant, tenancy::RuleLimits { max_rules, max_size, .. }) = (&request.tenant, &request.limits().rules);
    if rules > before.0.max(*max_rules) {
        return Err(RulerError::Invalid(format!(
            "{tenant} would have {rules} rules; the limit is {max_rules} (limits.rules.max_rules)"
        )));
    }
    if size > before.1.max(*max_size) {
        return Err(RulerError::Invalid(format!(
            "{tenant} would have {size} of rules; the limit is {max_size} (limits.rules.max_size)"
        )));
    }
    Ok(())
}
