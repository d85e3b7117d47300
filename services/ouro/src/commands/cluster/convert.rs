//! `ouro convert`: turns the limits of Loki and Mimir into settings.
//!
//! `old_limits` reads their files. For the defaults and for each tenant, `key_table` and `retention` fill a `section`.

mod key_table;
mod old_limits;
mod retention;
mod section;

use anyhow::Context;
use model::TenantId;
use old_limits::{OldLimits, OldSystem};
use section::SettingsSection;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use tenancy::{LimitOverrides, TenantLimits};

const HEADER: &str = "# Only keys in the files are converted: no flags, and no defaults of Loki or Mimir.\n";

#[derive(Debug, clap::Args)]
pub struct ConvertArgs {
    /// Loki's configuration, with limits_config.
    #[arg(long, value_name = "FILE", required_unless_present = "mimir")]
    loki: Option<PathBuf>,
    /// Loki's runtime configuration, with overrides.
    #[arg(long, value_name = "FILE", requires = "loki")]
    loki_overrides: Option<PathBuf>,
    /// Mimir's configuration, with limits.
    #[arg(long, value_name = "FILE")]
    mimir: Option<PathBuf>,
    /// Mimir's runtime configuration, with overrides.
    #[arg(long, value_name = "FILE", requires = "mimir")]
    mimir_overrides: Option<PathBuf>,
}

#[derive(serde::Deserialize)]
struct PrintedSettings {
    limits: TenantLimits,
    #[serde(default)]
    tenants: BTreeMap<TenantId, Map<String, Value>>,
}

pub fn print_converted_limits(args: &ConvertArgs) -> anyhow::Result<()> {
    let loki = OldLimits::read(OldSystem::Loki, args.loki.as_deref(), args.loki_overrides.as_deref())?;
    let mimir = OldLimits::read(OldSystem::Mimir, args.mimir.as_deref(), args.mimir_overrides.as_deref())?;
    let text = convert_limits(&loki, &mimir)?;
    check_settings(&text).context("Ouro would refuse the converted settings")?;
    printing::print_document(&text);
    Ok(())
}

fn convert_limits(loki: &OldLimits, mimir: &OldLimits) -> anyhow::Result<String> {
    let convert = |tenant: Option<&str>| {
        let sides = [loki.of_tenant(tenant), mimir.of_tenant(tenant)];
        let mut section = SettingsSection::default();
        key_table::convert_keys(&sides, &mut section)?;
        retention::convert_retention(&sides, &mut section)?;
        section.comments.extend(sides.iter().flat_map(|side| side.describe_unread_keys()));
        anyhow::Ok(section)
    };
    let defaults = convert(None)?;
    let mut text = HEADER.to_owned() + &defaults.render("limits", 0);

    let tenants: BTreeSet<&String> = loki.tenants.keys().chain(mimir.tenants.keys()).collect();
    if !tenants.is_empty() {
        text += "tenants:\n";
    }
    for tenant in tenants {
        let section = convert(Some(tenant)).with_context(|| format!("the overrides of {tenant}"))?;
        text += &section.without(&defaults).render(&model::quoted(tenant), 1);
    }
    Ok(text)
}

/// Checks the text as the server does.
fn check_settings(text: &str) -> anyhow::Result<LimitOverrides> {
    let PrintedSettings { limits, tenants } = serde_json::from_value(settings::yaml::from_str(text)?)?;
    let overrides = LimitOverrides::from_settings(limits, tenants)?;
    overrides.check(builtin_signals::check_limits)?;
    Ok(overrides)
}

#[cfg(test)]
mod tests;
