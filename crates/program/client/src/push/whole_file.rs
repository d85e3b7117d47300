//! Reads a file to its end in batches.

use super::batch::{BatchReader, PushBatch};
use super::report::PushReporter;
use follow::LogFile;

/// A file that does not grow. It is read only as fast as the lines are stored.
pub struct WholeFile {
    pub log: LogFile,
    pub batches: BatchReader,
    pub report: PushReporter,
    pub has_ended: bool,
    /// Why reading stopped before the end. Everything before it is valid.
    pub damage: Option<anyhow::Error>,
}

impl WholeFile {
    pub fn next_batch(&mut self) -> Option<PushBatch> {
        while !self.has_ended {
            if let Some(batch) = self.batches.next_full() {
                return Some(batch);
            }
            let text = self.read_text().unwrap_or_else(|error| {
                self.damage = Some(error);
                Vec::new()
            });
            self.report.add_bytes_read(text.len() as u64);
            self.batches.feed(&text);
            self.has_ended = text.is_empty();
        }
        self.batches.next_last()
    }

    fn read_text(&mut self) -> anyhow::Result<Vec<u8>> {
        let text = self.log.read()?;
        self.batches.check_text(&text)?;
        Ok(text)
    }
}
