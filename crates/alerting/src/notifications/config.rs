//! Reads Alertmanager's configuration file. Fields that Ouro does not have are refused by name.

mod operator_routes;
mod subscribers;

pub use subscribers::{OutageSubscriber, SubscribedApplications};

use crate::notifications::alert::{LabelMap, PostedAlert};
use crate::notifications::error::{NotificationError, invalid};
use crate::notifications::inhibition::{InhibitRule, InhibitRuleText};
use crate::notifications::integration::{ReceiverIntegration, ReceiverText};
use crate::notifications::matchers::{MatcherSet, document_budget};
use crate::notifications::message::NotificationMessage;
use crate::notifications::planned::PlannedNotification;
use crate::notifications::route::{AlertRoute, RouteText};
use crate::notifications::shared_fields::{ConfigContext, ConfigSource, GlobalConfig};
use crate::notifications::time_interval::{TimeInterval, TimeIntervalTable};
use crate::templates::TemplateLibrary;
use model::ByteSize;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;
use settings::yaml::{self, YamlError, YamlLimits, YamlNode};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, LazyLock};
use subscribers::SubscriberTable;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// All configurations share one parsed copy.
static DEFAULT_TEMPLATES: LazyLock<Result<TemplateLibrary, String>> = LazyLock::new(|| {
    TemplateLibrary::default().with_files([
        ("default", include_str!("config/default.tmpl")),
        ("ouro.outage", include_str!("config/outage.tmpl")),
    ])
});
const DEFAULT_RESOLVE_TIMEOUT_MS: i64 = 5 * 60_000;
/// The receiver of tenants without a configuration.
const NOBODY: &str = "nobody";
/// Each integration has a copy of what it takes from `global`.
const MAX_INHERITED_SIZE: ByteSize = ByteSize::mib(16);
/// Earlier releases saved configurations without that limit.
const MAX_SAVED_INHERITED_SIZE: ByteSize = ByteSize::mib(256);

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ConfigText {
    global: Option<GlobalConfig>,
    route: RouteText,
    receivers: Vec<ReceiverText>,
    inhibit_rules: Vec<InhibitRuleText>,
    templates: Vec<String>,
    time_intervals: Vec<TimeInterval>,
    /// The older name of `time_intervals`.
    mute_time_intervals: Vec<TimeInterval>,
    /// Ignored, like the next: they say how Alertmanager reports on itself.
    #[serde(rename = "tracing")]
    _tracing: IgnoredAny,
    #[serde(rename = "event_recorder")]
    _event_recorder: IgnoredAny,
}

/// A validated configuration. The default notifies nobody.
#[derive(Clone)]
pub struct NotificationConfig {
    pub route: Arc<AlertRoute>,
    subscriber_table: Option<Arc<SubscriberTable>>,
    /// Applies beside a tenant's own configuration. None of its receivers has the name of one of the tenant.
    operator: Option<Arc<NotificationConfig>>,
    /// Whether the routes of the tenant are unknown for now.
    pub(crate) lacks_tenant_routes: bool,
    pub(crate) receivers: Arc<HashMap<String, Arc<[ReceiverIntegration]>>>,
    pub(crate) templates: TemplateLibrary,
    pub(crate) resolve_timeout_ms: i64,
    pub is_from_operator: bool,
    /// The size of its compiled regular expressions.
    pub regex_size: ByteSize,
    pub(crate) inhibit_rules: Arc<[InhibitRule]>,
    time_intervals: Arc<TimeIntervalTable>,
    /// Equal for configurations that have the same kind of source, the same text and the same template files.
    pub digest: u64,
}

impl Default for NotificationConfig {
    fn default() -> NotificationConfig {
        NotificationConfig {
            route: Arc::new(AlertRoute::to_receiver(NOBODY)),
            subscriber_table: None,
            operator: None,
            lacks_tenant_routes: false,
            receivers: Arc::default(),
            templates: TemplateLibrary::default(),
            resolve_timeout_ms: DEFAULT_RESOLVE_TIMEOUT_MS,
            is_from_operator: false,
            regex_size: ByteSize(0),
            inhibit_rules: Arc::default(),
            time_intervals: Arc::default(),
            digest: 0,
        }
    }
}

/// Saved routes can refer to a receiver with `name: null` by that word.
pub(crate) fn parse_config_tree(text: &str) -> Result<YamlNode, YamlError> {
    let mut root = yaml::parse_first(text, YamlLimits::FILE)?;
    let receivers = root.get_mut("receivers").into_iter().flat_map(YamlNode::items_mut);
    receivers.filter_map(|receiver| receiver.get_mut("name")).for_each(YamlNode::keep_null_as_word);
    Ok(root)
}

