//! Compares the items of a request with the present ones, and saves those that differ.

use crate::decoding::decode;
use crate::editor::ProjectEditor;
use crate::error::ProjectError;
use crate::item::{ItemChange, ItemChangeRequest, ItemOutcome};
use crate::kind::{ItemKind, ItemReach};
use crate::present::PresentItems;
use futures::{StreamExt, stream};
use serde_json::Value;
use std::collections::BTreeMap;

const MAX_CHANGES: usize = 10_000;
/// Commits that wait at the same time share a sync, and a copy in the bucket.
const MAX_CONCURRENT_UNITS: usize = 32;
/// Each can take a query, or a dashboard's memory.
const MAX_CONCURRENT_COMPARISONS: usize = 4;

impl ProjectEditor<'_> {
    /// Returns an outcome for each change. Must not be cancelled.
    pub async fn change_items(&self, request: &ItemChangeRequest) -> Result<Vec<ItemOutcome>, ProjectError> {
        let changes = &request.changes;
        let Some(kind) = changes.first().map(|first| first.key.kind) else { return Ok(Vec::new()) };
        let has_tenants = kind.rules().reach != ItemReach::Installation;
        if changes.len() > MAX_CHANGES
            || kind.is_saved_by_rulers()
            || changes.iter().any(|change| change.key.kind != kind || change.key.tenant.is_some() != has_tenants)
        {
            return Err(ProjectError::Invalid(format!("a request has up to {MAX_CHANGES} items of one kind")));
        }
        if matches!(kind, ItemKind::Project | ItemKind::Access) {
            self.pages.check_members()?;
        }

        let present = self.load_present(kind).await?;
        let comparisons = Vec::from_iter(changes.iter().map(|change| self.compare(&present, request, change)));
        let compared: Vec<_> = stream::iter(comparisons).buffered(MAX_CONCURRENT_COMPARISONS).collect().await;
        let mut outcomes = Vec::from_iter(compared.into_iter().map(|result| {
            result.unwrap_or_else(|error| ItemOutcome { problem: Some(error.into()), ..ItemOutcome::default() })
        }));

        let units = list_changed_units(kind, changes, &outcomes);
        let mut writes = Vec::new();
        for unit in &units {
            let items = Vec::from_iter(unit.iter().map(|index| (&changes[*index], &outcomes[*index])));
            writes.push(self.write_unit(kind, &present, items, request.is_dry_run));
        }
        let results: Vec<_> = stream::iter(writes).buffered(MAX_CONCURRENT_UNITS).collect().await;
        for (unit, result) in units.iter().zip(results) {
            let first_changed = unit.iter().copied().find(|index| is_changed(&outcomes[*index])).unwrap_or(unit[0]);
            match result {
                Ok(link) => outcomes[first_changed].link = link,
                Err(failure) => {
                    let index = failure.position.map_or(first_changed, |position| unit[position]);
                    outcomes[index].problem = Some(failure.error.into());
                }
            }
        }
        Ok(outcomes)
    }

    async fn compare(
        &self,
        present: &PresentItems,
        request: &ItemChangeRequest,
        change: &ItemChange,
    ) -> Result<ItemOutcome, ProjectError> {
        let ItemChange { key, content, .. } = change;
        let before = self.read_item(present, key).await?;
        let after = content.as_ref().map(|content| self.normalize(key, content, before.as_ref())).transpose()?;
        if before == after {
            return Ok(ItemOutcome::default());
        }
        // A retention that falls back to the default can delete rows, or keep them for ever.
        if let (ItemKind::Limits, false, Some(before), Some(after)) = (key.kind, request.prunes, &before, &after)
            && let Some(lost) = find_lost_key(before, after)
        {
            return Err(ProjectError::Invalid(format!("the file no longer sets {lost}; set it, or add --prune")));
        }
        if let (ItemKind::StatusPages, Some(page)) = (key.kind, &after) {
            self.pages
                .check_definition(&self.page_editor(), &key.id, &decode(page)?, &request.expected_services)
                .await?;
        }
        if let (ItemKind::Dashboards, Some(before)) = (key.kind, &before) {
            // A small request could otherwise have many large dashboards in its answer.
            self.memory.charge(before.to_string().len() as u64).map_err(documents::DocumentError::from)?;
        }
        Ok(ItemOutcome { before, after, ..ItemOutcome::default() })
    }
}

/// Returns a path such as `retention.logs`.
fn find_lost_key(before: &Value, after: &Value) -> Option<String> {
    before.as_object()?.iter().find_map(|(name, former)| match after.get(name) {
        Some(value) if !value.is_null() || former.is_null() => {
            Some(format!("{name}.{}", find_lost_key(former, value)?))
        }
        _ => Some(name.clone()),
    })
}

fn is_changed(outcome: &ItemOutcome) -> bool {
    outcome.before != outcome.after
}

/// Returns the indexes of the changes that are saved together. Leaves out units with a problem, or without a change.
fn list_changed_units(kind: ItemKind, changes: &[ItemChange], outcomes: &[ItemOutcome]) -> Vec<Vec<usize>> {
    // These have one owner, so separate commits would wait for each other.
    let is_one_commit = matches!(kind, ItemKind::Project | ItemKind::Limits | ItemKind::StatusPages);
    let mut units: BTreeMap<(&str, &str), Vec<usize>> = BTreeMap::new();
    for (index, change) in changes.iter().enumerate() {
        // A person is found by all their tenants, also the unchanged ones.
        if is_changed(&outcomes[index]) || outcomes[index].problem.is_some() || kind == ItemKind::People {
            units.entry(if is_one_commit { ("", "") } else { change.unit() }).or_default().push(index);
        }
    }
    let is_due = |unit: &Vec<usize>| {
        unit.iter().any(|index| is_changed(&outcomes[*index]))
            && unit.iter().all(|index| outcomes[*index].problem.is_none())
    };
    units.into_values().filter(is_due).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_missing_or_empty_value_is_a_lost_key() {
        let before = json!({"retention": {"logs": "400d", "traces": null}});
        for (after, expected) in [
            (json!({"retention": {"logs": "1d", "traces": null}}), None),
            (json!({"retention": {"logs": null, "traces": null}}), Some("retention.logs")),
            (json!({"retention": {"traces": null}}), Some("retention.logs")),
            (json!({"retention": null}), Some("retention")),
        ] {
            assert_eq!(find_lost_key(&before, &after).as_deref(), expected, "{after}");
        }
    }
}
