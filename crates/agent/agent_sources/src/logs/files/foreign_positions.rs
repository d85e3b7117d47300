//! Takes over the positions of Promtail and Alloy, once.

use crate::logs::files::docker::DaemonPosition;
use crate::logs::files::saved_log::{SavedLog, encode};
use agent_core::config::read_foreign_positions;
use agent_core::outbox::Outbox;
use follow::LogPosition;
use std::collections::{BTreeMap, HashMap};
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
    /// By container id.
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
    for path in paths {
        match add_numbers(path, &mut numbers) {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                tracing::warn!(file = %path.display(), "the positions do not exist; reading their files from the start");
            }
            result => result.map_err(|source| ForeignPositionsError { path: path.clone(), source })?,
        }
    }

    for (name, (number, noted)) in numbers {
        if let Some(id) = name.strip_prefix(CONTAINER_PREFIX) {
            let position = DaemonPosition::after_second(number);
            imported.changes.push((DaemonPosition::key("", id), encode(&position)));
            imported.containers.insert(id.to_owned(), position);
        } else if let Some(position) = LogPosition::from_foreign_offset(Path::new(&name), number, noted) {
            let log = SavedLog::new("", name.into(), position);
            imported.changes.push((log.key(), log.clone().encode()));
            imported.logs.push(log);
        } else if Path::new(&name).exists() {
            tracing::warn!(file = name, offset = number, "the position fits no file; reading from the start");
        }
    }
    tracing::info!(files = imported.logs.len(), "took over the positions");
    Ok(imported)
}

/// Leaves out the cursors of journals, which are no numbers. Of two positions in a log, the earlier one loses no line.
fn add_numbers(path: &Path, numbers: &mut SavedNumbers) -> io::Result<()> {
    let noted = path.metadata()?.modified()?;
    for (name, value) in read_foreign_positions(path)? {
        let Ok(number) = value.parse() else { continue };
        let earliest = numbers.entry(name).or_insert((number, noted));
        *earliest = (number, noted).min(*earliest);
    }
    Ok(())
}
