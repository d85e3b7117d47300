//! Has items compared and saved by the service that keeps their kind.

use crate::difference::ItemDifference;
use crate::rules::change_rules;
use crate::subscriptions::change_subscriptions;
use anyhow::{Context, bail, ensure};
use client::http::{ApiClient, parse_response};
use futures::{StreamExt, stream};
use http::Method;
use model::TenantId;
use projects::{ItemChange, ItemChangeRequest, ItemKind, ItemOutcome, ItemProblem, ProjectListing};
use std::collections::BTreeSet;

pub const PROJECTS_PATH: &str = "/api/v1/ouro/projects";
pub const MAX_CONCURRENT_REQUESTS: usize = 16;
/// A request ends within `limits.request_timeout`, even if each commit waits a second for the bucket.
const MAX_REQUEST_ITEMS: usize = 500;
const MAX_REQUEST_BYTES: usize = 1 << 20;

#[derive(Debug, Default)]
pub struct ItemResult {
    /// Empty if the item is as wanted.
    pub differences: Vec<ItemDifference>,
    pub problem: Option<ItemProblem>,
    /// That of a new invitation.
    pub link: Option<String>,
}

pub struct ItemServer<'a> {
    pub client: &'a ApiClient,
    pub expected_services: BTreeSet<(TenantId, String)>,
    pub prunes: bool,
}

pub async fn fetch_listing(client: &ApiClient) -> anyhow::Result<ProjectListing> {
    client.get_json(PROJECTS_PATH, &[]).await
}

/// Saves changes of one unit, all or none, and returns how they differed.
pub async fn save_items(client: &ApiClient, changes: &[ItemChange]) -> anyhow::Result<Vec<ItemDifference>> {
    let server = ItemServer { client, expected_services: BTreeSet::new(), prunes: false };
    let results = server.send_changes(&Vec::from_iter(changes), false).await?;
    if let Some(problem) = results.iter().find_map(|result| result.problem.as_ref()) {
        bail!("{}", problem.text);
    }
    Ok(results.into_iter().flat_map(|result| result.differences).collect())
}

impl ItemServer<'_> {
    /// `changes` are of one kind. Returns a result for each.
    pub async fn send_changes(&self, changes: &[&ItemChange], is_dry_run: bool) -> anyhow::Result<Vec<ItemResult>> {
        let Some(kind) = changes.first().map(|first| first.key.kind) else { return Ok(Vec::new()) };
        let mut order = Vec::from_iter(0..changes.len());
        // Deletions come first, because they make room.
        order.sort_by_key(|index| {
            let is_kept = changes[*index].content.is_some();
            (is_kept && changes[*index].key.tenant.is_none(), changes[*index].unit(), is_kept)
        });
        let sorted = Vec::from_iter(order.iter().map(|index| changes[*index]));

        let mut results = Vec::new();
        if kind.is_saved_by_rulers() {
            let calls = sorted.chunk_by(|a, b| a.unit() == b.unit()).map(|unit| self.call_ruler(unit, is_dry_run));
            results = stream::iter(calls).buffered(MAX_CONCURRENT_REQUESTS).concat().await;
        } else {
            for batch in split_requests(&sorted) {
                results.extend(self.call_querier(batch, is_dry_run).await?);
            }
        }
        let mut placed = Vec::from_iter(order.into_iter().zip(results));
        placed.sort_by_key(|(index, _)| *index);
        Ok(placed.into_iter().map(|(_, result)| result).collect())
    }

    async fn call_querier(&self, changes: &[&ItemChange], is_dry_run: bool) -> anyhow::Result<Vec<ItemResult>> {
        let are_pages = changes[0].key.kind == ItemKind::StatusPages;
        let request = ItemChangeRequest {
            changes: changes.iter().map(|change| (*change).clone()).collect(),
            expected_services: if are_pages { self.expected_services.clone() } else { BTreeSet::new() },
            prunes: self.prunes,
            is_dry_run,
        };
        let path = format!("{PROJECTS_PATH}/changes");
        let answer = self.client.change(Method::POST, &path, serde_json::to_string(&request)?).await;
        let answer = answer.with_context(|| format!("cannot send {}", changes[0].key))?;
        let outcomes: Vec<ItemOutcome> = parse_response(answer.as_bytes())?;
        ensure!(outcomes.len() == changes.len(), "the server has not answered for every item");

        let mut results = Vec::new();
        for (change, ItemOutcome { before, after, problem, link }) in changes.iter().zip(outcomes) {
            let differences =
                Vec::from_iter(ItemDifference::of_values(&change.key.id, before.as_ref(), after.as_ref()));
            results.push(ItemResult { differences, problem, link });
        }
        Ok(results)
    }

    /// A refusal becomes the problem of the item that it names, or else of the first.
    async fn call_ruler(&self, unit: &[&ItemChange], is_dry_run: bool) -> Vec<ItemResult> {
        let tenant = unit[0].key.tenant.clone().unwrap_or_else(TenantId::anonymous);
        let outcome = match unit[0].key.kind {
            ItemKind::Subscriptions => change_subscriptions(self.client, &tenant, unit, is_dry_run).await,
            _ => change_rules(&self.client.for_tenant(&tenant), unit, is_dry_run).await,
        };
        match outcome {
            Ok(all) => all.into_iter().map(|differences| ItemResult { differences, ..ItemResult::default() }).collect(),
            Err(error) => {
                let mut results = Vec::from_iter(unit.iter().map(|_| ItemResult::default()));
                let text = format!("{error:#}");
                let named = unit
                    .iter()
                    .position(|one| [",", ":"].iter().any(|end| text.contains(&format!(" {}{end}", one.key.id))));
                results[named.unwrap_or(0)].problem = Some(ItemProblem::new(text));
                results
            }
        }
    }
}

/// Keeps each unit in one request, except for dashboards, which are large and are saved one by one.
fn split_requests<'c>(changes: &'c [&'c ItemChange]) -> Vec<&'c [&'c ItemChange]> {
    let mut batches = Vec::new();
    let mut start = 0;
    let mut bytes = 0;
    for (index, change) in changes.iter().enumerate() {
        let own_bytes = change.content.as_ref().map_or(0, |content| content.to_string().len());
        let is_full = index - start >= MAX_REQUEST_ITEMS || bytes + own_bytes > MAX_REQUEST_BYTES;
        if is_full
            && index > start
            && (change.key.kind == ItemKind::Dashboards || changes[index - 1].unit() != change.unit())
        {
            batches.push(&changes[start..index]);
            start = index;
            bytes = 0;
        }
        bytes += own_bytes;
    }
    batches.push(&changes[start..]);
    batches
}
