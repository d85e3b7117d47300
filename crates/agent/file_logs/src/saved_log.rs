//! What is stored for each log, together with its lines. The order of the fields is part of the format on disk.

use crate::finder::LogDescription;
use crate::reader::LineSplitter;
use follow::LogPosition;
use model::labels::batch_id;
use outbox::Outbox;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::path::{Path, PathBuf};

const KEY_PREFIX: &str = "file/";

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SavedLog {
    /// Empty for a position of Promtail.
    pub job: String,
    /// Need not be UTF-8.
    pub path: OsString,
    pub position: LogPosition,
    /// `None` while it is unknown, and after the job has lost its interest.
    pub description: Option<LogDescription>,
    pub splitter: LineSplitter,
    /// Of the stages.
    pub run: Vec<u8>,
}

impl SavedLog {
    pub fn new(job: &str, path: PathBuf, position: LogPosition) -> SavedLog {
        SavedLog { job: job.to_owned(), path: path.into(), position, ..SavedLog::default() }
    }

    pub fn load_all(outbox: &Outbox) -> Vec<SavedLog> {
        outbox.positions(KEY_PREFIX).iter().filter_map(|(key, bytes)| decode(key, bytes)).collect()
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
