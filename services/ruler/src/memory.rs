//! The state that a group keeps between evaluations: alerts and series.

use crate::alert::{AlertProgress, AlertState, AlertsByLabels, RuleAlert, sort_by_labels};
use crate::group::RuleGroup;
use crate::memory_account::MemoryReservation;
use crate::view::{self, RuleView};
use alerting::templates::label_map;
use model::labels::METRIC_NAME;
use model::{Labels, LabelsBuilder};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashSet, VecDeque};
use std::sync::Arc;

pub const ALERTS: &str = "ALERTS";
pub const ALERTS_FOR_STATE: &str = "ALERTS_FOR_STATE";

/// The state of a group.
#[derive(Debug, Default)]
pub struct GroupMemory {
    /// One per rule, in the order of the group.
    pub rules: Vec<RuleMemory>,
    /// Series that have ended and still need a stale marker.
    pub ended_series: HashSet<Labels>,
    pub ended_reservation: Option<MemoryReservation>,
    /// When the control group last had no room for the alerts, in Unix milliseconds.
    pub checkpoint_refused_at: Option<i64>,
    /// Until when the rules share no reads because they had too many series, in Unix milliseconds.
    pub reads_separately_until: Option<i64>,
}

#[derive(Debug, Default)]
pub struct RuleMemory {
    identity: String,
    pub alerts: AlertsByLabels,
    /// The series of the last evaluation, or `None` if another ruler did it.
    pub last_series: Option<HashSet<Labels>>,
    pub view: RuleView,
    /// For the alerts as they are sent.
    pub alert_reservation: MemoryReservation,
    /// For the alerts or the series, with all their copies.
    pub reservation: Option<MemoryReservation>,
}

/// The maximum size of the annotations that are saved per group. All groups of a tenant share
/// `control::rule_leases::MAX_TENANT_BYTES`.
pub const MAX_SAVED_TEXT_BYTES: usize = 16 << 10;

/// The alerts of a group as they are saved in the control group. The series of recording rules are not saved but
/// queried (see `evaluate`).
#[derive(Debug, Default, Serialize, Deserialize)]
struct GroupCheckpoint {
    rules: Vec<SavedRule>,
}

#[derive(Debug, Serialize, Deserialize)]
struct SavedRule {
    identity: String,
    alerts: Vec<(BTreeMap<String, String>, SavedAlert)>,
}

/// Annotations and value are those of the last change of state, since saving every evaluation would need a commit each
/// time. They are used until the next evaluation, and for alerts that were resolved in between.
#[derive(Debug, Serialize, Deserialize)]
struct SavedAlert {
    #[serde(flatten)]
    course: AlertProgress,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    value: Option<f64>,
}

/// What a saved state includes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum CheckpointDetail {
    /// Only the state of alerts. It is saved again when this changes.
    ProgressOnly,
    /// The state of alerts with annotations and values.
    WithTexts,
}

impl GroupMemory {
    /// Restores the state of a group from the alerts that this or another ruler saved.
    pub fn restore(group: &RuleGroup, checkpoint: Option<&str>) -> GroupMemory {
        let saved: GroupCheckpoint = checkpoint.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default();
        let remembered = |saved: SavedAlert| RuleAlert {
            annotations: saved.annotations,
            value: saved.value.unwrap_or(0.0),
            ..RuleAlert::from_progress(saved.course)
        };
        let mut saved: VecDeque<SavedRule> = saved.rules.into();
        let restore = |rule: &crate::group::RuleSpec| {
            let identity = rule.identity();
            let found = saved.iter().position(|saved| saved.identity == identity).and_then(|at| saved.remove(at));
            let alerts = found.into_iter().flat_map(|saved| saved.alerts);
            let alerts: AlertsByLabels =
                alerts.map(|(labels, saved)| (Labels::from_pairs(labels), remembered(saved))).collect();
            // Includes both states of each alert, since the last written one is unknown. An additional stale marker
            // does no harm.
            let last_series = rule.alerting.as_ref().map(|_| alerts.keys().flat_map(series_of_alert).collect());
            let view = RuleView { alerts: view::alert_views(&alerts), ..RuleView::default() };
            RuleMemory { identity, alerts, last_series, view, ..RuleMemory::default() }
        };
        GroupMemory { rules: group.rules.iter().map(restore).collect(), ..GroupMemory::default() }
    }

