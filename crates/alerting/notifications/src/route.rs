//! The routing tree, which assigns alerts to receivers and groups them.

use crate::alert::LabelMap;
use crate::error::{NotificationError, invalid};
use crate::matchers::MatcherSet;
use serde::Deserialize;

/// In `group_by`, stands for all labels.
const ALL_LABELS: &str = "...";
const MAX_ROUTES_PER_ALERT: usize = 20;
const MAX_NAME_BYTES: usize = 255;

/// A duration in milliseconds.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(try_from = "String")]
pub(crate) struct ConfigDuration(pub i64);

impl TryFrom<String> for ConfigDuration {
    type Error = String;

    fn try_from(text: String) -> Result<ConfigDuration, String> {
        templates::parse_duration(&text).map(|duration| ConfigDuration(duration.as_millis() as i64))
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct RouteText {
    receiver: Option<String>,
    matchers: MatcherSet,
    r#match: LabelMap,
    match_re: LabelMap,
    r#continue: bool,
    group_by: Option<Vec<String>>,
    group_wait: Option<ConfigDuration>,
    group_interval: Option<ConfigDuration>,
    repeat_interval: Option<ConfigDuration>,
    routes: Vec<RouteText>,
}

/// A route, with what it inherits from its parents.
#[derive(Debug)]
pub struct AlertRoute {
    pub receiver: String,
    /// The matchers of all routes from the root to this one.
    key: String,
    matchers: MatcherSet,
    continues: bool,
    group_by: Vec<String>,
    pub(crate) group_wait_ms: i64,
    pub(crate) group_interval_ms: i64,
    pub(crate) repeat_interval_ms: i64,
    children: Vec<AlertRoute>,
}

impl AlertRoute {
    /// A route for all alerts, with Alertmanager's defaults.
    pub(crate) fn to_receiver(receiver: &str) -> AlertRoute {
        AlertRoute {
            receiver: receiver.into(),
            key: String::new(),
            matchers: MatcherSet::default(),
            continues: false,
            group_by: Vec::new(),
            group_wait_ms: 30_000,
            group_interval_ms: 5 * 60_000,
            repeat_interval_ms: 4 * 3_600_000,
            children: Vec::new(),
        }
    }

    pub(crate) fn from_root(text: RouteText) -> Result<AlertRoute, NotificationError> {
        let root = AlertRoute::to_receiver("").build_child(text)?;
        if root.receiver.is_empty() || !root.matchers.0.is_empty() || root.continues {
            return invalid("route: the root route needs a receiver, and has neither matchers nor continue");
        }
        Ok(root)
    }

    fn build_child(&self, text: RouteText) -> Result<AlertRoute, NotificationError> {
        let matchers = text.matchers.with_maps(text.r#match, text.match_re)?;
        let separator = if self.key.is_empty() { "" } else { "/" };
        let mut route = AlertRoute {
            receiver: text.receiver.unwrap_or_else(|| self.receiver.clone()),
            key: format!("{}{separator}{{{}}}", self.key, matchers.texts().join(",")),
            matchers,
            continues: text.r#continue,
            group_by: text.group_by.unwrap_or_else(|| self.group_by.clone()),
            group_wait_ms: text.group_wait.map_or(self.group_wait_ms, |own| own.0),
            group_interval_ms: text.group_interval.map_or(self.group_interval_ms, |own| own.0),
            repeat_interval_ms: text.repeat_interval.map_or(self.repeat_interval_ms, |own| own.0),
            children: Vec::new(),
        };
        if route.group_interval_ms.min(route.repeat_interval_ms) < 1000 {
            return invalid(format!("route {}: group_interval and repeat_interval must be at least 1s", route.key));
        }
        if route.receiver.len() > MAX_NAME_BYTES {
            return invalid(format!("the name of a receiver has at most {MAX_NAME_BYTES} bytes"));
        }
        route.children = text.routes.into_iter().map(|child| route.build_child(child)).collect::<Result<_, _>>()?;
        Ok(route)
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

    pub fn group_labels(&self, labels: &LabelMap) -> LabelMap {
        let mut kept = labels.clone();
        kept.retain(|name, _| self.group_by.iter().any(|by| by == name || by == ALL_LABELS));
        kept
    }

    /// Identifies the group of an alert, with the same text as Alertmanager.
    pub fn group_key(&self, labels: &LabelMap) -> String {
        let pairs: Vec<_> = self.group_labels(labels).iter().map(|(name, value)| format!("{name}={value:?}")).collect();
        format!("{}:{{{}}}", self.key, pairs.join(", "))
    }

    /// Returns the receivers that alerts with the `fixed` labels can reach.
    pub fn reachable_receivers(&self, fixed: &LabelMap) -> Vec<&str> {
        let below = self.reachable_children(fixed).flat_map(|child| child.reachable_receivers(fixed));
        below.chain([self.receiver.as_str()]).collect()
    }

    /// Returns the routes that alerts with the `fixed` labels can reach, in the format of the configuration. Matchers
    /// of these labels are left out, since they can name other tenants.
    pub fn describe(&self, fixed: &LabelMap) -> serde_json::Value {
        let duration = |millis: i64| format!("{}s", millis / 1000);
        let matchers = self.matchers.0.iter().filter(|matcher| !fixed.contains_key(&matcher.name));
        serde_json::json!({
            "receiver": self.receiver,
            "matchers": matchers.map(ToString::to_string).collect::<Vec<_>>(),
            "continue": self.continues,
            "group_by": self.group_by,
            "group_wait": duration(self.group_wait_ms),
            "group_interval": duration(self.group_interval_ms),
            "repeat_interval": duration(self.repeat_interval_ms),
            "routes": self.reachable_children(fixed).map(|child| child.describe(fixed)).collect::<Vec<_>>(),
        })
    }

    fn reachable_children(&self, fixed: &LabelMap) -> std::vec::IntoIter<&AlertRoute> {
        let can_match = |matcher: &model::Matcher| fixed.get(&matcher.name).is_none_or(|value| matcher.matches(value));
        self.children.iter().filter(|child| child.matchers.0.iter().all(can_match)).collect::<Vec<_>>().into_iter()
    }
}
