//! The signals that a process implements.

use crate::erased::{ErasedSignal, RegisteredSignal};
use crate::error::SignalError;
use crate::store::SignalStore;
use control::state::FeatureVersion;
use model::{InvalidSetting, PerSignal, ShardCounts, Signal};
use std::sync::Arc;
use tenancy::{RetentionSettings, ShorterRetention, TenantLimits};

/// Cheap to clone.
#[derive(Clone, Default)]
pub struct SignalRegistry(PerSignal<Arc<dyn RegisteredSignal>>);

impl SignalRegistry {
    /// Adds a signal.
    ///
    /// # Panics
    /// The registry has a signal with the same identifier.
    pub fn with<S: SignalStore>(mut self, store: S) -> SignalRegistry {
        let earlier = self.0.slot(S::PROFILE.signal).replace(Arc::new(ErasedSignal(store)));
        assert!(earlier.is_none(), "{} is registered twice", S::PROFILE.signal);
        self
    }

    pub fn get(&self, signal: Signal) -> Result<&Arc<dyn RegisteredSignal>, SignalError> {
        self.0.get(signal).ok_or(SignalError::NotImplemented(signal))
    }

    /// The identifiers in the order of their codes.
    pub fn signals(&self) -> impl Iterator<Item = Signal> {
        self.0.signals()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Arc<dyn RegisteredSignal>> {
        self.0.iter().map(|(_, signal)| signal)
    }

    /// Returns those of the `wanted` shards that all ingesters of a cluster with this version can hold.
    pub fn supported_shards(&self, wanted: ShardCounts, version: FeatureVersion) -> ShardCounts {
        let supported = self.iter().map(|signal| signal.profile()).filter(|profile| profile.min_version <= version);
        supported.map(|profile| (profile.signal, wanted.count(profile.signal))).collect()
    }

    /// Checks that the setting `shards` names only signals of this registry. The error names the key.
    pub fn check_shards(&self, shards: ShardCounts) -> Result<(), InvalidSetting> {
        shards.by_signal.signals().try_for_each(|signal| self.check_key("shards", signal))
    }

    /// Checks the limits that depend on signals. The error names the key.
    pub fn check_limits(&self, limits: &TenantLimits) -> Result<(), InvalidSetting> {
        self.check_retention(&limits.retention)?;
        self.iter().try_for_each(|signal| signal.check_limits(limits))
    }

    /// Checks the signals and selectors in `limits.retention`. The error names the key.
    pub fn check_retention(&self, retention: &RetentionSettings) -> Result<(), InvalidSetting> {
        retention.periods.signals().try_for_each(|signal| self.check_key("retention", signal))?;
        let check =
            |shorter| self.check_shorter(shorter).map_err(|why| InvalidSetting::because("retention.shorter", why));
        retention.shorter.iter().try_for_each(check)
    }

    fn check_key(&self, section: &str, signal: Signal) -> Result<(), InvalidSetting> {
        self.get(signal).map(drop).map_err(|error| InvalidSetting::because(format!("{section}.{signal}"), error))
    }

    fn check_shorter(&self, shorter: &ShorterRetention) -> Result<(), String> {
        let Some((signal, selector)) = shorter.selector() else {
            let keys: Vec<String> = self.signals().map(|signal| format!("`{signal}`")).collect();
            return Err(format!("set either {} to a selector", keys.join(" or ")));
        };
        if selector.is_empty() {
            return Err("a selector is empty".to_owned());
        }
        let parsed = self.get(signal).and_then(|signal| signal.parse_selector(selector));
        parsed.map(drop).map_err(|why| format!("{selector}: {why}"))
    }
}