    /// Continues with a new version of the group. Rules that are still there keep their state, and the series of
    /// removed rules end.
    pub fn update_rules(&mut self, group: &RuleGroup) {
        let mut before: VecDeque<RuleMemory> = std::mem::take(&mut self.rules).into();
        let adopt = |rule: &crate::group::RuleSpec| {
            let identity = rule.identity();
            let found = before.iter().position(|before| before.identity == identity).and_then(|at| before.remove(at));
            found.unwrap_or_else(|| RuleMemory { identity, last_series: Some(HashSet::new()), ..RuleMemory::default() })
        };
        self.rules = group.rules.iter().map(adopt).collect();
        self.ended_series.extend(before.into_iter().filter_map(|rule| rule.last_series).flatten());
    }

    /// Removes the series that the last evaluation returned.
    pub fn remove_current(&self, series: &mut HashSet<Labels>) {
        for labels in self.rules.iter().filter_map(|rule| rule.last_series.as_ref()).flatten() {
            series.remove(labels);
        }
    }

    /// Encodes the alerts to save. Returns `None` if there are none.
    pub fn encode_checkpoint(&self, detail: CheckpointDetail) -> Option<Arc<str>> {
        let mut left = if detail == CheckpointDetail::WithTexts { MAX_SAVED_TEXT_BYTES } else { 0 };
        let rules = self.rules.iter().filter(|rule| !rule.alerts.is_empty());
        let rules: Vec<SavedRule> = rules.map(|rule| rule.to_checkpoint(&mut left)).collect();
        if rules.is_empty() {
            return None;
        }
        serde_json::to_string(&GroupCheckpoint { rules }).ok().map(Arc::from)
    }
}

impl RuleMemory {
    /// `left` is the number of bytes that remain for annotations.
    fn to_checkpoint(&self, left: &mut usize) -> SavedRule {
        let mut alerts: Vec<(&Labels, &RuleAlert)> = self.alerts.iter().collect();
        sort_by_labels(&mut alerts);
        let saved = |(labels, alert): (&Labels, &RuleAlert)| {
            let labels = label_map(labels);
            let size: usize = alert.annotations.iter().map(|(name, text)| name.len() + text.len() + 8).sum();
            // Pending alerts are not sent, so their annotations are not needed.
            let fits = alert.progress.state != AlertState::Pending && size + 32 <= *left;
            *left -= if fits { size + 32 } else { 0 };
            let annotations = if fits { alert.annotations.clone() } else { BTreeMap::new() };
            let value = Some(alert.value).filter(|value| fits && value.is_finite());
            (labels, SavedAlert { course: alert.progress.clone(), annotations, value })
        };
        SavedRule { identity: self.identity.clone(), alerts: alerts.into_iter().map(saved).collect() }
    }
}

/// Returns all series of an alert: `ALERTS` as pending and as firing, and `ALERTS_FOR_STATE`.
fn series_of_alert(labels: &Labels) -> [Labels; 3] {
    [alerts_series(labels, "pending"), alerts_series(labels, "firing"), for_state_series(labels)]
}

pub fn alerts_series(labels: &Labels, state: &str) -> Labels {
    LabelsBuilder::from(labels).set(METRIC_NAME, ALERTS).set("alertstate", state).build()
}

