//! The groups of files and the shipped ones, as the configuration API shows them to a data source of Grafana.

use crate::api::data_source::RuleSelection;
use crate::api::request::RulerRequest;
use crate::error::RulerError;
use crate::files::yaml::TextMap;
use crate::files::{GroupText, RuleText};
use crate::group::{GroupSource, RuleGroup, RuleSpec};
use settings::duration;

pub struct ReadOnlyGroup {
    pub namespace: String,
    pub text: GroupText,
}

/// Returns those that the request's path names. Other clients get none, because they would try to delete them.
pub fn find_read_only_groups(request: &RulerRequest) -> Result<Vec<ReadOnlyGroup>, RulerError> {
    let selection = RuleSelection::of_request(request)?;
    let mut found = Vec::new();
    if selection == RuleSelection::All {
        return Ok(found);
    }

    let all = request.ruler.inner.sources.current();
    for (_, group) in all.groups_of(&request.tenant) {
        let is_saved = matches!(group.source, GroupSource::Api(_));
        let is_addressed = request.path.iter().zip([&group.file, &group.name]).all(|(wanted, own)| wanted == own);
        if !is_saved && is_addressed && selection.has_group(group) {
            found.push(ReadOnlyGroup { namespace: group.file.clone(), text: group_text(group, selection) });
        }
    }
    Ok(found)
}

impl ReadOnlyGroup {
    pub fn refuse_change(&self) -> RulerError {
        let name = self.text.name.as_deref().unwrap_or_default();
        RulerError::Invalid(format!(
            "namespace {}, group {name}: it is read-only; change its file (ruler.folder), or limits.rules.shipped",
            self.namespace
        ))
    }
}

fn group_text(group: &RuleGroup, selection: RuleSelection) -> GroupText {
    let rules = group.rules.iter().filter(|rule| selection.has_rule(group, rule));
    let mut text = GroupText::default();
    text.name = Some(group.name.clone());
    text.interval = Some(duration::format(group.interval));
    text.rules = Some(rules.map(|rule| Some(rule_text(rule))).collect());
    text
}

/// Grafana finds a rule's state by its name, labels, annotations and expression, so these are written as there.
fn rule_text(rule: &RuleSpec) -> RuleText {
    let common = RuleText {
        expr: Some(rule.shown_expr().to_owned()),
        labels: Some(TextMap(rule.labels.clone())),
        ..RuleText::default()
    };
    match &rule.alerting {
        None => RuleText { record: Some(rule.name.clone()), ..common },
        Some(alerting) => RuleText {
            alert: Some(rule.name.clone()),
            hold: Some(duration::format(alerting.hold_duration)),
            keep_firing_for: Some(duration::format(alerting.keep_firing_for)),
            annotations: Some(TextMap(alerting.annotations.clone())),
            ..common
        },
    }
}
