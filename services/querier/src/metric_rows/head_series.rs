//! The series of heads: how they are received, and held while they are merged with those of objects.

use crate::error::QueryError;
use crate::metric_rows::identity_index::IdentityIndex;
use crate::read_control::read_budget::{MemoryCharge, ReadBudget};
use crate::rows::head_replies::HeadReplies;
use metrics::IdentifiedSeries;
use model::SeriesSamples;
use std::sync::Arc;
use transport::v1::select_reply::Reply;

/// Returns the series of heads and the memory charged for them.
pub fn read_head_series(
    heads: HeadReplies,
    budget: &Arc<ReadBudget>,
) -> Result<(Vec<IdentifiedSeries>, MemoryCharge), QueryError> {
    let mut all = Vec::new();
    let mut charge = budget.charge();
    for reply in heads {
        let first = all.len();
        let Reply::Encoded(page) = reply? else { continue };
        metrics::read_series_page(&page, &mut all)?;
        charge.add(all[first..].iter().map(|head| head.series.memory_bytes()).sum())?;
    }
    Ok((all, charge))
}

/// Series of heads, each of which is taken once: by its identity, or as one of the rest.
#[derive(Default)]
pub struct HeadSeries {
    identities: Vec<u128>,
    index: IdentityIndex,
    /// Those that were taken are empty.
    all: Vec<IdentifiedSeries>,
    /// All series before this one were taken.
    next: usize,
}

impl HeadSeries {
    pub fn new(mut all: Vec<IdentifiedSeries>) -> HeadSeries {
        let identities: Vec<u128> = all.iter().map(|head| head.identity).collect();
        let index = IdentityIndex::new(&identities);
        for (at, identity) in identities.iter().enumerate() {
            // Two heads may have the same series.
            if let Some(first) = index.find(&identities, *identity).filter(|first| *first < at) {
                let again = std::mem::take(&mut all[at].series);
                all[first].series.merge(again);
            }
        }
        HeadSeries { identities, index, all, next: 0 }
    }

    pub fn take(&mut self, identity: u128) -> Option<SeriesSamples> {
        let at = self.index.find(&self.identities, identity)?;
        Some(std::mem::take(&mut self.all[at].series)).filter(|series| !series.is_empty())
    }

    /// Returns the first series that was not taken.
    pub fn peek(&mut self) -> Option<&SeriesSamples> {
        while self.all.get(self.next)?.series.is_empty() {
            self.next += 1;
        }
        Some(&self.all[self.next].series)
    }

    /// Takes the series that `peek` returns.
    pub fn take_next(&mut self) -> Option<SeriesSamples> {
        self.peek()?;
        Some(std::mem::take(&mut self.all[self.next].series))
    }
}
