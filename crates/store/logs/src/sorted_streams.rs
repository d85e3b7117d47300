//! The streams of some batches in the order of their labels, in which a part numbers them.

use crate::error::LogStoreError;
use crate::head::{IndexedBatch, TenantStreams};
use model::{LabelSets, PackedLabels};
use std::sync::Arc;

/// The rank of a stream that none of the batches has.
const NO_RANK: u32 = u32::MAX;

/// Maps the ids that streams have in a head to their ranks in a part, and back.
pub struct SortedStreams {
    labels: Arc<LabelSets>,
    ids: Vec<u32>,
    ranks: Vec<u32>,
}

impl SortedStreams {
    pub fn of_batches<'a>(
        streams: &TenantStreams,
        batches: impl Iterator<Item = &'a IndexedBatch>,
    ) -> Result<SortedStreams, LogStoreError> {
        let names = streams.all_labels();
        let mut is_present = vec![false; names.len()];
        batches.flat_map(|batch| &batch.streams).for_each(|own| is_present[own.stream as usize] = true);
        let present = (0..).zip(is_present).filter(|(_, is_present)| *is_present);
        let mut sorted: Vec<(PackedLabels<'_>, u32)> =
            present.filter_map(|(id, _)| Some((names.get(id)?, id))).collect();
        sorted.sort_unstable();
        let bytes = sorted.iter().map(|(labels, _)| labels.as_str().len()).sum();
        let mut labels = LabelSets::with_capacity(sorted.len(), bytes);
        let mut ranks = vec![NO_RANK; names.len()];
        for (rank, (own, id)) in (0..).zip(&sorted) {
            ranks[*id as usize] = rank;
            if !labels.push(*own) {
                return Err(LogStoreError::label_sets_too_large());
            }
        }
        Ok(SortedStreams { labels: Arc::new(labels), ids: sorted.iter().map(|(_, id)| *id).collect(), ranks })
    }

    /// The label sets by rank.
    pub fn labels(&self) -> Arc<LabelSets> {
        self.labels.clone()
    }

    pub fn id(&self, rank: u32) -> u32 {
        self.ids[rank as usize]
    }

    /// Returns `None` if the header of no batch names the stream.
    pub fn rank(&self, id: u32) -> Option<u32> {
        self.ranks.get(id as usize).copied().filter(|rank| *rank != NO_RANK)
    }

    /// Returns the rank of a stream that one of the batches has.
    pub fn known_rank(&self, id: u32) -> u32 {
        self.ranks[id as usize]
    }
}
