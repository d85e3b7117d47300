//! The rule configuration API of Mimir and Loki, and `PUT`, with which `ouro rules sync` changes many groups at once.

mod read_only;
mod totals;

use super::request::{RulerRequest, RulerResponse, yaml_response};
use crate::error::RulerError;
use crate::files::yaml::{PathStep, read_groups};
use crate::files::{GroupOrigin, GroupText, MAX_GROUP_REGEX_SIZE, MAX_NAME_BYTES, NamespaceTexts};
use crate::group::{RuleGroup, find_name_conflicts};
use crate::sources::saved::{ParsedDocument, SavedAlerting, SavedGroup, namespace_origin};
use crate::sources::tenant_copy::PreparedDocuments;
use crate::storage::QueryTenants;
use axum::Json;
use axum::response::IntoResponse;
use control::alerting_store::{DocumentChange, DocumentKey};
use http::StatusCode;
use model::{ByteSize, RuleLanguage};
use read_only::find_read_only_groups;
use serde::de::DeserializeOwned;
use serde_json::json;
use settings::yaml::{self, YamlLimits, YamlNode, YamlProblem};
use std::collections::BTreeMap;
use std::sync::Arc;
use totals::{RuleQuota, RuleTotals};

/// A group of a request that is not validated yet.
struct SentGroup<'r> {
    namespace: &'r str,
    /// Its place in the body. Empty if it is the body, which is then stored as it is.
    path: Vec<PathStep>,
    /// The whole body, for the lines of mistakes.
    document: YamlNode,
    written: GroupText,
}

/// Validated groups, and the same with the texts to store.
#[derive(Default)]
struct NewGroups {
    groups: Vec<Arc<SavedGroup>>,
    prepared: PreparedDocuments,
}

pub async fn list(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    let read_only = find_read_only_groups(&request)?;

    let mut namespaces: BTreeMap<&str, Vec<&GroupText>> = BTreeMap::new();
    for (_, saved) in saved.groups.iter().filter(|(key, _)| is_addressed(&request, key)) {
        namespaces.entry(&saved.group.file).or_default().push(&saved.written);
    }
    for group in &read_only {
        namespaces.entry(&group.namespace).or_default().push(&group.text);
    }

    if namespaces.is_empty() && !request.path.is_empty() {
        return Err(not_found(&request));
    }
    yaml_response(yaml::to_string(&namespaces))
}

/// Returns the group as it was sent, with its comments.
pub async fn get_group(request: RulerRequest) -> RulerResponse {
    let documents = request.fetch_texts().await?;
    let read_only = find_read_only_groups(&request)?;
    match documents.texts.iter().find(|(key, _)| is_addressed(&request, key)) {
        Some((_, text)) => yaml_response(text.to_string()),
        None => yaml_response(read_only.first().ok_or_else(|| not_found(&request))?.text.to_yaml()),
    }
}

pub async fn set_group(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    let text = request.text()?;
    let namespace = &*request.path[0];
    let quota = RuleQuota::new(&request, &saved);
    quota.check(RuleTotals { size_bytes: text.len(), ..RuleTotals::default() })?;
    let (written, document) =
        parse_body::<GroupText>(&text, &quota).map_err(|why| origin(&request, namespace).failure(why))?;
    let sent = SentGroup { namespace, path: Vec::new(), document, written };

    // A saved copy would run beside the original.
    let read_only = find_read_only_groups(&request)?;
    if let Some(original) = read_only.iter().find(|group| group.text.name == sent.written.name)
        && !saved.groups.contains_key(&sent.key(&request))
    {
        return Err(original.refuse_change());
    }
    save(&request, &saved, &text, vec![sent], &|_| false).await
}

/// Replaces each namespace in the body. One without groups is deleted. A `POST` only checks the body.
pub async fn replace_namespaces(request: RulerRequest) -> RulerResponse {
    let saved = request.fetch_saved().await?;
    let text = request.text()?;
    let (body, document) =
        parse_body::<NamespaceTexts>(&text, &RuleQuota::new(&request, &saved)).map_err(RulerError::Invalid)?;
    let (namespaces, groups): (Vec<_>, Vec<_>) = body.into_iter().unzip();
    let mut sent = Vec::new();
    for (namespace, groups) in namespaces.iter().zip(groups) {
        for (n, written) in groups.into_iter().enumerate() {
            // Each group has copies of its namespace.
            check_name(namespace, &written, namespace)?;
            let path = vec![PathStep::Key(namespace.clone()), PathStep::Index(n)];
            sent.push(SentGroup { namespace, path, document: document.clone(), written });
        }
    }
    let is_replaced = |key: &DocumentKey| match key {
        DocumentKey::RuleGroup { namespace, .. } => {
            is_addressed(&request, key) && namespaces.binary_search(namespace).is_ok()
        }
        _ => false,
    };
    save(&request, &saved, &text, sent, &is_replaced).await
}