impl NotificationConfig {
    /// Reads the operator's template files too. The caller must check a tenant's text against tighter `YamlLimits`.
    pub fn parse(text: &str, source: ConfigSource<'_>) -> Result<NotificationConfig, NotificationError> {
        let mut digest = xxh3_64_with_seed(text.as_bytes(), matches!(source, ConfigSource::Operator { .. }).into());
        let text: ConfigText =
            parse_config_tree(text).and_then(|root| root.deserialize()).or_else(|error| invalid(error.to_string()))?;
        let global = text.global.unwrap_or_default();
        let templates = load_templates(&text.templates, source, &mut digest)?;
        let (mut budget, max_inherited) = match source {
            ConfigSource::Tenant { max_regex_size: limit @ Some(_), .. } => {
                (document_budget(limit), MAX_INHERITED_SIZE)
            }
            _ => (document_budget(None), MAX_SAVED_INHERITED_SIZE),
        };
        let integrations: usize = text.receivers.iter().map(ReceiverText::integration_count).sum();
        if (global.inherited_bytes() * integrations) as u64 > max_inherited.0 {
            return invalid(format!(
                "global: its values are too long for {integrations} integrations; the limit for their copies is {max_inherited}"
            ));
        }
        let context = ConfigContext { global: &global, source };
        let mut receivers = HashMap::new();
        for receiver in text.receivers {
            let name = receiver.name.clone();
            let integrations =
                receiver.build(&context).or_else(|error| invalid(format!("receiver {name:?}, {error}")))?;
            if receivers.insert(name.clone(), Arc::from(integrations)).is_some() {
                return invalid(format!("receiver {name:?} is defined twice"));
            }
        }
        let time_intervals =
            TimeIntervalTable::new(text.time_intervals.into_iter().chain(text.mute_time_intervals).collect())?;
        let route = AlertRoute::from_root(text.route, &time_intervals, &mut budget)?;
        let inhibit_rules = text.inhibit_rules.into_iter().map(|rule| rule.build(&mut budget));
        if let Some(name) =
            route.reachable_receivers(&BTreeMap::new()).iter().find(|name| !receivers.contains_key(**name))
        {
            return invalid(format!("a route names the receiver {name:?}, which is not defined"));
        }
        Ok(NotificationConfig {
            route: Arc::new(route),
            subscriber_table: None,
            operator: None,
            lacks_tenant_routes: false,
            receivers: Arc::new(receivers),
            templates,
            resolve_timeout_ms: global.resolve_timeout.map_or(DEFAULT_RESOLVE_TIMEOUT_MS, |timeout| timeout.0),
            is_from_operator: matches!(source, ConfigSource::Operator { .. }),
            inhibit_rules: inhibit_rules.collect::<Result<_, _>>()?,
            time_intervals: Arc::new(time_intervals),
            regex_size: budget.used(),
            digest,
        })
    }

    /// Returns the names of the time intervals because of which a route of this configuration is muted, or none if it
    /// is not. The answer can change only at the start of a minute.
    pub fn muting_intervals(&self, route: &AlertRoute, now_ms: i64) -> Vec<&str> {
        self.defining(&route.receiver).time_intervals.muting_names(&route.schedule, now_ms)
    }

    /// Returns the routes that alerts with the `fixed` labels can reach, their time intervals and the names of their
    /// receivers, as a configuration that `amtool` can read.
    pub fn describe(&self, fixed: &LabelMap) -> serde_json::Value {
        let receivers = self.receiver_names(fixed);
        let mut shown = json!({ "route": self.route.describe(None, &self.time_intervals, fixed) });
        shown["receivers"] = receivers.into_iter().map(|name| json!({ "name": name })).collect();
        let positions = self.route.reachable_intervals(fixed);
        if !positions.is_empty() {
            shown["time_intervals"] = self.time_intervals.select(&positions).map(|interval| json!(interval)).collect();
        }
        shown
    }

    pub fn integration_kinds(&self, receiver: &str) -> Vec<&'static str> {
        self.integrations(receiver).iter().map(|integration| integration.kind).collect()
    }

    pub(crate) fn integrations(&self, receiver: &str) -> &[ReceiverIntegration] {
        self.defining(receiver).receivers.get(receiver).map_or(&[], |integrations| &integrations[..])
    }

    pub(crate) fn matcher_sets(&self) -> Vec<&MatcherSet> {
        let mut sets = Vec::from_iter(self.layers().flat_map(|config| config.route.matcher_sets()));
        sets.extend(self.all_inhibit_rules().flat_map(|rule| [&rule.source, &rule.target]));
        sets
    }

    /// Returns for each of a tenant's alerts the one that inhibits it.
    pub fn find_inhibitors<'a>(&self, alerts: &[&'a PostedAlert], now: i64) -> Vec<Option<&'a PostedAlert>> {
        let mut sources = vec![None; alerts.len()];
        for rule in self.inhibit_rules.iter() {
            rule.add_sources(alerts, &mut sources, now);
        }
        sources
    }

    /// Notes where a notification of this configuration goes. This can expand templates and read files, so do not call
    /// it on a thread that serves requests.
    pub fn set_destination(&self, planned: &mut PlannedNotification, tenant: &str) {
        let fields = self.integrations(&planned.receiver)[planned.integration].destination_fields();
        let templates = &self.defining(&planned.receiver).templates;
        let destination = fields.hash_for(&NotificationMessage::new(planned, templates, tenant, ""));
        planned.destination = destination;
    }
}

fn load_templates(
    patterns: &[String],
    source: ConfigSource<'_>,
    digest: &mut u64,
) -> Result<TemplateLibrary, NotificationError> {
    let mut files = Vec::new();
    match source {
        ConfigSource::Tenant { template_files, .. } => files.extend(template_files.clone()),
        ConfigSource::Operator { folder } => {
            for file in patterns.iter().flat_map(|pattern| settings::matching_files(&folder.join(pattern))) {
                let name = file.display().to_string();
                let bytes = std::fs::read(file).or_else(|error| invalid(format!("templates: {name}: {error}")))?;
                // Go reads templates in any encoding.
                files.push((name, String::from_utf8_lossy(&bytes).into_owned()));
            }
        }
    }
    for (_, text) in &files {
        *digest = xxh3_64_with_seed(text.as_bytes(), *digest);
    }
    let defaults = DEFAULT_TEMPLATES.as_ref().or_else(invalid)?;
    defaults.with_files(files.iter().map(|(name, text)| (name.as_str(), text.as_str()))).or_else(invalid)
}

#[cfg(test)]
mod tests;
