//! What a tenant has saved through the API, in parsed form.

use super::keyring::ConfigKeyring;
use crate::error::RulerError;
use crate::files::yaml::{RULE_FILE_LIMITS, read_groups};
use crate::files::{GroupOrigin, GroupText, MAX_LOADED_REGEX_SIZE};
use crate::group::{GroupSource, RuleGroup};
use crate::subscriptions::document::{SavedSubscriptions, Subscription};
use alerting::notifications::{ConfigSource, NotificationConfig, Silence};
use control::alerting_store::{DocumentKey, TenantDocuments};
use model::{ByteSize, RuleLanguage, TenantId};
use serde::{Deserialize, Serialize};
use settings::yaml::{self, YamlLimits};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

pub const MAX_CONFIG_SIZE: ByteSize = ByteSize(128 << 10);
/// Readers and the log get this instead of the reason, which can quote a secret.
const INVALID_CONFIG: &str = "the notification configuration is invalid, so its receivers are not notified; save it \
                              again to see the reason";

#[derive(Default)]
pub struct SavedAlerting {
    pub documents: Arc<TenantDocuments>,
    pub groups: BTreeMap<DocumentKey, Arc<SavedGroup>>,
    pub config: Option<Arc<NotificationConfig>>,
    /// The last result of adding the operator's configuration to `config`.
    pub with_operator_routes: Mutex<Option<Arc<NotificationConfig>>>,
    /// Sorted by id.
    pub silences: Vec<Silence>,
    pub subscriptions: Option<Arc<SavedSubscriptions>>,
    /// Documents that this ruler cannot read.
    pub faults: BTreeMap<DocumentKey, String>,
}

#[derive(Clone)]
pub enum ParsedDocument {
    Group(Arc<SavedGroup>),
    Config(Arc<NotificationConfig>),
    Silence(Silence),
    Subscriptions(Arc<SavedSubscriptions>),
    Fault(String),
}

pub struct SavedGroup {
    pub group: Arc<RuleGroup>,
    pub written: GroupText,
    /// The size as it was sent or with its aliases expanded, whichever is larger.
    pub size_bytes: usize,
}

/// A notification configuration as Mimir's API has it.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ConfigDocument {
    pub alertmanager_config: String,
    pub template_files: Option<BTreeMap<String, String>>,
}

impl ConfigDocument {
    /// Returns the text to parse, if it is within the bounds. An editor may have put a byte order mark before it.
    pub fn config_text(&self) -> Result<&str, RulerError> {
        let text = self.alertmanager_config.trim_start_matches('\u{feff}');
        let max_bytes = MAX_CONFIG_SIZE.as_usize();
        let limits = YamlLimits { max_expanded_bytes: max_bytes, ..YamlLimits::for_request(max_bytes) };
        yaml::parse_all(text, limits).map_err(RulerError::invalid)?;
        Ok(text)
    }

    /// `max_regex_size` is `None` for a configuration that was accepted earlier.
    pub fn parse_config(&self, max_regex_size: Option<ByteSize>) -> Result<NotificationConfig, RulerError> {
        let text = self.config_text()?;
        let source =
            ConfigSource::Tenant { template_files: &self.template_files.clone().unwrap_or_default(), max_regex_size };
        NotificationConfig::parse(text, source).map_err(RulerError::invalid)
    }
}

pub fn namespace_origin<'a>(
    tenant: &'a TenantId,
    api: RuleLanguage,
    namespace: &'a str,
    interval: Duration,
) -> GroupOrigin<'a> {
    GroupOrigin {
        tenant,
        source: GroupSource::Api(api),
        file: namespace,
        place: format!("namespace {namespace}"),
        interval,
    }
}

impl SavedAlerting {
    pub fn new(documents: Arc<TenantDocuments>, mut parsed: Vec<(DocumentKey, ParsedDocument)>) -> SavedAlerting {
        parsed.sort_by(|a, b| a.0.cmp(&b.0));
        let mut saved = SavedAlerting { documents, ..SavedAlerting::default() };
        for (key, document) in parsed {
            match document {
                ParsedDocument::Group(group) => drop(saved.groups.insert(key, group)),
                ParsedDocument::Config(config) => saved.config = Some(config),
                ParsedDocument::Silence(silence) => saved.silences.push(silence),
                ParsedDocument::Subscriptions(subscriptions) => saved.subscriptions = Some(subscriptions),
                ParsedDocument::Fault(why) => drop(saved.faults.insert(key, why)),
            }
        }
        saved
    }