/// Deletes a group or a namespace.
pub async fn delete(request: RulerRequest) -> RulerResponse {
    let read_only = find_read_only_groups(&request)?;
    let deleted = request.ruler.inner.documents.delete(&request.tenant, &|key| is_addressed(&request, key)).await?;
    if deleted.is_empty() {
        return Err(match read_only.first() {
            Some(group) => group.refuse_change(),
            None => not_found(&request),
        });
    }
    accepted(&request, deleted.into_iter().map(|key| (key, None)).collect())
}

fn api_of(request: &RulerRequest) -> RuleLanguage {
    if request.parts.uri.path().starts_with("/prometheus/") { RuleLanguage::PromQl } else { RuleLanguage::LogQl }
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

fn origin<'r>(request: &'r RulerRequest, namespace: &'r str) -> GroupOrigin<'r> {
    namespace_origin(&request.tenant, api_of(request), namespace, request.ruler.settings().interval)
}

fn parse_body<T: DeserializeOwned>(text: &str, quota: &RuleQuota<'_>) -> Result<(T, YamlNode), String> {
    let parsed = yaml::parse(text, YamlLimits::for_request(quota.max_size_bytes()));
    parsed.and_then(|mut root| Ok((read_groups(&mut root)?, root))).map_err(|error| match error.problem() {
        YamlProblem::TooManyValues(_) | YamlProblem::TooMuchText(_) | YamlProblem::TooLarge(_) => {
            format!("{error} (limits.rules.max_size)")
        }
        _ => error.to_string(),
    })
}

fn refuse(namespace: &str, written: &GroupText, why: &str) -> Result<(), RulerError> {
    let name = written.name.as_deref().unwrap_or_default();
    Err(RulerError::Invalid(format!("namespace {namespace:.80}, group {name:.80}: {why}")))
}

/// Clients resolve dots in paths, and could never address such a group.
fn check_name(namespace: &str, written: &GroupText, name: &str) -> Result<(), RulerError> {
    if name.len() <= MAX_NAME_BYTES && !matches!(name, "" | "." | "..") && !name.contains(char::is_control) {
        return Ok(());
    }
    let why = format!("a name has 1 to {MAX_NAME_BYTES} bytes, no control characters, and is not . or ..");
    refuse(namespace, written, &why)
}

fn check_settings(request: &RulerRequest, group: &RuleGroup, written: &GroupText) -> Result<(), RulerError> {
    QueryTenants::from(group).authorize(&request.ruler.inner.services.limits)?;
    check_name(&group.file, written, &group.name)?;
    let min_interval = request.limits().rules.min_interval;
    if group.interval < min_interval.min(request.ruler.settings().interval) {
        let why = format!("the interval must be at least {min_interval:?} (limits.rules.min_interval)");
        return refuse(&group.file, written, &why);
    }
    Ok(())
}

impl SentGroup<'_> {
    fn key(&self, request: &RulerRequest) -> DocumentKey {
        let name = self.written.name.clone().unwrap_or_default();
        DocumentKey::RuleGroup { api: api_of(request), namespace: self.namespace.into(), name }
    }
}

