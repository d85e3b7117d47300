//! `--fallback-config`: a second settings file, from which a process starts if its own cannot be used. If the
//! second one does not help either, the process starts from the `last_valid` settings, which a `recorder` has kept.
//!
//! The process then follows the refused file like the processes that were running when it was edited: valid limits and
//! tokens apply. It has the fault `invalid_limits` until the whole file is good.

mod checked_load;
mod last_valid;
mod recorder;

pub use recorder::record_valid_settings;

use crate::settings::{OuroSettings, check_limits};
use checked_load::{has_content, load_for_disk, load_successor, load_usable};
use ingester::ClusterIdentity;
use last_valid::FallbackCandidate;
use model::Role;
use node::{FileCheck, ProcessFault, ProcessNode};
use settings::{SettingsError, SettingsSources};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tenancy::LimitTable;

/// How often a waiting task checks whether the settings file was corrected.
const CORRECTION_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The settings with which a process starts.
pub struct StartSettings {
    /// Those of the settings file, or else of the fallback.
    pub settings: OuroSettings,
    /// What reloads read.
    pub sources: SettingsSources,
    /// Why the settings file is not used.
    pub refusal: Option<String>,
    /// Why a fallback that exists would not help.
    pub fallback_warning: Option<String>,
}

impl StartSettings {
    pub(crate) fn load(
        sources: SettingsSources,
        fallback: Option<&Path>,
        role: Option<Role>,
    ) -> Result<StartSettings, String> {
        let Some(path) = fallback else {
            let settings = load_for_disk(&sources, role, ClusterIdentity::check_same_name)?;
            return Ok(StartSettings::from_file(settings, sources));
        };
        if !has_content(path) {
            return Ok(StartSettings::from_file(load_usable(&sources, role)?, sources));
        }

        let fallback = FallbackCandidate {
            description: format!("the fallback {}", path.display()),
            sources: sources.clone().with_file(Some(path)),
        };
        let previous = match load_usable(&fallback.sources, role) {
            Ok(previous) => previous,
            Err(error) => {
                let warning = format!("{} is invalid: {error}", fallback.description);
                let settings = load_usable(&sources, role).map_err(|why| format!("{why}\n{warning}"))?;
                return Ok(StartSettings {
                    fallback_warning: Some(warning),
                    ..StartSettings::from_file(settings, sources)
                });
            }
        };
        Ok(match load_successor(&sources, &previous, role) {
            Ok(settings) => StartSettings::from_file(settings, sources),
            Err(why) => StartSettings::from_fallback(previous, sources, fallback, &why),
        })
    }

    /// For a process whose files were both refused with `why`. Blocks while it asks other members.
    pub(crate) fn load_last_valid(
        sources: SettingsSources,
        role: Option<Role>,
        why: String,
    ) -> Result<StartSettings, String> {
        let load = |candidate: FallbackCandidate| Some((load_usable(&candidate.sources, role).ok()?, candidate));
        let found = last_valid::find_on_disk(&sources, role).into_iter().find_map(load);
        match found.or_else(|| last_valid::ask_members(&sources, role?)?.into_iter().find_map(load)) {
            Some((settings, fallback)) => Ok(StartSettings::from_fallback(settings, sources, fallback, &why)),
            None => Err(why),
        }
    }

    fn from_file(settings: OuroSettings, sources: SettingsSources) -> StartSettings {
        StartSettings { settings, sources, refusal: None, fallback_warning: None }
    }

    fn from_fallback(
        settings: OuroSettings,
        sources: SettingsSources,
        fallback: FallbackCandidate,
        why: &str,
    ) -> StartSettings {
        let refusal = Some(describe_refusal(why, &fallback.description));
        let sources = sources.with_fallback_in_use(fallback.description, fallback.sources);
        StartSettings { settings, sources, refusal, fallback_warning: None }
    }
}

fn describe_refusal(why: &str, fallback: &str) -> String {
    format!("{why}; {fallback} is used instead")
}

/// Returns the limits of all tenants. They follow the settings file.
pub fn watch_limits(running: &OuroSettings, role: Option<Role>, node: &ProcessNode) -> anyhow::Result<Arc<LimitTable>> {
    Ok(node.watch_limits(running.overrides()?, check_limits, file_check(running, role, node)))
}

