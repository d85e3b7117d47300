//! The stages `relabel` and `reset_extracted`, which work on all labels of a line.

use crate::entry::StageEntry;
use crate::field_map::FieldOrigin;
use agent_core::context::TENANT_LABEL;
use model::LabelsBuilder;
use tenancy::RelabelRules;

/// Returns whether the line is kept.
pub(super) fn apply_rules(rules: &RelabelRules, entry: &mut StageEntry) -> bool {
    let mut before = LabelsBuilder::from(&entry.source.labels);
    for change in entry.label_changes.iter() {
        before.set(change.name, change.value);
    }
    let before = before.build();
    let Some(after) = rules.relabel(&before).filter(|labels| !labels.is_empty()) else { return false };

    // A rule may copy what the writer of the line has chosen, so the cap on values must see the copy too.
    let depends_on_line = entry.label_changes.iter().any(|change| change.origin == FieldOrigin::Line);
    for (name, value) in after.iter().filter(|(name, value)| before.value(name) != *value) {
        let origin = if depends_on_line || name == TENANT_LABEL { FieldOrigin::Line } else { FieldOrigin::Trusted };
        entry.label_changes.set_with_origin(name, value, origin);
    }
    for (name, _) in before.iter().filter(|(name, _)| after.get(name).is_none()) {
        entry.label_changes.remove(name);
    }
    true
}

/// Leaves only the current labels in the extracted data.
pub(super) fn reset_extracted(entry: &mut StageEntry) {
    entry.extracted.clear();
    for change in entry.label_changes.iter() {
        entry.extracted.push(change.name, change.value, change.origin);
    }
}

/// Adds the current labels to the extracted data, as Promtail and Alloy do for the stages inside a `match`.
pub(super) fn extract_labels(entry: &mut StageEntry) {
    for (name, value) in entry.source.labels.iter() {
        if entry.extracted.get(name).is_some() && entry.label_changes.get(name).is_none() {
            entry.extracted.set(name, value);
        }
    }
    for (name, value) in entry.label_changes.pairs() {
        entry.extracted.set(name, value);
    }
}