    /// Groups are the same only if they were parsed once.
    pub fn has_same_rules(&self, other: &SavedAlerting) -> bool {
        let groups = self.groups.values().map(Arc::as_ptr);
        groups.eq(other.groups.values().map(Arc::as_ptr)) && self.faults == other.faults
    }

    /// Why the tenant's own configuration is unusable.
    pub fn config_fault(&self) -> Option<&str> {
        self.faults.get(&DocumentKey::NotificationConfig).map(String::as_str)
    }

    /// Empty if this ruler cannot read them.
    pub fn subscription_list(&self) -> &[Subscription] {
        self.subscriptions.as_ref().map_or(&[], |saved| &saved.list)
    }

    pub fn readable_subscriptions(&self) -> Result<&[Subscription], RulerError> {
        if self.faults.contains_key(&DocumentKey::Subscriptions) {
            return Err(RulerError::UnreadableSubscriptions);
        }
        Ok(self.subscription_list())
    }

    pub fn silence(&self, id: &str) -> Option<&Silence> {
        let at = self.silences.binary_search_by_key(&Some(id), |silence| silence.id.as_deref()).ok()?;
        Some(&self.silences[at])
    }

    /// Returns the parsed form of a document if it has this text.
    pub fn find_parsed(&self, key: &DocumentKey, text: &Arc<str>) -> Option<ParsedDocument> {
        self.documents.get(key).filter(|own| *own == text)?;
        let parsed = match key {
            DocumentKey::RuleGroup { .. } => self.groups.get(key).cloned().map(ParsedDocument::Group),
            DocumentKey::NotificationConfig => self.config.clone().map(ParsedDocument::Config),
            DocumentKey::Subscriptions => self.subscriptions.clone().map(ParsedDocument::Subscriptions),
            DocumentKey::Silence { id } => self.silence(id).cloned().map(ParsedDocument::Silence),
        };
        parsed.or_else(|| self.faults.get(key).cloned().map(ParsedDocument::Fault))
    }
}

impl ParsedDocument {
    /// Parses a document that was accepted earlier, whatever the tenant's limits are now. `interval` is the default of
    /// groups.
    pub fn parse(
        tenant: &TenantId,
        key: &DocumentKey,
        text: &str,
        interval: Duration,
        keyring: &ConfigKeyring,
    ) -> ParsedDocument {
        let parsed = match key {
            DocumentKey::RuleGroup { api, namespace, .. } => {
                parse_group(&namespace_origin(tenant, *api, namespace, interval), text)
            }
            DocumentKey::NotificationConfig => keyring.decrypt(tenant, text).and_then(|text| parse_saved_config(&text)),
            DocumentKey::Subscriptions => parse_subscriptions(tenant, text, keyring),
            DocumentKey::Silence { .. } => {
                Silence::parse(text.as_bytes(), None).map(ParsedDocument::Silence).map_err(RulerError::invalid)
            }
        };
        parsed.unwrap_or_else(|error| {
            tracing::error!(%tenant, ?key, %error, "cannot read a saved document");
            ParsedDocument::Fault(error.to_string())
        })
    }
}

fn parse_saved_config(text: &str) -> Result<ParsedDocument, RulerError> {
    let document = serde_json::from_str::<ConfigDocument>(text).ok();
    let config = document.and_then(|document| document.parse_config(None).ok());
    config.map(|config| ParsedDocument::Config(Arc::new(config))).ok_or_else(|| RulerError::invalid(INVALID_CONFIG))
}

fn parse_subscriptions(tenant: &TenantId, stored: &str, keyring: &ConfigKeyring) -> Result<ParsedDocument, RulerError> {
    let saved = keyring.decrypt(tenant, stored).ok().and_then(|text| SavedSubscriptions::parse(tenant, &text));
    Ok(ParsedDocument::Subscriptions(Arc::new(saved.ok_or(RulerError::UnreadableSubscriptions)?)))
}

pub(crate) fn parse_group(origin: &GroupOrigin<'_>, text: &str) -> Result<ParsedDocument, RulerError> {
    let mut document = yaml::parse(text, RULE_FILE_LIMITS).map_err(|why| origin.failure(why))?;
    let mut written: GroupText = read_groups(&mut document).map_err(|why| origin.failure(why))?;
    for expr in written.rules.iter_mut().flatten().flatten().filter_map(|rule| rule.expr.as_mut()) {
        *expr = logql::disambiguate(expr).into_owned();
    }
    let group = origin.check_group(document, &[], &written, MAX_LOADED_REGEX_SIZE)?;
    let size_bytes = written.to_yaml().len().max(text.len());
    Ok(ParsedDocument::Group(Arc::new(SavedGroup { group, written, size_bytes })))
}
