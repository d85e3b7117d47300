//! What a job knows about one log. The order of fields and variants is part of the format on disk.

use agent_core::context::LogStream;
use model::{Labels, TenantId};
use serde::{Deserialize, Serialize};

pub const FILE_LABEL: &str = "filename";

/// The targets for which a log is read. A job reads a file at most once in each scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum TargetScope {
    /// The first target that matches gets the file.
    All,
    /// The targets with this tenant and these labels.
    Stream(LogStream),
    /// No target. It keeps the positions with this slot until one wants them.
    Unclaimed(u32),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LogVerdict {
    Read(LogDescription),
    /// Discovery does not know the log yet, or any more. An earlier description stays. Without one, this one is used,
    /// or else the lines wait.
    Unknown(Option<LogDescription>),
    /// Its pod or container is gone. What it has written is still read.
    Gone,
    Unwanted,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogDescription {
    pub streams: LogStreams,
    pub is_traefik: bool,
    /// Whether the container has ended, so that no rest of a line will come.
    pub has_ended: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LogStreams {
    One(SavedStream),
    /// The rules of a Docker job can tell the outputs of a container apart, and drop one.
    ByOutput {
        stdout: Option<SavedStream>,
        stderr: Option<SavedStream>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "PackedStream", try_from = "PackedStream")]
pub struct SavedStream(pub LogStream);

#[derive(Serialize, Deserialize)]
struct PackedStream(Option<TenantId>, Vec<u8>);

impl LogDescription {
    /// The stream without the label of the file.
    pub fn target_stream(&self) -> Option<LogStream> {
        let LogStream { tenant, labels } = self.streams.select(|| false)?;
        Some(LogStream { tenant: tenant.clone(), labels: labels.without(|name| name == FILE_LABEL) })
    }
}

impl LogStreams {
    pub fn one(stream: LogStream) -> LogStreams {
        LogStreams::One(SavedStream(stream))
    }

    /// Returns `None` if both outputs are dropped.
    pub fn by_output(stdout: Option<LogStream>, stderr: Option<LogStream>) -> Option<LogStreams> {
        if stdout == stderr {
            return stdout.map(LogStreams::one);
        }
        Some(LogStreams::ByOutput { stdout: stdout.map(SavedStream), stderr: stderr.map(SavedStream) })
    }

    /// Returns `None` if the line is dropped. `is_stderr` is only called if it matters.
    pub fn select(&self, is_stderr: impl FnOnce() -> bool) -> Option<&LogStream> {
        match self {
            LogStreams::One(stream) => Some(&stream.0),
            LogStreams::ByOutput { stdout, stderr } => {
                if is_stderr() { stderr } else { stdout }.as_ref().map(|stream| &stream.0)
            }
        }
    }

    pub fn tenant(&self) -> Option<&TenantId> {
        self.select(|| false).or_else(|| self.select(|| true))?.tenant.as_ref()
    }
}

impl From<SavedStream> for PackedStream {
    fn from(SavedStream(stream): SavedStream) -> PackedStream {
        PackedStream(stream.tenant, stream.labels.packed().to_vec())
    }
}

impl TryFrom<PackedStream> for SavedStream {
    type Error = &'static str;

    fn try_from(PackedStream(tenant, labels): PackedStream) -> Result<SavedStream, &'static str> {
        Ok(SavedStream(LogStream { tenant, labels: Labels::from_packed(&labels).ok_or("invalid labels")? }))
    }
}