pub fn for_state_series(labels: &Labels) -> Labels {
    labels.with(METRIC_NAME, ALERTS_FOR_STATE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::group::{AlertingSpec, RuleSpec};
    use model::TenantId;
    use std::time::Duration;

    fn rule(name: &str, alert: bool, expr: &str) -> RuleSpec {
        let alerting = AlertingSpec {
            hold_duration: Duration::ZERO,
            keep_firing_for: Duration::ZERO,
            annotations: BTreeMap::new(),
        };
        RuleSpec {
            name: name.into(),
            expr: expr.into(),
            language: model::RuleLanguage::PromQl,
            printed_expr: expr.into(),
            reads: crate::group::ReadMetrics::Any,
            labels: BTreeMap::new(),
            alerting: alert.then_some(alerting),
        }
    }

    fn group(rules: Vec<RuleSpec>) -> RuleGroup {
        let interval = Duration::from_secs(15);
        let query_offset = Duration::ZERO;
        RuleGroup {
            tenant: TenantId::anonymous(),
            file: "f".into(),
            name: "g".into(),
            interval,
            is_aligned: false,
            is_exact: false,
            edits_apply_from_now: false,
            limit: 0,
            source: crate::group::GroupSource::File,
            source_tenants: Vec::new(),
            warnings: Vec::new(),
            regex_bytes: 0,
            query_offset,
            rules,
        }
    }

    fn firing() -> RuleAlert {
        let course = AlertProgress {
            state: AlertState::Firing,
            active_at: 5,
            fired_at: Some(7),
            resolved_at: None,
            keep_since: Some(9),
        };
        let annotations = BTreeMap::from([("summary".to_owned(), "hot".to_owned())]);
        RuleAlert { annotations, value: 3.0, sent_at: Some(8), ..RuleAlert::from_progress(course) }
    }

    #[test]
    fn alerts_are_restored_on_another_ruler() {
        let group = group(vec![rule("r", false, "up"), rule("A", true, "up == 0"), rule("A", true, "up == 1")]);
        let mut memory = GroupMemory::restore(&group, None);
        assert_eq!(memory.encode_checkpoint(CheckpointDetail::WithTexts), None);
        let labels = Labels::from_pairs([("alertname", "A"), ("x", "y")]);
        memory.rules[2].alerts.insert(labels.clone(), firing());
        let checkpoint = memory.encode_checkpoint(CheckpointDetail::WithTexts).expect("a checkpoint");
        let back = GroupMemory::restore(&group, Some(&checkpoint));
        assert_eq!(back.encode_checkpoint(CheckpointDetail::WithTexts), Some(checkpoint.clone()));
        assert_eq!(
            back.encode_checkpoint(CheckpointDetail::ProgressOnly),
            memory.encode_checkpoint(CheckpointDetail::ProgressOnly)
        );
        // Rules with equal names and labels are matched by order, among those with alerts.
        let alert = &back.rules[1].alerts[&labels];
        assert_eq!(*alert, RuleAlert { sent_at: None, ..firing() });
        assert_eq!(back.rules[1].view.alerts[0].annotations, firing().annotations, "they are visible immediately");
        let given = back.rules[1].last_series.as_ref().expect("known");
        let texts: HashSet<String> = given.iter().map(|labels| labels.to_string()).collect();
        let want = [
            r#"{__name__="ALERTS", alertname="A", alertstate="firing", x="y"}"#,
            r#"{__name__="ALERTS", alertname="A", alertstate="pending", x="y"}"#,
            r#"{__name__="ALERTS_FOR_STATE", alertname="A", x="y"}"#,
        ];
        assert_eq!(texts, want.map(str::to_owned).into());
        assert_eq!(back.rules[0].last_series, None, "series of recording rules are queried");
        for nonsense in ["", "{}", "7", r#"{"rules":[{"identity":"alert A {}","alerts":[[{},{"state":"odd"}]]}]}"#] {
            assert_eq!(
                GroupMemory::restore(&group, Some(nonsense)).encode_checkpoint(CheckpointDetail::ProgressOnly),
                None,
                "{nonsense}"
            );
        }
    }

    #[test]
    fn old_checkpoints_are_read_and_new_ones_are_bounded() {
        let group = group(vec![rule("A", true, "up == 0")]);
        let old = r#"{"rules":[{"identity":"alert A {}","alerts":[[{"alertname":"A"},{"state":"firing","active_at":5,"fired_at":7}]]}]}"#;
        let mut memory = GroupMemory::restore(&group, Some(old));
        assert_eq!(memory.encode_checkpoint(CheckpointDetail::ProgressOnly).as_deref(), Some(old));
        for n in 0..100 {
            let text = "long".repeat(100);
            let alert = RuleAlert { annotations: BTreeMap::from([("summary".to_owned(), text)]), ..firing() };
            memory.rules[0].alerts.insert(Labels::from_pairs([("n", n.to_string())]), alert);
        }
        let texts = memory.encode_checkpoint(CheckpointDetail::WithTexts).expect("a checkpoint");
        let progress = memory.encode_checkpoint(CheckpointDetail::ProgressOnly).expect("a checkpoint");
        let more = texts.len() - progress.len();
        assert!(more > MAX_SAVED_TEXT_BYTES / 2 && more < 2 * MAX_SAVED_TEXT_BYTES, "{more}");
    }

    #[test]
    fn removed_rules_end_their_series() {
        let before = group(vec![rule("r", false, "up"), rule("s", false, "up"), rule("A", true, "up == 0")]);
        let mut memory = GroupMemory::restore(&before, None);
        let series = |name: &str| Labels::from_pairs([("__name__", name)]);
        memory.rules[0].last_series = Some(HashSet::from([series("r")]));
        memory.rules[1].last_series = Some(HashSet::from([series("s")]));
        memory.rules[2].alerts.insert(series("a"), firing());
        memory.update_rules(&group(vec![rule("A", true, "up < 1"), rule("s", false, "down"), rule("t", false, "up")]));
        assert_eq!(memory.ended_series, HashSet::from([series("r")]));
        assert_eq!(memory.rules[0].alerts.len(), 1, "a changed expression is the same alert");
        let mut ended = HashSet::from([series("s"), series("r")]);
        memory.remove_current(&mut ended);
        assert_eq!(ended, HashSet::from([series("r")]));
        assert_eq!(memory.rules[2].last_series, Some(HashSet::new()), "a new rule has no series");
    }
}