/// Checks the tenant's limits from the cheapest to the costliest: the number of rules, their size, their expressions.
/// `totals` are those of the groups that stay.
fn validate(
    request: &RulerRequest,
    saved: &SavedAlerting,
    body: &str,
    sent: Vec<SentGroup<'_>>,
    mut totals: RuleTotals,
) -> Result<NewGroups, RulerError> {
    let quota = RuleQuota::new(request, saved);
    totals.rules += sent.iter().map(|group| totals::count_rules(&group.written)).sum::<usize>();
    quota.check(totals)?;
    let mut texts: Vec<(Arc<str>, usize)> = Vec::new();
    for SentGroup { namespace, path, written, .. } in &sent {
        check_name(namespace, written, namespace)?;
        let expanded = written.to_yaml();
        let text = if path.is_empty() { body } else { &expanded };
        let size_bytes = text.len().max(expanded.len());
        totals.size_bytes += size_bytes;
        quota.check(totals)?;
        texts.push((text.into(), size_bytes));
    }

    let mut new = NewGroups::default();
    for (sent, (text, size_bytes)) in sent.into_iter().zip(texts) {
        let key = sent.key(request);
        let SentGroup { namespace, path, document, written } = sent;
        let checked = if let Some(ParsedDocument::Group(unchanged)) = saved.find_parsed(&key, &text) {
            unchanged
        } else {
            let before = saved.groups.get(&key).map_or(0, |before| before.group.regex_bytes);
            let max_regex_size = MAX_GROUP_REGEX_SIZE.max(ByteSize(before as u64));
            let group = origin(request, namespace).check_group(document, &path, &written, max_regex_size)?;
            Arc::new(SavedGroup { group, written, size_bytes })
        };
        totals.regex_bytes += checked.group.regex_bytes;
        quota.check(totals)?;
        check_settings(request, &checked.group, &checked.written)?;
        if new.prepared.insert(key, (text, ParsedDocument::Group(checked.clone()))).is_some() {
            refuse(namespace, &checked.written, "the name is used twice")?;
        }
        new.groups.push(checked);
    }
    Ok(new)
}

/// Refuses a new exact rule with the name of another one, whether that is new, kept, or in a file.
fn check_count_names<'g>(
    request: &RulerRequest,
    new: &'g [Arc<SavedGroup>],
    kept: impl Iterator<Item = &'g Arc<SavedGroup>>,
) -> Result<(), RulerError> {
    let files = request.ruler.inner.sources.current_files();
    let mut all = Vec::from_iter(kept.chain(new).map(|saved| &saved.group));
    all.extend(files.groups_of(&request.tenant).map(|(_, group)| group));

    let conflicts = find_name_conflicts(all);
    for rule in new.iter().flat_map(|saved| saved.group.exact_rules()) {
        if let Some(why) = conflicts.get(&rule.count_name()) {
            return Err(RulerError::invalid(why));
        }
    }
    Ok(())
}

/// Stores the groups of `body`, and deletes other groups that `is_replaced`.
async fn save(
    request: &RulerRequest,
    saved: &SavedAlerting,
    body: &str,
    sent: Vec<SentGroup<'_>>,
    is_replaced: &(dyn Fn(&DocumentKey) -> bool + Sync),
) -> RulerResponse {
    let mut keys = Vec::from_iter(sent.iter().map(|group| group.key(request)));
    keys.sort();
    let is_kept = |key: &DocumentKey| !is_replaced(key) && keys.binary_search(key).is_err();
    let NewGroups { groups, prepared } = validate(request, saved, body, sent, RuleTotals::of_saved(saved, is_kept))?;
    let stored = Vec::from_iter(prepared.iter().map(|(key, (text, _))| (key.clone(), Some(text.clone()))));

    let mut changes: Vec<DocumentChange> = Vec::new();
    // Other rulers may have changed the tenant's groups since.
    let mut plan = |saved: &SavedAlerting| {
        let totals = groups.iter().fold(RuleTotals::of_saved(saved, is_kept), |sum, group| sum.with(group));
        RuleQuota::new(request, saved).check(totals)?;
        let kept = saved.groups.iter().filter(|(key, _)| is_kept(key));
        check_count_names(request, &groups, kept.map(|(_, group)| group))?;

        let deleted =
            saved.documents.texts.iter().filter(|(key, _)| is_replaced(key) && keys.binary_search(key).is_err());
        changes = deleted.map(|(key, _)| (key.clone(), None)).collect();
        changes.extend_from_slice(&stored);
        Ok(changes.clone())
    };
    if request.parts.method == http::Method::POST && request.path.is_empty() {
        plan(saved)?;
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    request.ruler.inner.documents.change(&request.tenant, prepared, &mut plan).await?;
    accepted(request, changes)
}

fn accepted(request: &RulerRequest, changes: Vec<DocumentChange>) -> RulerResponse {
    request.ruler.inner.sources.combine();
    for (key, text) in changes {
        if let DocumentKey::RuleGroup { namespace, name, .. } = key {
            request.audit(if text.is_some() { "rules set" } else { "rules removed" }, format!("{namespace}/{name}"));
        }
    }
    Ok((StatusCode::ACCEPTED, Json(json!({ "status": "success", "data": null, "errorType": "", "error": "" })))
        .into_response())
}
