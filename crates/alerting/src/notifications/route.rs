//! The routing tree, which assigns alerts to receivers and groups them.

use crate::notifications::alert::{LabelMap, OUTAGE_LABEL};
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::matchers::{MatcherSet, MatcherTexts};
use crate::notifications::time_interval::{RouteSchedule, TimeInterval, TimeIntervalTable};
use model::RegexBudget;
use serde::Deserialize;
use std::collections::{BTreeSet, HashSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// In `group_by`, stands for all labels.
const ALL_LABELS: &str = "...";
const MAX_ROUTES_PER_ALERT: usize = 20;
const MAX_NAME_BYTES: usize = 255;
/// Shorter intervals between the notifications of a group count as this one.
const MIN_INTERVAL_MS: i64 = 1000;

/// A duration in milliseconds.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct ConfigDuration(pub i64);

impl ConfigDuration {
    /// Zero means none, as in Alertmanager.
    pub fn positive(self) -> Option<Duration> {
        (self.0 > 0).then(|| Duration::from_millis(self.0.unsigned_abs()))
    }
}

impl TryFrom<String> for ConfigDuration {
    type Error = crate::templates::ValueError;

    fn try_from(text: String) -> Result<ConfigDuration, Self::Error> {
        crate::templates::parse_duration(&text).map(|duration| ConfigDuration(duration.as_millis() as i64))
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RouteText {
    receiver: String,
    matchers: MatcherTexts,
    r#match: LabelMap,
    match_re: LabelMap,
    r#continue: bool,
    group_by: Option<Vec<String>>,
    group_wait: Option<ConfigDuration>,
    group_interval: Option<ConfigDuration>,
    repeat_interval: Option<ConfigDuration>,
    mute_time_intervals: Vec<String>,
    active_time_intervals: Vec<String>,
    routes: Vec<RouteText>,
}

/// A route, with what it inherits from its parents. Inherited values that can be large are shared.
#[derive(Debug)]
pub struct AlertRoute {
    pub receiver: String,
    pub(crate) key: Arc<RouteKey>,
    matchers: MatcherSet,
    continues: bool,
    group_by: Arc<GroupBy>,
    pub(crate) group_wait_ms: i64,
    pub(crate) group_interval_ms: i64,
    pub(crate) repeat_interval_ms: i64,
    pub(crate) schedule: RouteSchedule,
    children: Vec<AlertRoute>,
}

/// The matchers of all routes from the root to one route.
#[derive(Debug, Default)]
pub(crate) struct RouteKey {
    parent: Option<Arc<RouteKey>>,
    matchers: String,
    hash: u64,
}

#[derive(Debug, Default)]
struct GroupBy {
    written: Vec<String>,
    names: HashSet<String>,
}

impl fmt::Display for RouteKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.parent.as_ref().filter(|parent| !parent.matchers.is_empty()) {
            Some(parent) => write!(f, "{parent}/{}", self.matchers),
            None => f.write_str(&self.matchers),
        }
    }
}

impl RouteKey {
    fn child(self: &Arc<RouteKey>, matchers: &MatcherSet) -> Arc<RouteKey> {
        let matchers = format!("{{{}}}", matchers.texts().join(","));
        let hash = xxh3_64_with_seed(matchers.as_bytes(), self.hash);
        Arc::new(RouteKey { parent: Some(self.clone()), matchers, hash })
    }
}

impl GroupBy {
    fn new(written: Vec<String>) -> Arc<GroupBy> {
        Arc::new(GroupBy { names: written.iter().cloned().collect(), written })
    }
}

impl AlertRoute {
    /// Returns the receivers of the children that take the alerts whose `label` is their receiver's name.
    pub fn receivers_named_by(&self, label: &str) -> HashSet<&str> {
        let is_named = |child: &&AlertRoute| child.key.matchers == format!("{{{label}={:?}}}", child.receiver);
        self.children.iter().filter(is_named).map(|child| child.receiver.as_str()).collect()
    }

    /// A route for all alerts, with Alertmanager's defaults.
    pub(crate) fn to_receiver(receiver: &str) -> AlertRoute {
        AlertRoute {
            receiver: receiver.into(),
            key: Arc::default(),
            matchers: MatcherSet::default(),
            continues: false,
            group_by: Arc::default(),
            group_wait_ms: 30_000,
            group_interval_ms: 5 * 60_000,
            repeat_interval_ms: 4 * 3_600_000,
            schedule: RouteSchedule::default(),
            children: Vec::new(),
        }
    }

    /// The route of a subscriber, who gets one message when an outage begins and one when it ends.
    pub(crate) fn for_outages(receiver: &str) -> AlertRoute {
        AlertRoute {
            group_by: GroupBy::new(vec!["alertname".into(), OUTAGE_LABEL.into()]),
            group_wait_ms: 1000,
            group_interval_ms: 3000,
            repeat_interval_ms: i64::MAX,
            ..AlertRoute::to_receiver(receiver)
        }
    }

    pub(crate) fn from_root(
        text: RouteText,
        intervals: &TimeIntervalTable,
        budget: &mut RegexBudget,
    ) -> Result<AlertRoute, NotificationError> {
        if !text.mute_time_intervals.is_empty() || !text.active_time_intervals.is_empty() {
            return invalid(
                "route: the root route has neither mute_time_intervals nor active_time_intervals; set them on a child route",
            );
        }
        let root = AlertRoute::to_receiver("").build_child(text, intervals, budget)?;
        if root.receiver.is_empty() || !root.matchers.0.is_empty() || root.continues {
            return invalid("route: the root route needs a receiver, and has neither matchers nor continue");
        }
        Ok(root)
    }

    fn build_child(
        &self,
        text: RouteText,
        intervals: &TimeIntervalTable,
        budget: &mut RegexBudget,
    ) -> Result<AlertRoute, NotificationError> {
        let matchers = text.matchers.with_maps(text.r#match, text.match_re).compile(budget)?;
        let mut route = AlertRoute {
            receiver: if text.receiver.is_empty() { self.receiver.clone() } else { text.receiver },
            key: self.key.child(&matchers),
            matchers,
            continues: text.r#continue,
            group_by: text.group_by.map_or_else(|| self.group_by.clone(), GroupBy::new),
            group_wait_ms: text.group_wait.map_or(self.group_wait_ms, |own| own.0),
            group_interval_ms: text.group_interval.map_or(self.group_interval_ms, |own| own.0),
            repeat_interval_ms: text.repeat_interval.map_or(self.repeat_interval_ms, |own| own.0),
            schedule: RouteSchedule {
                mute: intervals.find_positions("mute_time_intervals", &text.mute_time_intervals)?,
                active: intervals.find_positions("active_time_intervals", &text.active_time_intervals)?,
            },
            children: Vec::new(),
        };
        if route.group_interval_ms.min(route.repeat_interval_ms) == 0 {
            return invalid(format!("route {}: group_interval and repeat_interval cannot be zero", route.key));
        }
        route.group_interval_ms = route.group_interval_ms.max(MIN_INTERVAL_MS);
        route.repeat_interval_ms = route.repeat_interval_ms.max(MIN_INTERVAL_MS);
        if route.receiver.len() > MAX_NAME_BYTES {
            return invalid(format!("the name of a receiver has at most {MAX_NAME_BYTES} bytes"));
        }
        let children = text.routes.into_iter().map(|child| route.build_child(child, intervals, budget));
        route.children = children.collect::<Result<_, _>>()?;
        Ok(route)
    }

    /// Equal for routes whose groups have the same keys.
    pub fn key_hash(&self) -> u64 {
        self.key.hash
    }

    /// Returns the matchers of this route and of all routes below it.
    pub(crate) fn matcher_sets(&self) -> Vec<&MatcherSet> {
        self.children.iter().flat_map(AlertRoute::matcher_sets).chain([&self.matchers]).collect()
    }

    /// Returns the deepest routes that match. There is at least one.
    pub fn find_routes(&self, labels: &LabelMap) -> Vec<&AlertRoute> {
        let mut found = Vec::new();
        for child in self.children.iter().filter(|child| child.matchers.matches(labels)) {
            found.extend(child.find_routes(labels));
            found.truncate(MAX_ROUTES_PER_ALERT);
            if !child.continues || found.len() == MAX_ROUTES_PER_ALERT {
                break;
            }
        }
        if found.is_empty() { vec![self] } else { found }
    }

    pub fn group_labels<'l>(&self, labels: &'l LabelMap) -> Vec<(&'l str, &'l str)> {
        let names = &self.group_by.names;
        let keeps_all = names.contains(ALL_LABELS);
        let kept = labels.iter().filter(|(name, _)| keeps_all || names.contains(*name));
        kept.map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// Identifies the group of an alert, with the same text as Alertmanager.
    pub fn group_key(&self, labels: &LabelMap) -> String {
        format!("{}{}", self.key, self.group_key_suffix(labels))
    }

    /// The part of the group key that follows the key of the route.
    pub(crate) fn group_key_suffix(&self, labels: &LabelMap) -> String {
        let pairs: Vec<_> = self.group_labels(labels).iter().map(|(name, value)| format!("{name}={value:?}")).collect();
        format!(":{{{}}}", pairs.join(", "))
    }

    /// Returns the receivers that alerts with the `fixed` labels can reach.
    pub fn reachable_receivers(&self, fixed: &LabelMap) -> Vec<&str> {
        let below = self.reachable_children(fixed).flat_map(|child| child.reachable_receivers(fixed));
        below.chain([self.receiver.as_str()]).collect()
    }

    pub(crate) fn rename_receivers(&self, rename: &dyn Fn(&str) -> String) -> AlertRoute {
        AlertRoute {
            receiver: rename(&self.receiver),
            key: self.key.clone(),
            matchers: self.matchers.clone(),
            group_by: self.group_by.clone(),
            schedule: self.schedule.clone(),
            children: self.children.iter().map(|child| child.rename_receivers(rename)).collect(),
            ..*self
        }
    }

    /// Returns the positions of the time intervals of the routes that alerts with the `fixed` labels can reach.
    pub(crate) fn reachable_intervals(&self, fixed: &LabelMap) -> BTreeSet<usize> {
        let below = self.reachable_children(fixed).flat_map(|child| child.reachable_intervals(fixed));
        below.chain(self.schedule.mute.union(&self.schedule.active).copied()).collect()
    }

    /// Returns the routes that alerts with the `fixed` labels can reach, in the format of the configuration. Matchers
    /// of these labels are left out, since they can name other tenants.
    pub(crate) fn describe(
        &self,
        parent: Option<&AlertRoute>,
        intervals: &TimeIntervalTable,
        fixed: &LabelMap,
    ) -> serde_json::Value {
        let duration = |millis: i64| format!("{}s", millis / 1000);
        let matchers = self.matchers.0.iter().filter(|matcher| !fixed.contains_key(&matcher.name));
        let children = self.reachable_children(fixed).map(|child| child.describe(Some(self), intervals, fixed));
        let mut shown = serde_json::json!({
            "receiver": self.receiver,
            "matchers": matchers.map(ToString::to_string).collect::<Vec<_>>(),
            "continue": self.continues,
            "group_wait": duration(self.group_wait_ms),
            "group_interval": duration(self.group_interval_ms),
            "repeat_interval": duration(self.repeat_interval_ms),
        });
        shown["routes"] = children.collect();
        let RouteSchedule { mute, active } = &self.schedule;
        for (key, positions) in [("mute_time_intervals", mute), ("active_time_intervals", active)] {
            if !positions.is_empty() {
                shown[key] = intervals.select(positions).map(TimeInterval::name).collect();
            }
        }
        // Repeating an inherited list would multiply its size by the number of routes.
        if !parent.is_some_and(|parent| Arc::ptr_eq(&parent.group_by, &self.group_by)) {
            shown["group_by"] = self.group_by.written.as_slice().into();
        }
        shown
    }

    fn reachable_children(&self, fixed: &LabelMap) -> std::vec::IntoIter<&AlertRoute> {
        let can_match = |matcher: &model::Matcher| fixed.get(&matcher.name).is_none_or(|value| matcher.matches(value));
        self.children.iter().filter(|child| child.matchers.0.iter().all(can_match)).collect::<Vec<_>>().into_iter()
    }
}
