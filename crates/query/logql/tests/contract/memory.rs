//! A page source in memory.

use eval::source::{
    LineSelection, LogRead, LogSource, PageScans, PlannedScan, ScanOptions, SearchOptions, SourceError, produce_pages,
    scan_locally, single_scan,
};
use model::{Labels, LogPage};
use std::collections::BTreeMap;

/// Has one page for each stream. Selections return whole streams, so the engine must filter lines and times.
#[derive(Default)]
pub struct Memory(pub Vec<LogPage>);

impl Memory {
    pub fn push(
        &mut self,
        stream: &BTreeMap<String, String>,
        time: i64,
        line: &str,
        metadata: &BTreeMap<String, String>,
    ) {
        let set =
            |map: &BTreeMap<String, String>| Labels::from_pairs(map.iter().map(|(n, v)| (n.as_str(), v.as_str())));
        let labels = set(stream);
        let at = self.0.iter().position(|page| page.labels == labels).unwrap_or_else(|| {
            self.0.push(LogPage::new(labels));
            self.0.len() - 1
        });
        self.0[at].push(time, line, set(metadata));
    }

    fn select(&self, selection: &LineSelection) -> Vec<Result<LogPage, SourceError>> {
        self.0.iter().filter(|page| selection.matches(page.labels.as_packed())).cloned().map(Ok).collect()
    }
}

impl LogSource for Memory {
    fn search_lines(&self, read: &LogRead, _: &SearchOptions) -> Result<PageScans<'_>, SourceError> {
        Ok(single_scan(Box::new(self.select(&read.selection).into_iter())))
    }

    fn scan_rows(&self, read: &LogRead, _: &ScanOptions) -> Result<PlannedScan<'_>, SourceError> {
        let pages = self.select(&read.selection);
        Ok(scan_locally(move |ways| {
            let runs = pages.chunks(pages.len().div_ceil(ways).max(1));
            runs.map(|run| produce_pages(Box::new(Vec::from(run).into_iter()))).collect()
        }))
    }
}
