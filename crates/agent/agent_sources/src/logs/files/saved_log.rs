//! What is stored for each log, together with its lines.

use crate::logs::files::finder::LogDescription;
use crate::logs::files::line_splitter::LineSplitter;
use crate::logs::files::unfinished_lines::UnfinishedLines;
use agent_core::outbox::Outbox;
use follow::{LogMarks, LogNotes, LogPosition};
use model::labels::batch_id;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

const KEY_PREFIX: &str = "file/";

#[derive(Debug, Clone, Default)]
pub struct SavedLog {
    /// Empty for a position of Promtail.
    pub job: String,
    /// Need not be UTF-8.
    pub path: OsString,
    pub position: LogPosition,
    /// `None` while it is unknown, and after the job has lost its interest.
    pub description: Option<LogDescription>,
    pub unfinished: UnfinishedLines,
    /// Of the stages.
    pub run: Vec<u8>,
}

/// What all releases read. The order of the fields is part of the format on disk.
#[derive(Serialize, Deserialize)]
struct StoredStart {
    job: String,
    path: OsString,
    marks: LogMarks,
    description: Option<LogDescription>,
    splitter: LineSplitter,
    run: Vec<u8>,
}

/// It follows the start. Earlier releases neither write nor read it.
#[derive(Serialize, Deserialize)]
struct StoredRest {
    notes: Option<LogNotes>,
    unfinished: UnfinishedLines,
}

impl SavedLog {
    pub fn new(job: &str, path: PathBuf, position: LogPosition) -> SavedLog {
        SavedLog { job: job.to_owned(), path: path.into(), position, ..SavedLog::default() }
    }

    pub fn load_all(outbox: &Outbox) -> Vec<SavedLog> {
        outbox.positions(KEY_PREFIX).iter().filter_map(|(key, bytes)| SavedLog::decode(key, bytes)).collect()
    }

    pub fn encode(self) -> Vec<u8> {
        let SavedLog { job, path, position, description, mut unfinished, run } = self;
        let splitter = std::mem::take(&mut unfinished.current);
        let start = StoredStart { job, path, marks: position.marks, description, splitter, run };
        encode(&(start, StoredRest { notes: position.notes, unfinished }))
    }

    fn decode(key: &str, bytes: &[u8]) -> Option<SavedLog> {
        let (start, rest) = match postcard::from_bytes::<(StoredStart, StoredRest)>(bytes) {
            Ok((start, rest)) => (start, Some(rest)),
            Err(_) => (decode(key, bytes)?, None),
        };
        let StoredStart { job, path, marks, description, splitter, run } = start;
        let (notes, unfinished) = rest.map(|rest| (rest.notes, rest.unfinished)).unzip();

        let position = LogPosition { marks, notes: notes.flatten() };
        let mut unfinished = unfinished.unwrap_or_else(|| UnfinishedLines::in_file(position.current_file()));
        unfinished.current = splitter;
        Some(SavedLog { job, path, position, description, unfinished, run })
    }

    pub fn path(&self) -> &Path {
        Path::new(&self.path)
    }

    pub fn key(&self) -> String {
        format!("{KEY_PREFIX}{:032x}", batch_id(&self.job, self.path.as_encoded_bytes()).0)
    }
}

pub fn encode(value: &impl Serialize) -> Vec<u8> {
    postcard::to_stdvec(value).expect("positions can be written to a vector")
}

pub fn decode<T: DeserializeOwned>(key: &str, bytes: &[u8]) -> Option<T> {
    postcard::from_bytes(bytes).inspect_err(|error| tracing::warn!(key, %error, "position is unreadable; ignored")).ok()
}
