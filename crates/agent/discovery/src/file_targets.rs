//! `file_sd_configs`: targets from JSON and YAML files.
//!
//! The files are polled. Unlike file events, that also follows the links by which Kubernetes swaps a ConfigMap.

use crate::polling::read_refresh_interval;
use crate::target_groups::{parse_target_groups, targets_with_origin};
use crate::target_set::{TargetPublisher, TargetPurpose};
use crate::timing::DiscoveryTiming;
use agent_core::config::ConfigValue;
use globset::{Glob, GlobMatcher};
use model::Labels;
use outbound::json_api::MAX_BODY_BYTES;
use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

const DEFAULT_REFRESH_INTERVAL: Duration = Duration::from_secs(300);
const WILDCARDS: [char; 3] = ['*', '?', '['];

/// One entry of `files`.
#[derive(Debug, Clone)]
pub struct FileDiscovery {
    pattern: PathBuf,
    /// `None` if the name has no wildcard.
    names: Option<GlobMatcher>,
    is_json: bool,
    /// Files are read again after this time even if they seem unchanged.
    refresh_interval: Duration,
}

struct TargetFile {
    version: Option<FileVersion>,
    read_at: Instant,
    /// From the last valid content.
    targets: Option<Vec<Labels>>,
    error: Option<String>,
}

#[derive(PartialEq)]
struct FileVersion {
    inode: u64,
    size_bytes: u64,
    changed_at: (i64, i64),
}

type TargetFiles = BTreeMap<PathBuf, TargetFile>;

impl FileDiscovery {
    pub fn read(section: &ConfigValue<'_>) -> Vec<FileDiscovery> {
        let refresh_interval = read_refresh_interval(section).unwrap_or(DEFAULT_REFRESH_INTERVAL);
        let files = section.get("files");
        if !files.is_set() {
            files.error("a list of files is required");
        }
        let read_pattern = |item: &ConfigValue<'_>| {
            item.required_text()?;
            let pattern = item.path()?;
            item.convert(|text| FileDiscovery::new(text, pattern, refresh_interval))
        };
        files.items().iter().filter_map(read_pattern).collect()
    }

    fn new(text: &str, pattern: PathBuf, refresh_interval: Duration) -> Result<FileDiscovery, String> {
        let (folder, name) = text.rsplit_once('/').unwrap_or(("", text));
        if folder.contains('*') {
            return Err("only the name of the file may have a wildcard".into());
        }
        let is_json = match name.to_ascii_lowercase().rsplit_once('.') {
            Some((_, "json")) => true,
            Some((_, "yml" | "yaml")) => false,
            _ => return Err("the name must end in .json, .yml or .yaml".into()),
        };
        let glob = name.contains(WILDCARDS).then(|| Glob::new(name)).transpose().map_err(|error| error.to_string())?;
        Ok(FileDiscovery { pattern, names: glob.map(|glob| glob.compile_matcher()), is_json, refresh_interval })
    }

    pub async fn run(mut self, publisher: TargetPublisher, purpose: TargetPurpose, timing: DiscoveryTiming) {
        let status = publisher.register_status(&self.pattern.display().to_string());
        let mut files = TargetFiles::new();
        let mut is_published = false;
        loop {
            let scan = tokio::task::spawn_blocking(move || (self.scan(&mut files, purpose), self, files));
            let Ok(scanned) = scan.await else { return };
            let has_changed;
            (has_changed, self, files) = scanned;
            if has_changed.as_ref().is_ok_and(|has_changed| *has_changed || !is_published) {
                let targets = files.values().flat_map(|file| file.targets.iter().flatten().cloned()).collect();
                publisher.publish(targets, files.values().all(|file| file.targets.is_some()));
                is_published = true;
            }
            match has_changed.map_or_else(|error| Some(error.to_string()), |_| self.first_error(&files)) {
                Some(error) => status.record_error(error),
                None => status.record_success(0),
            }
            tokio::time::sleep(timing.file_poll).await;
        }
    }

    fn first_error(&self, files: &TargetFiles) -> Option<String> {
        if files.is_empty() && self.names.is_none() {
            return Some("the file does not exist".into());
        }
        files.iter().find_map(|(path, file)| {
            Some(format!("cannot read {}, so its last targets stay: {}", path.display(), file.error.as_ref()?))
        })
    }

    /// Returns whether a file was read or has gone.
    fn scan(&self, files: &mut TargetFiles, purpose: TargetPurpose) -> io::Result<bool> {
        let paths = self.list_paths()?;
        let mut previous = std::mem::take(files);
        let mut has_changed = false;
        for path in paths {
            let version = match FileVersion::of(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                version => version,
            };
            let is_current = |file: &TargetFile| {
                file.version.as_ref() == version.as_ref().ok() && file.read_at.elapsed() < self.refresh_interval
            };
            let file = match previous.remove(&path) {
                Some(file) if is_current(&file) => file,
                outdated => {
                    has_changed = true;
                    self.read_file(&path, version, purpose, outdated.and_then(|file| file.targets))
                }
            };
            files.insert(path, file);
        }
        Ok(has_changed || !previous.is_empty())
    }

    fn list_paths(&self) -> io::Result<Vec<PathBuf>> {
        let Some(names) = &self.names else { return Ok(vec![self.pattern.clone()]) };
        let folder = self.pattern.parent().unwrap_or(Path::new(""));
        let entries = match std::fs::read_dir(Path::new(".").join(folder)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<Vec<_>>>()?,
        };
        Ok(entries.into_iter().filter(|name| names.is_match(name)).map(|name| folder.join(name)).collect())
    }

    fn read_file(
        &self,
        path: &Path,
        version: io::Result<FileVersion>,
        purpose: TargetPurpose,
        last_targets: Option<Vec<Labels>>,
    ) -> TargetFile {
        let bytes = version.as_ref().map_err(ToString::to_string);
        let bytes = bytes.and_then(|_| std::fs::read(path).map_err(|error| error.to_string()));
        let groups = bytes.and_then(|bytes| parse_target_groups(&bytes, self.is_json).map_err(|why| why.to_string()));
        let (targets, error) = match groups {
            Ok(groups) => {
                (Some(targets_with_origin(groups, purpose, "__meta_filepath", &path.to_string_lossy())), None)
            }
            Err(error) => (last_targets, Some(error)),
        };
        TargetFile { version: version.ok(), read_at: Instant::now(), targets, error }
    }
}

impl FileVersion {
    /// Fails for a file that is not safe to read whole.
    fn of(path: &Path) -> io::Result<FileVersion> {
        let metadata = std::fs::metadata(path)?;
        if !metadata.is_file() || metadata.len() > MAX_BODY_BYTES as u64 {
            return Err(io::Error::other(format!("it is not a regular file of at most {} MiB", MAX_BODY_BYTES >> 20)));
        }
        let changed_at = (metadata.ctime(), metadata.ctime_nsec());
        Ok(FileVersion { inode: metadata.ino(), size_bytes: metadata.len(), changed_at })
    }
}
