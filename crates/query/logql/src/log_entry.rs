//! The result of a log query.

use model::Labels;

/// Approximate memory of an entry in addition to its strings, in bytes.
const ENTRY_BYTES: usize = 256;

/// Lines with the same labels, in the order of the query.
#[derive(Debug, Clone, PartialEq)]
pub struct StreamEntries {
    /// Stream labels, structured metadata and parsed labels.
    pub labels: Labels,
    pub entries: Vec<LogEntry>,
}

impl StreamEntries {
    /// Returns the stream labels of an entry: all labels except its structured metadata and parsed labels.
    pub fn stream_labels(&self, entry: &LogEntry) -> Labels {
        // All three sets are sorted.
        let mut own = [&entry.structured_metadata, &entry.parsed].map(|labels| labels.iter().peekable());
        self.labels.without(|name| {
            own.iter_mut().any(|labels| {
                while labels.next_if(|(other, _)| *other < name).is_some() {}
                labels.peek().is_some_and(|(other, _)| *other == name)
            })
        })
    }

    /// Returns the bytes that [`select_entries`](crate::select_entries) has left charged for these lines.
    pub fn charged_bytes(&self) -> usize {
        self.entries.iter().map(|entry| entry.memory_bytes(&self.labels)).sum()
    }
}

/// A log line after the last pipeline stage.
#[derive(Debug, Clone, PartialEq)]
pub struct LogEntry {
    /// Unix nanoseconds.
    pub time_ns: i64,
    /// The place in the whole result, oldest first. It orders lines of one time that have different labels.
    pub position: usize,
    pub line: String,
    pub structured_metadata: Labels,
    /// Labels that stages added, including `__error__` and `__error_details__`.
    pub parsed: Labels,
    /// Names of parsed fields with an empty value, which [`Labels`] cannot represent.
    pub empty_fields: Vec<String>,
}

impl LogEntry {
    /// Returns the approximate size in memory, with the labels of its result stream.
    pub fn memory_bytes(&self, all_labels: &Labels) -> usize {
        let labels = [all_labels, &self.structured_metadata, &self.parsed].map(|labels| labels.packed().len());
        let empty_fields = self.empty_fields.iter().map(|name| size_of::<String>() + name.len());
        ENTRY_BYTES + self.line.len() + empty_fields.chain(labels).sum::<usize>()
    }
}