/// Returns the check of a changed settings file. After a start from the fallback, the file must also fit `running`.
fn file_check(running: &OuroSettings, role: Option<Role>, node: &ProcessNode) -> FileCheck {
    let Some(fallback) = node.sources().fallback_in_use().map(str::to_owned) else {
        return Box::new(move |sources| {
            let loaded = load_for_disk(sources, role, ClusterIdentity::check_same_name);
            loaded.map(drop).map_err(|why| SettingsError::Invalid { why })
        });
    };
    let running = running.clone();
    Box::new(move |sources| {
        let loaded = load_successor(sources, &running, role);
        loaded.map(drop).map_err(|why| SettingsError::Invalid { why: describe_refusal(&why, &fallback) })
    })
}

/// Runs the compactor, but not with the limits of a fallback: its retention may be outdated, and deleted rows are lost.
pub fn spawn_compactor(compactor: compactor::Compactor, gate: &access::gate::AccessGate, node: &ProcessNode) {
    let health = node.health().clone();
    let uses_fallback = node.sources().fallback_in_use().is_some();
    let mut stopping = node.stop_signal();
    let credentials = gate.store.clone();
    node.spawn("compactor", async move {
        // The defaults may have another retention than a project's file.
        tokio::select! {
            () = credentials.wait_for_limits() => {}
            () = stopping.wait() => return,
        }
        if uses_fallback {
            tracing::warn!("compaction and retention wait until the settings file is corrected");
            while health.has_fault(ProcessFault::InvalidLimits) {
                if tokio::time::timeout(CORRECTION_CHECK_INTERVAL, stopping.wait()).await.is_ok() {
                    return;
                }
            }
            tracing::info!("compaction resumes");
        }
        compactor.run(stopping).await;
    });
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "{cluster: {name: a}, ingester: {placement: {control: [x, y, z]}}}";

    /// Returns the cluster's name and all that is reported, or the error.
    fn start(main: Option<&str>, fallback: Option<&str>, role: Option<Role>) -> String {
        let folder = tempfile::tempdir().expect("a folder");
        let [main, fallback] = [("main.yaml", main), ("fallback.yaml", fallback)].map(|(name, text)| {
            let path = folder.path().join(name);
            text.into_iter().for_each(|text| std::fs::write(&path, text).expect("written"));
            path
        });
        let variables = [("OURO_CLUSTER__ADVERTISE", "a:1"), ("OURO_CLUSTER__MEMBER", "m")];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let sources = SettingsSources::default().with_file(Some(&main)).with_variables(variables);
        match StartSettings::load(sources, Some(&fallback), role) {
            Ok(StartSettings { settings, sources, refusal, fallback_warning }) => {
                assert_eq!(OuroSettings::load(&sources.at_start(), role).expect("valid"), settings);
                let origin = if refusal.is_some() { "fallback" } else { "main" };
                format!("{origin} {}: {}", settings.cluster.name, refusal.or(fallback_warning).unwrap_or_default())
            }
            Err(why) => format!("error: {why}"),
        }
    }

    #[test]
    fn the_fallback_replaces_a_file_that_cannot_be_used() {
        let typo = "limits: {ingestion_rat: 1MiB}";
        let renamed = GOOD.replace("name: a", "name: b");
        let regrouped = GOOD.replace("x, y, z", "x");
        let reordered = GOOD.replace("x, y, z", "z, y, x");
        for (main, fallback, beginning, words) in [
            (Some(GOOD), Some(GOOD), "main a", ""),
            (Some(&*reordered), Some(GOOD), "main a", ""),
            (Some(&*renamed), None, "main b", ""),
            (Some(&*renamed), Some("\n"), "main b", ""),
            (Some(GOOD), Some(typo), "main a", "fallback.yaml is invalid"),
            (Some(typo), Some(GOOD), "fallback a", "ingestion_rat"),
            (Some("a: ["), Some(GOOD), "fallback a", "main.yaml"),
            (None, Some(GOOD), "fallback a", "cannot read"),
            (Some(&*renamed), Some(GOOD), "fallback a", "cluster.name is \"b\", but was \"a\""),
            (Some(&*regrouped), Some(GOOD), "fallback a", "ingester.placement.control"),
            (Some(typo), None, "error", "ingestion_rat"),
            (Some(typo), Some("a: ["), "error", "fallback.yaml is invalid"),
        ] {
            let outcome = start(main, fallback, Some(Role::Querier));
            assert!(outcome.starts_with(beginning) && outcome.contains(words), "{main:?}, {fallback:?}: {outcome}");
        }
        assert_eq!(start(Some(&renamed), Some(GOOD), None), "main b: ", "a single process has no cluster");
    }
}
