//! The limits in the files of Loki or Mimir.

use anyhow::{Context, ensure};
use settings::yaml::{self, YamlLimits, YamlNode};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OldSystem {
    Loki,
    Mimir,
}

pub struct OldLimits {
    /// The program whose files these are.
    pub system: OldSystem,
    /// Null if the system is not converted.
    pub config: YamlNode,
    /// The section of `config` that applies to all tenants.
    pub defaults: YamlNode,
    /// The overrides, by tenant.
    pub tenants: BTreeMap<String, YamlNode>,
}

/// The limits that apply to one tenant, or the defaults. It records which keys are read.
pub struct OldTenantLimits<'l> {
    /// The whole files.
    pub all: &'l OldLimits,
    /// The section that is being converted, if this system has it.
    pub own: Option<&'l YamlNode>,
    /// The other keys are reported as left out.
    read_keys: RefCell<BTreeSet<&'static str>>,
}

impl OldLimits {
    pub fn read(system: OldSystem, config: Option<&Path>, overrides: Option<&Path>) -> anyhow::Result<OldLimits> {
        let read = |path: &Path| read_yaml(path).with_context(|| format!("cannot read {}", path.display()));
        OldLimits::new(system, config.map(read).transpose()?, overrides.map(read).transpose()?)
    }

    pub fn new(system: OldSystem, config: Option<YamlNode>, overrides: Option<YamlNode>) -> anyhow::Result<OldLimits> {
        let (key, storage_key, flag) = match system {
            OldSystem::Loki => ("limits_config", "schema_config", "--loki-overrides"),
            OldSystem::Mimir => ("limits", "blocks_storage", "--mimir-overrides"),
        };
        // A system with default limits still names its storage. The values of a chart have both further down.
        ensure!(
            config.as_ref().is_none_or(|config| config.get(key).or(config.get(storage_key)).is_some()),
            "{system:?}'s file has no `{key}`; give the file that {system:?} reads, or add `{key}: {{}}`"
        );
        let config = config.unwrap_or_default();
        let defaults = config.get(key).cloned().unwrap_or_default();

        let named_files = [
            config.get("runtime_config").and_then(|runtime| runtime.get("file")),
            defaults.get("per_tenant_override_config"),
        ];
        if let Some(file) = named_files.into_iter().flatten().find(|file| !file.text.is_empty()) {
            ensure!(
                overrides.is_some(),
                "{system:?} also reads {}, which may have longer retentions; give it with {flag}",
                file.text
            );
        }
        let overrides = overrides.unwrap_or_default();
        let is_empty = overrides.entries().is_empty() && overrides.text.is_empty();
        ensure!(is_empty || overrides.get("overrides").is_some(), "the file of {flag} has no `overrides`");
        let entries = overrides.get("overrides").map(YamlNode::entries).unwrap_or_default();
        let tenants = entries.iter().map(|(name, limits)| (name.text.clone(), limits.clone()));
        let mut tenants: BTreeMap<_, _> = tenants.collect();

        // Without authentication, Loki has one tenant. Its agents name none, so Ouro gives it another name.
        if config.get("auth_enabled").and_then(|node| yaml::parse_bool(&node.text)) == Some(false)
            && let Some(limits) = tenants.get("fake").cloned()
        {
            tenants.insert(model::tenant::ANONYMOUS.to_owned(), limits);
        }
        Ok(OldLimits { system, config, defaults, tenants })
    }

    pub fn of_tenant(&self, tenant: Option<&str>) -> OldTenantLimits<'_> {
        let own = tenant.map_or(Some(&self.defaults), |tenant| self.tenants.get(tenant));
        OldTenantLimits { all: self, own, read_keys: RefCell::default() }
    }
}

impl<'l> OldTenantLimits<'l> {
    pub fn get(&self, key: &'static str) -> Option<&'l YamlNode> {
        self.read_keys.borrow_mut().insert(key);
        self.own.and_then(|own| own.get(key)).or(self.all.defaults.get(key))
    }

    /// `None` if the key is not set. Fails if `parse` returns nothing.
    pub fn parse<T>(&self, key: &'static str, parse: impl FnOnce(&YamlNode) -> Option<T>) -> anyhow::Result<Option<T>> {
        let Some(node) = self.get(key) else { return Ok(None) };
        let value = parse(node)
            .with_context(|| format!("line {}: cannot convert {}", node.position.line, self.describe(key)))?;
        Ok(Some(value))
    }

    /// Such as `Loki's max_line_size: 1MB`.
    pub fn describe(&self, key: &'static str) -> String {
        let value = self.get(key).filter(|node| node.is_scalar()).map(|node| format!(": {}", node.text));
        format!("{:?}'s {key}{}", self.all.system, value.unwrap_or_default())
    }

    pub fn describe_unread_keys(&self) -> Vec<String> {
        let keys = self.own.map(YamlNode::entries).unwrap_or_default().iter().map(|(key, _)| key.text.as_str());
        let describe = |key: &str| {
            let is_stream_limit = key.contains("streams_per_user") || key.starts_with("per_stream_");
            let why = if is_stream_limit { ": Ouro does not limit streams" } else { "" };
            format!("{:?}'s {key} is left out{why}.", self.all.system)
        };
        keys.filter(|key| !self.read_keys.borrow().contains(key)).map(describe).collect()
    }
}

fn read_yaml(path: &Path) -> anyhow::Result<YamlNode> {
    let root = yaml::parse(&settings::decode_text(&std::fs::read(path)?)?, YamlLimits::FILE)?;
    root.check_keys()?;
    Ok(root)
}
