//! A page source in memory.

use eval::source::{LogSelection, LogSource, PageIter, RowProducer, SourceError, produce_pages};
use model::{Labels, LogPage, Matcher};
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
}

impl LogSource for Memory {
    fn select(&self, selection: &LogSelection) -> Result<PageIter<'_>, SourceError> {
        let matchers = selection.matchers.clone();
        Ok(Box::new(self.0.iter().filter(move |page| Matcher::all_match(&matchers, &page.labels)).cloned().map(Ok)))
    }

    fn select_rows(&self, selection: &LogSelection, ways: usize) -> Result<Vec<RowProducer<'_>>, SourceError> {
        let pages: Vec<_> = self.select(selection)?.collect();
        let runs = pages.chunks(pages.len().div_ceil(ways).max(1));
        Ok(runs.map(|run| produce_pages(Box::new(Vec::from(run).into_iter()))).collect())
    }
}
