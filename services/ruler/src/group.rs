//! Validated groups and rules.

use crate::schedule::GroupSchedule;
use control::catalog::counts::{CountDefinition, CountOutput};
use control::ring::key_slot;
use model::duration::saturating_millis;
use model::quoting::quoted;
use model::{RuleLanguage, TenantId};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

pub const NAME_CONFLICT_ADVICE: &str = "give one of them another name or other labels";

/// Identifies a group by its tenant, and by its file and name.
pub type GroupKey = (TenantId, String);

/// A group of rules, which are evaluated one after the other.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleGroup {
    pub tenant: TenantId,
    pub source: GroupSource,
    /// The file name within the tenant's folder, or the namespace.
    pub file: String,
    /// The name, unique within the file.
    pub name: String,
    pub interval: Duration,
    /// Whether evaluations must fall on multiples of the interval.
    pub is_aligned: bool,
    /// Whether queriers count the rules. No ruler evaluates such a group.
    pub is_exact: bool,
    /// Whether an edited exact rule leaves the finished intervals alone.
    pub edits_apply_from_now: bool,
    /// The maximum number of series of a recording rule or alerts of an alerting rule, or zero for no limit.
    pub limit: usize,
    /// How far the time of queries and samples lies before that of the evaluation.
    pub query_offset: Duration,
    /// The tenants that the rules read; empty for the group's own.
    pub source_tenants: Vec<TenantId>,
    pub rules: Vec<RuleSpec>,
    /// Doubts about rules that are valid.
    pub warnings: Vec<String>,
    /// The size of the regular expressions, which a ruler compiles at its start and a querier for each evaluation.
    pub regex_bytes: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GroupSource {
    File,
    /// Mimir's API for metrics, Loki's for logs.
    Api(RuleLanguage),
    Shipped,
}

impl GroupSource {
    /// `None` for files.
    pub fn name(self) -> Option<&'static str> {
        match self {
            GroupSource::File => None,
            GroupSource::Api(RuleLanguage::PromQl) => Some("mimir"),
            GroupSource::Api(RuleLanguage::LogQl) => Some("loki"),
            GroupSource::Shipped => Some("shipped"),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleSpec {
    /// The name of the recorded series or of the alert.
    pub name: String,
    pub expr: String,
    pub language: RuleLanguage,
    /// The expression as its parser prints it.
    pub printed_expr: String,
    pub reads: ReadMetrics,
    /// The labels of the rule and of its group.
    pub labels: BTreeMap<String, String>,
    /// `None` for a recording rule.
    pub alerting: Option<AlertingSpec>,
}

/// The metrics that a query can read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadMetrics {
    Listed(Vec<String>),
    Any,
}

impl ReadMetrics {
    pub const NONE: ReadMetrics = ReadMetrics::Listed(Vec::new());
}

/// The properties of an alerting rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AlertingSpec {
    /// `for`: how long an alert is pending before it fires.
    pub hold_duration: Duration,
    /// `keep_firing_for`: how long an alert continues to fire after its expression returns nothing.
    pub keep_firing_for: Duration,
    pub annotations: BTreeMap<String, String>,
}

impl RuleGroup {
    pub fn key(&self) -> GroupKey {
        let RuleGroup { file, name, .. } = self;
        // The name of a file has no slash.
        (
            self.tenant.clone(),
            self.source.name().map_or_else(|| format!("{file};{name}"), |source| format!("{source}/{file:?};{name}")),
        )
    }

    /// The rule slot of the group. The ruler with the lease on it evaluates the group.
    pub fn slot(&self) -> u32 {
        let (tenant, name) = self.key();
        key_slot(format!("{tenant}/{name}").as_bytes(), control::rule_leases::SLOT_COUNT)
    }

    pub fn exact_rules(&self) -> &[RuleSpec] {
        if self.is_exact { &self.rules } else { &[] }
    }

    pub fn schedule(&self) -> GroupSchedule {
        let (tenant, name) = self.key();
        // The seed keeps the offset independent of the slot, so that each ruler's groups are spread too.
        let hash = xxhash_rust::xxh3::xxh3_64_with_seed(format!("{tenant}/{name}").as_bytes(), 1);
        GroupSchedule::new(saturating_millis(self.interval), if self.is_aligned { 0 } else { hash })
    }
}

/// Returns a mistake for each name that several exact rules have. The groups are those of one tenant.
pub fn find_name_conflicts<'g>(groups: impl IntoIterator<Item = &'g Arc<RuleGroup>>) -> BTreeMap<String, String> {
    let mut owners = BTreeMap::new();
    let mut conflicts = BTreeMap::new();
    for group in groups {
        for name in group.exact_rules().iter().map(RuleSpec::count_name) {
            if let Some(other) = owners.insert(name.clone(), group) {
                let places = format!("{}/{} and {}/{}", other.file, other.name, group.file, group.name);
                let why = format!("exact rules in {places} both record {name}; {NAME_CONFLICT_ADVICE}");
                conflicts.insert(name, why);
            }
        }
    }
    conflicts
}

impl RuleSpec {
    /// The expression for people. The canonical text of LogQL rounds sizes, and pads the numbers of `vector`.
    pub fn shown_expr(&self) -> &str {
        match self.language {
            RuleLanguage::PromQl => &self.printed_expr,
            RuleLanguage::LogQl => self.expr.trim(),
        }
    }

    /// Identifies an exact rule in the catalog, whatever its group: `downloads`, or `downloads{a="b"}`.
    pub fn count_name(&self) -> String {
        if self.labels.is_empty() {
            return self.name.clone();
        }
        let pairs = Vec::from_iter(self.labels.iter().map(|(name, value)| format!("{name}={}", quoted(value))));
        format!("{}{{{}}}", self.name, pairs.join(","))
    }

    pub fn count_definition(&self, group: &RuleGroup) -> CountDefinition {
        let output =
            CountOutput { record: self.name.clone(), labels: self.labels.clone(), expr: self.printed_expr.clone() };
        let definition = CountDefinition::new(saturating_millis(group.interval), vec![output]);

        // The check of its file has accepted it.
        let expr = logql::parse_stored(&self.printed_expr).ok();
        let query = expr.and_then(|expr| logql::check_additive(&expr, group.interval.as_nanos() as i64).ok());
        let includes_start = query.is_some_and(|query| query.includes_start());
        CountDefinition { includes_start, applies_from_now: group.edits_apply_from_now, ..definition }
    }

    /// Parentheses that only state the meaning of a stored definition make no difference.
    pub fn is_counted_by(&self, stored: &CountDefinition, group: &RuleGroup) -> bool {
        let mut stored = stored.clone();
        for output in &mut stored.outputs {
            output.expr = logql::disambiguate(&output.expr).into_owned();
        }
        stored == self.count_definition(group)
    }

    /// The size of what the rule adds to the labels of each series.
    pub fn added_label_bytes(&self) -> usize {
        self.name.len() + self.labels.iter().map(|(name, value)| name.len() + value.len()).sum::<usize>()
    }

    /// Identifies a rule when its file changes: by its kind, name and labels, as in Prometheus. A changed threshold
    /// therefore does not reset pending alerts.
    pub fn identity(&self) -> String {
        let kind = if self.alerting.is_some() { "alert" } else { "record" };
        format!("{kind} {} {:?}", self.name, self.labels)
    }
}
