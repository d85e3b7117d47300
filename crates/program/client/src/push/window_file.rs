//! Stores the most recent lines of a followed log as hashes, so that a restart tells equal lines apart exactly as the
//! previous process would have, also if they are in a file that was rotated since.
//!
//! The file is a ring of records. The position holds the summary of the window, and so names the valid records.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;
use wire::lines::{MAX_ENTRIES_PER_PUSH, RepeatWindow, WINDOW_LINES, WindowLine, WindowSummary};

/// Time, step and key, each in little-endian order.
type LineRecord = [[u8; 8]; 3];

const RECORD_BYTES: u64 = size_of::<LineRecord>() as u64;
/// The lines of a batch are written before its position. They must not replace those that the old position names.
const RING_RECORDS: u64 = (WINDOW_LINES + MAX_ENTRIES_PER_PUSH) as u64;

#[derive(Debug)]
pub struct WindowFile {
    file: File,
    /// The file has the lines of the window up to this count.
    written: u64,
}

impl WindowFile {
    pub fn open(path: &Path) -> std::io::Result<WindowFile> {
        let file = File::options().read(true).write(true).create(true).truncate(false).open(path)?;
        Ok(WindowFile { file, written: 0 })
    }

    /// Returns `None` if the file does not have the lines of this window.
    pub fn read(&mut self, summary: WindowSummary) -> Option<RepeatWindow> {
        let mut ring = vec![LineRecord::default(); summary.count.min(RING_RECORDS) as usize];
        self.file.read_exact_at(ring.as_flattened_mut().as_flattened_mut(), 0).ok()?;
        let numbers = summary.count.saturating_sub(WINDOW_LINES as u64)..summary.count;
        let window = RepeatWindow::restore(summary, numbers.map(|n| decode_line(ring[(n % RING_RECORDS) as usize])))?;
        self.written = summary.count;
        Some(window)
    }

    /// Writes the lines that were added to the window since the last call.
    pub fn write(&mut self, window: &RepeatWindow) -> std::io::Result<()> {
        let lines = window.lines();
        let count = window.summary().count;
        let new = count.saturating_sub(self.written).min(lines.len() as u64);
        let records: Vec<LineRecord> = lines.range(lines.len() - new as usize..).map(encode_line).collect();
        let start = (count - new) % RING_RECORDS;
        let (until_end, wrapped) = records.split_at(new.min(RING_RECORDS - start) as usize);
        self.file.write_all_at(until_end.as_flattened().as_flattened(), start * RECORD_BYTES)?;
        self.file.write_all_at(wrapped.as_flattened().as_flattened(), 0)?;
        self.written = count;
        Ok(())
    }
}

fn encode_line(line: &WindowLine) -> LineRecord {
    [line.time.to_le_bytes(), line.step.to_le_bytes(), line.key.to_le_bytes()]
}

fn decode_line([time, step, key]: LineRecord) -> WindowLine {
    WindowLine { time: i64::from_le_bytes(time), step: u64::from_le_bytes(step), key: u64::from_le_bytes(key) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wire::lines::{EntryBatch, LineDecoder, LineOptions};

    #[test]
    fn the_window_before_the_last_batch_can_be_read() {
        let folder = tempfile::tempdir().expect("a folder");
        let open = || WindowFile::open(&folder.path().join("lines")).expect("opens");
        let mut entries = Vec::new();
        let mut decoder = LineDecoder::new(LineOptions::default(), 0);
        decoder.feed(b"line\n", &mut entries);
        decoder.finish(&mut entries);
        let mut file = open();
        let mut window = RepeatWindow::default();
        for _ in 0..9 {
            let summary = window.summary();
            let lines = window.lines().clone();
            let mut batch = EntryBatch { entries: vec![entries[0].clone(); MAX_ENTRIES_PER_PUSH] };
            batch.assign_times(&mut Some(0), 0, &mut window);
            file.write(&window).expect("writes");
            assert!(open().read(summary).is_some_and(|read| *read.lines() == lines), "{summary:?}");
        }
        assert!(open().read(window.summary()).is_some());
        for damaged in [Vec::new(), vec![0; (RING_RECORDS * RECORD_BYTES) as usize]] {
            std::fs::write(folder.path().join("lines"), damaged).expect("writes");
            assert!(open().read(window.summary()).is_none());
        }
    }
}
