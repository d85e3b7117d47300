//! Applies changes of tenant limits in the settings file while the process runs.

use crate::aligned_timers::sleep_aligned;
use crate::health::{ProcessFault, ProcessHealth};
use crate::node::ProcessNode;
use model::{InvalidSetting, TenantId};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};
use settings::{SettingsError, SettingsSources};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tenancy::{LimitOverrides, LimitTable, TenantLimits};

/// How often the file is checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// The settings that can change at run time. Other changes in the file take effect at the next start.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct ReloadableSettings {
    limits: TenantLimits,
    tenants: BTreeMap<TenantId, Map<String, Value>>,
    limit_templates: BTreeMap<String, Map<String, Value>>,
    access: GroupTemplates,
}

/// The templates of `access.groups` change in one step with `tenants`. Otherwise the short retention of a template
/// could apply to a tenant whose own, longer one is in the same edit.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct GroupTemplates {
    groups: BTreeMap<String, GroupTemplate>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
struct GroupTemplate {
    tenants: Vec<TenantId>,
    template: Option<String>,
}

/// Validates limits beyond their types, with knowledge that lower crates lack.
pub type LimitCheck = fn(&TenantLimits) -> Result<(), InvalidSetting>;

/// Validates all settings of the file, and not only those that can change at run time.
pub type FileCheck = Box<dyn Fn(&SettingsSources) -> Result<(), SettingsError> + Send + Sync>;

impl ProcessNode {
    /// Returns the limits of all tenants. From now on they follow the settings file, as long as `check` accepts them.
    /// While `file_check` fails, the process has a fault, but valid limits still apply.
    pub fn watch_limits(&self, overrides: LimitOverrides, check: LimitCheck, file_check: FileCheck) -> Arc<LimitTable> {
        let table = Arc::new(LimitTable::new(&overrides));
        if self.sources().file_path().is_some() {
            let sources = self.sources().clone();
            let health = self.health().clone();
            let watch =
                LimitWatcher { sources, seen: None, overrides, check, file_check, table: table.clone(), health };
            self.spawn_until_stop("limits", watch.run());
        }
        table
    }
}

struct LimitWatcher {
    sources: SettingsSources,
    /// The content of the file at the last check.
    seen: Option<Result<Vec<u8>, String>>,
    /// The limits in effect.
    overrides: LimitOverrides,
    check: LimitCheck,
    file_check: FileCheck,
    table: Arc<LimitTable>,
    health: ProcessHealth,
}

impl LimitWatcher {
    async fn run(mut self) {
        loop {
            self.check_file().await;
            sleep_aligned(CHECK_INTERVAL).await;
        }
    }

    /// Applies the limits of the file if it has changed.
    async fn check_file(&mut self) {
        let Some(path) = self.sources.file_path() else { return };
        let found = Some(tokio::fs::read(path).await.map_err(|e| e.to_string()));
        if found == self.seen {
            return;
        }
        let shown = path.display().to_string();
        self.seen = found;
        let applied = self.load().map(|overrides| self.apply(overrides, &shown));
        let error = (self.file_check)(&self.sources).and(applied).err();
        self.health.report(ProcessFault::InvalidLimits, error.map(|error| error.to_string()));
    }

    fn apply(&mut self, overrides: LimitOverrides, file: &str) {
        for change in overrides.changes(&self.overrides) {
            telemetry::audit("limit changed", file, format_args!("{change}"));
        }
        self.table.replace(&overrides);
        self.overrides = overrides;
    }

    fn load(&self) -> Result<LimitOverrides, SettingsError> {
        self.sources.load_checked(&ReloadableSettings::default(), |settings| self.build_overrides(settings))
    }

    fn build_overrides(&self, settings: ReloadableSettings) -> Result<LimitOverrides, InvalidSetting> {
        let ReloadableSettings { limits, tenants, limit_templates, access } = settings;
        let groups = access.groups.into_values();
        let assignments =
            groups.flat_map(|group| group.tenants.into_iter().zip(group.template.into_iter().cycle())).collect();
        let overrides = LimitOverrides::from_settings(limits, tenants)?.with_templates(limit_templates, assignments)?;
        overrides.check(self.check)?;
        Ok(overrides)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    fn watch(path: &Path) -> LimitWatcher {
        let table = Arc::default();
        let overrides = LimitOverrides::default();
        let check: LimitCheck = |limits| {
            if limits.shards == tenancy::ShardSetting::Fixed(13) {
                Err(InvalidSetting::new("shards", "13 brings bad luck"))
            } else {
                Ok(())
            }
        };
        let sources = SettingsSources::default().with_file(Some(path));
        LimitWatcher {
            sources,
            seen: None,
            overrides,
            check,
            file_check: Box::new(|_| Ok(())),
            table,
            health: ProcessHealth::default(),
        }
    }

    #[tokio::test]
    async fn limits_follow_the_file() {
        let dir = tempfile::tempdir().expect("a folder");
        let path = dir.path().join("settings.toml");
        let mut watch = watch(&path);
        let table = watch.table.clone();
        let shards = |name: &str| {
            table.tenant_limits(&TenantId::new(name).expect("a name")).count_shards(model::Signal::Logs, 1)
        };
        // A missing, incomplete or invalid file changes nothing.
        for (text, want) in [
            (None, (1, 1)),
            (Some("data = \"x\"\n[limits]\nshards = 3\n[tenants.a]\nshards = 7\n"), (7, 3)),
            (Some("[limits]\nshards = 3\n[tenants.a]\nshar"), (7, 3)),
            (Some("[limits]\nshards = 3\n[tenants.a]\nshard = 9\n"), (7, 3)),
            (Some("[limits]\nshards = 3\n[tenants.a]\nshards = 13\n"), (7, 3)),
            (None, (7, 3)),
            (Some("[limits]\nshards = 4\n"), (4, 4)),
            (Some(""), (1, 1)),
        ] {
            match text {
                Some(text) => std::fs::write(&path, text).expect("written"),
                None => drop(std::fs::remove_file(&path)),
            }
            watch.check_file().await;
            assert_eq!((shards("a"), shards("b")), want, "{text:?}");
        }
    }
}
