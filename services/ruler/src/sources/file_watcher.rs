//! Watches the rule files.

use super::RuleSet;
use crate::error::RulerError;
use crate::files::{self, RuleFileName, RuleFileText};
use crate::group::RuleGroup;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Checks the rule files for changes at an interval.
pub struct RuleFileWatcher {
    folder: PathBuf,
    interval: Duration,
    poll_interval: Duration,
    seen: files::RuleFileTexts,
    loaded: BTreeMap<RuleFileName, LoadedRuleFile>,
    rules: watch::Sender<Arc<RuleSet>>,
}

#[derive(Default)]
struct LoadedRuleFile {
    /// Those of the last valid version. Without one, the valid ones of the current version.
    groups: Vec<Arc<RuleGroup>>,
    was_valid: bool,
    /// The mistakes in the current version, and their consequence.
    fault: Option<String>,
}

impl RuleFileWatcher {
    /// Creates the watcher and loads all files. An invalid file does not prevent the start, since the files of other
    /// tenants may be valid.
    pub fn new(folder: PathBuf, interval: Duration, poll_interval: Duration) -> RuleFileWatcher {
        let (seen, loaded, rules) = Default::default();
        let mut watcher = RuleFileWatcher { folder, interval, poll_interval, seen, loaded, rules };
        watcher.reload();
        watcher
    }

    pub fn rules(&self) -> watch::Receiver<Arc<RuleSet>> {
        self.rules.subscribe()
    }

    pub async fn run(mut self) {
        loop {
            node::sleep_aligned(self.poll_interval).await;
            // Parsing large files would block the runtime.
            let reloaded = tokio::task::spawn_blocking(move || {
                self.reload();
                self
            });
            match reloaded.await {
                Ok(watcher) => self = watcher,
                Err(error) => return tracing::error!(%error, "stopped watching rule files"),
            }
        }
    }

    /// Reloads the files if any has changed.
    fn reload(&mut self) {
        let texts = files::read_folder(&self.folder);
        if texts == self.seen {
            return;
        }

        // If a folder cannot be read, its files may still exist.
        let is_there = |name: &RuleFileName| texts.files.contains_key(name) || !texts.unread.is_empty();
        for ((tenant, file), removed) in self.loaded.extract_if(.., |name, _| !is_there(name)) {
            if !removed.groups.is_empty() {
                telemetry::audit("rules removed", "ruler.folder", format_args!("{file} of {tenant}"));
            }
        }
        for (name, text) in &texts.files {
            if self.seen.files.get(name) != Some(text) {
                self.reload_file(name, text);
            }
        }

        let folder_faults: Vec<String> = texts.unread.iter().chain(&texts.misplaced).cloned().collect();
        for fault in folder_faults.iter().filter(|fault| !self.rules.borrow().folder_faults.contains(fault)) {
            tracing::error!(fault, "problem in the folder of rule files");
        }

        let mut rules = RuleSet { folder_faults, ..RuleSet::default() };
        for ((tenant, _), file) in &self.loaded {
            rules.groups.extend(file.groups.iter().map(|group| (group.key(), group.clone())));
            rules.file_faults.extend(file.fault.clone().map(|fault| (tenant.clone(), fault)));
        }
        tracing::info!(groups = rules.groups.len(), faults = rules.faults(), "rules loaded");
        self.rules.send_replace(Arc::new(rules));
        self.seen = texts;
    }

    /// Parses a file that is new or has changed.
    fn reload_file(&mut self, name: &RuleFileName, text: &RuleFileText) {
        let file = self.loaded.entry(name.clone()).or_default();
        let (groups, errors) = files::parse_groups(name, text, self.interval);
        if errors.is_empty() {
            telemetry::audit(
                "rules set",
                "ruler.folder",
                format_args!("{} of {}: {} groups", name.1, name.0, groups.len()),
            );
            *file = LoadedRuleFile { groups, was_valid: true, fault: None };
            return;
        }

        // After a restart there is no previous version, and one mistake must not end the alerts of the other groups.
        let mut consequence = "the previous groups of this file stay active";
        if !file.was_valid {
            file.groups = groups;
            consequence = "only the valid groups of this file are active";
        }
        let fault = errors.iter().map(RulerError::to_string).collect::<Vec<_>>().join("; ");
        tracing::error!(fault, consequence, "invalid rule file");
        file.fault = Some(format!("{fault}; {consequence}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "groups:\n- name: g\n  rules: [{record: r, expr: up}]\n";
    const OTHER: &str = "groups:\n- name: h\n  rules: [{record: r, expr: up}]\n";

    #[test]
    fn invalid_files_keep_their_previous_groups() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = |name: &str| dir.path().join("a").join(name);
        std::fs::create_dir(dir.path().join("a")).expect("created");
        let mut watcher = RuleFileWatcher::new(dir.path().into(), Duration::from_secs(60), Duration::from_secs(1));
        let mut check = |change: &dyn Fn(), groups: &[&str], fault: &str| {
            change();
            watcher.reload();
            let rules = watcher.rules().borrow().clone();
            let names: Vec<&str> = rules.groups.keys().map(|(_, name)| name.as_str()).collect();
            assert_eq!(names, groups);
            let faults: String = rules.file_faults.iter().map(|(_, why)| why.as_str()).collect();
            assert!(faults.contains(fault) && faults.is_empty() == fault.is_empty(), "{faults}");
        };
        let write = |name: &str, text: &str| std::fs::write(file(name), text).expect("written");
        check(&|| write("x.yaml", GOOD), &["x.yaml;g"], "");
        check(&|| write("y.yaml", "groups: 7"), &["x.yaml;g"], "y.yaml");
        check(&|| write("z.yaml", OTHER), &["x.yaml;g", "z.yaml;h"], "y.yaml");
        check(&|| std::fs::remove_file(file("z.yaml")).expect("removed"), &["x.yaml;g"], "y.yaml");
        check(&|| write("y.yaml", OTHER), &["x.yaml;g", "y.yaml;h"], "");
        check(
            &|| write("x.yaml", "groups:\n- name: g\n  rules: [{record: r, expr: 'up('}]\n"),
            &["x.yaml;g", "y.yaml;h"],
            "x.yaml",
        );
        check(&|| write("x.yaml", OTHER), &["x.yaml;h", "y.yaml;h"], "");
        check(&|| std::fs::remove_file(file("y.yaml")).expect("removed"), &["x.yaml;h"], "");
        let partly_valid = format!("{GOOD}- name: bad\n  rules: [{{record: r, expr: 'up('}}]\n");
        check(&|| write("z.yaml", &partly_valid), &["x.yaml;h", "z.yaml;g"], "only the valid groups");
    }
}
