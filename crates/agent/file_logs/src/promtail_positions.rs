//! Takes over Promtail's `positions.yaml`, once.

use crate::docker::DaemonPosition;
use crate::saved_log::{SavedLog, encode};
use agent_core::config::ConfigFile;
use agent_core::outbox::Outbox;
use follow::LogPosition;
use std::collections::HashMap;
use std::io::{self, ErrorKind};
use std::path::Path;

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

/// Returns nothing if the file does not exist, or was imported before.
///
/// # Errors
/// Fails if it is unreadable. Going on would store all files again.
pub fn import_positions(path: &Path, outbox: &Outbox) -> io::Result<ImportedPositions> {
    let mut imported = ImportedPositions::default();
    if outbox.position(DONE_KEY).is_some() {
        return Ok(imported);
    }
    imported.changes.push((DONE_KEY.to_owned(), Vec::new()));
    let text = match std::fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            tracing::warn!(file = %path.display(), "Promtail's positions do not exist; reading all files from their start");
            return Ok(imported);
        }
        text => text?,
    };
    let noted = path.metadata()?.modified()?;
    for (name, number) in parse_positions(&text)? {
        if let Some(id) = name.strip_prefix(CONTAINER_PREFIX) {
            let position = DaemonPosition::after_second(number);
            imported.changes.push((DaemonPosition::key("", id), encode(&position)));
            imported.containers.insert(id.to_owned(), position);
        } else if let Some(position) = LogPosition::from_foreign_offset(Path::new(&name), number, noted) {
            let log = SavedLog::new("", name.into(), position);
            imported.changes.push((log.key(), log.clone().encode()));
            imported.logs.push(log);
        } else if Path::new(&name).exists() {
            tracing::warn!(file = name, offset = number, "Promtail's position fits no file; reading from the start");
        }
    }
    tracing::info!(file = %path.display(), files = imported.logs.len(), "took over Promtail's positions");
    Ok(imported)
}

/// Leaves out the cursors of journals, which are no numbers.
fn parse_positions(text: &str) -> io::Result<Vec<(String, u64)>> {
    let file = ConfigFile::parse("", text);
    let entries = file.root().get("positions").entries();
    let positions = entries.iter().filter_map(|(name, value)| Some(((*name).to_owned(), value.text()?.parse().ok()?)));
    let positions = positions.collect();
    match file.finish().into_iter().find(|finding| finding.is_error()) {
        Some(finding) => Err(io::Error::other(format!("line {}: {}", finding.line, finding.text))),
        None => Ok(positions),
    }
}
