//! Watches the rule files.

use super::RuleSet;
use crate::error::RulerError;
use crate::files::{self, RuleFileName};
use crate::group::RuleGroup;
use node::StopSignal;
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
    /// The groups of the last valid version of each file.
    valid_groups: BTreeMap<RuleFileName, Vec<Arc<RuleGroup>>>,
    /// Mistakes in the current version of files.
    faults: BTreeMap<RuleFileName, String>,
    rules: watch::Sender<Arc<RuleSet>>,
}

impl RuleFileWatcher {
    /// Creates the watcher and loads all files. An invalid file does not prevent the start, since the files of other
    /// tenants may be valid.
    pub fn new(folder: PathBuf, interval: Duration, poll_interval: Duration) -> RuleFileWatcher {
        let (seen, valid_groups, faults) = Default::default();
        let mut watcher = RuleFileWatcher {
            folder,
            interval,
            poll_interval,
            seen,
            valid_groups,
            faults,
            rules: watch::Sender::default(),
        };
        watcher.reload();
        watcher
    }

    pub fn rules(&self) -> watch::Receiver<Arc<RuleSet>> {
        self.rules.subscribe()
    }

    pub async fn run(mut self, mut stopping: StopSignal) {
        loop {
            tokio::select! {
                () = stopping.wait() => return,
                () = tokio::time::sleep(self.poll_interval) => {}
            }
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
        for ((tenant, file), _) in self.valid_groups.extract_if(.., |name, _| !is_there(name)) {
            telemetry::audit("rules removed", "ruler.folder", format_args!("{file} of {tenant}"));
        }
        self.faults.retain(|name, _| is_there(name));
        for (name, text) in &texts.files {
            if self.seen.files.get(name) != Some(text) {
                self.reload_file(name, text);
            }
        }
        let folder_faults: Vec<String> = texts.unread.iter().chain(&texts.misplaced).cloned().collect();
        for fault in folder_faults.iter().filter(|fault| !self.rules.borrow().folder_faults.contains(fault)) {
            tracing::error!(fault, "problem in the folder of rule files");
        }
        let groups = self.valid_groups.values().flatten().map(|group| (group.key(), group.clone())).collect();
        let fault = |(name, why): (&RuleFileName, &String)| {
            let stays = match self.valid_groups.contains_key(name) {
                true => "the previous groups of this file stay active",
                false => "this file has no groups until it is corrected",
            };
            (name.0.clone(), format!("{why}; {stays}"))
        };
        let file_faults = self.faults.iter().map(fault).collect();
        let rules = RuleSet { groups, file_faults, folder_faults };
        tracing::info!(groups = rules.groups.len(), faults = rules.faults(), "rules loaded");
        self.rules.send_replace(Arc::new(rules));
        self.seen = texts;
    }

    /// Parses a file that is new or has changed.
    fn reload_file(&mut self, name: &RuleFileName, text: &Result<Arc<str>, String>) {
        let read = match text {
            Ok(text) => files::parse_groups(name, text, self.interval),
            Err(why) => Err(files::file_origin(name, self.interval).failure(why)),
        };
        match read {
            Ok(groups) => {
                telemetry::audit(
                    "rules set",
                    "ruler.folder",
                    format_args!("{} of {}: {} groups", name.1, name.0, groups.len()),
                );
                self.faults.remove(name);
                self.valid_groups.insert(name.clone(), groups);
            }
            Err(errors) => {
                let fault = errors.iter().map(RulerError::to_string).collect::<Vec<_>>().join("; ");
                tracing::error!(fault, "invalid rule file; its previous groups stay active");
                self.faults.insert(name.clone(), fault);
            }
        }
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
    }
}
