//! Takes over the positions of Promtail and Alloy, once.

use crate::logs::files::docker::DaemonPosition;
use crate::logs::files::finder::{LogDescription, LogStreams};
use crate::logs::files::saved_log::{SavedLog, encode, foreign_owner};
use agent_core::config::{ForeignPosition, read_foreign_positions};
use agent_core::context::LogStream;
use agent_core::outbox::Outbox;
use follow::LogPosition;
use model::clock::unix_nanos;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// Is there after the import.
const DONE_KEY: &str = "file-import/promtail";
/// Before the id of a Docker container, whose position is a Unix time in seconds.
const CONTAINER_PREFIX: &str = "cursor-";

#[derive(Default)]
pub struct ImportedPositions {
    pub logs: Vec<SavedLog>,
    /// By key.
    pub containers: HashMap<String, DaemonPosition>,
    /// What has to be stored.
    pub changes: Vec<(String, Vec<u8>)>,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot take over the positions in {}: {source}; repair or remove the file", path.display())]
pub struct ForeignPositionsError {
    path: PathBuf,
    source: io::Error,
}

/// By path or cursor: the number, and when it was saved.
type SavedNumbers = BTreeMap<String, (u64, SystemTime)>;

/// Returns nothing after the first import.
///
/// # Errors
/// Fails if a file exists and is unreadable. Going on would store all logs again.
pub fn import_positions(paths: &[PathBuf], outbox: &Outbox) -> Result<ImportedPositions, ForeignPositionsError> {
    let mut imported = ImportedPositions::default();
    if paths.is_empty() || outbox.position(DONE_KEY).is_some() {
        return Ok(imported);
    }
    imported.changes.push((DONE_KEY.to_owned(), Vec::new()));

    let mut numbers = SavedNumbers::new();
    // Several pipelines may name the same file.
    for path in paths.iter().collect::<BTreeSet<_>>() {
        match imported.add_file(path, &mut numbers) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                tracing::warn!(file = %path.display(), "the positions do not exist; reading their files from the start");
            }
            result => result.map_err(|source| ForeignPositionsError { path: path.clone(), source })?,
        }
    }

    for (name, (number, noted)) in numbers {
        if let Some(id) = name.strip_prefix(CONTAINER_PREFIX) {
            imported.add_container("", id, number);
        } else if let Some(position) = LogPosition::from_foreign_offset(Path::new(&name), number, noted) {
            imported.add_log(SavedLog::new("", name.into(), position));
        } else if Path::new(&name).exists() {
            tracing::warn!(file = name, offset = number, "the position fits no file; reading from the start");
        }
    }
    tracing::info!(files = imported.logs.len(), "took over the positions");
    Ok(imported)
}

impl ImportedPositions {
    /// What holds for all jobs goes to `numbers`. Leaves out the cursors of journals, which are no numbers.
    fn add_file(&mut self, path: &Path, numbers: &mut SavedNumbers) -> io::Result<()> {
        let noted = path.metadata()?.modified()?;
        let owner = foreign_owner(path);
        let mut by_name: BTreeMap<String, Vec<(u64, Option<String>)>> = BTreeMap::new();
        for ForeignPosition { name, labels, value } in read_foreign_positions(path)? {
            if let Ok(number) = value.parse() {
                by_name.entry(name).or_default().push((number, labels));
            }
        }

        for (name, mut entries) in by_name {
            entries.sort_by_key(|(number, _)| Reverse(*number));
            let (highest, labels) = &entries[0];
            if labels.is_some() {
                let Some(id) = name.strip_prefix(CONTAINER_PREFIX) else {
                    self.add_label_sets(&owner, Path::new(&name), &entries, noted);
                    continue;
                };
                // Alloy reads a container under one label set at a time, so the latest entry is the current one.
                self.add_container(&owner, id, *highest);
            }
            // Of the positions in two files, the earlier one loses no line.
            let earliest = numbers.entry(name).or_insert((*highest, noted));
            *earliest = (*highest, noted).min(*earliest);
        }
        Ok(())
    }

    /// Keeps all of Alloy's entries for a path, since only its targets tell which are stale. The furthest gets slot 0.
    fn add_label_sets(&mut self, owner: &str, path: &Path, entries: &[(u64, Option<String>)], noted: SystemTime) {
        let mut positions = Vec::new();
        let mut unfitting = Vec::new();
        for (offset, labels) in entries {
            match LogPosition::from_foreign_offset(path, *offset, noted) {
                Some(position) => positions.push((position, labels)),
                None if path.exists() => {
                    tracing::warn!(file = %path.display(), offset, labels, "the position fits no file; ignored");
                    unfitting.push((LogPosition::start(unix_nanos()), labels));
                }
                None => {}
            }
        }

        for (slot, (position, labels)) in (0..).zip(positions.into_iter().chain(unfitting)) {
            let description = labels.as_deref().and_then(describe_labels);
            self.add_log(SavedLog { description, slot: Some(slot), ..SavedLog::new(owner, path.into(), position) });
        }
    }

    fn add_log(&mut self, log: SavedLog) {
        self.changes.push((log.key(), log.clone().encode()));
        self.logs.push(log);
    }

    fn add_container(&mut self, owner: &str, id: &str, unix_seconds: u64) {
        let key = DaemonPosition::key(owner, id);
        let position = DaemonPosition::after_second(unix_seconds);
        self.changes.push((key.clone(), encode(&position)));
        self.containers.insert(key, position);
    }
}

fn describe_labels(text: &str) -> Option<LogDescription> {
    let stream = LogStream { tenant: None, labels: wire::loki::parse_labels(text).ok()? };
    Some(LogDescription { streams: LogStreams::one(stream), is_traefik: false, has_ended: false })
}
