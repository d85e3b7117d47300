//! Finds the entries of a report that have recorded the same requests, and counts these as the report's author chooses.
//!
//! 1. `entries` lists the sites and services that have requests, each with the log, metric or rule that it is from.
//! 2. `hours` reads their hourly figures.
//! 3. `choices` leaves out what the author has given to another entry.
//! 4. `suspects` compares what is left, and `evidence` judges each pair.
//!
//! `containment` makes the same comparison for a status page, which has no choices.

mod choices;
mod containment;
mod entries;
mod evidence;
mod hours;
mod suspects;
#[cfg(test)]
mod tests;

pub use choices::{CountedSide, LeftOutRequests, PairChoice};
pub(crate) use entries::TRAEFIK_APPLICATION;
pub use entries::{CountedEntry, EntryName, describe_entries};
pub use evidence::OverlapEvidence;
pub use suspects::SuspectedPair;

use crate::error::ServiceError;
use crate::projects::ProjectFigures;
use choices::{ResolvedChoice, apply_choices};
use counts::figures::FigureQuery;
use futures::{StreamExt, TryStreamExt, stream};
use hours::EntryGroups;
use std::collections::BTreeMap;
use suspects::{describe_choice, find_suspects};

const MAX_CONCURRENT_SOURCES: usize = 4;

pub struct DoubleCounts {
    /// Those of the author's choices, and then those without a choice.
    pub pairs: Vec<SuspectedPair>,
    pub left_out: Vec<LeftOutRequests>,
}

impl ProjectFigures<'_> {
    /// `entries` are those of all projects in `query`. Also returns a doubt if they were too many to compare.
    pub async fn find_double_counts(
        &self,
        entries: Vec<CountedEntry>,
        choices: &[PairChoice],
        query: &FigureQuery,
    ) -> Result<(DoubleCounts, Option<String>), ServiceError> {
        let EntryGroups { to_read, others: mut entries, doubt, reservation: _reservation } =
            self.group_entries(entries)?;
        let mut reads = Vec::new();
        for group in to_read {
            reads.push(self.read_entry_hours(group, query));
        }

        let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_SOURCES);
        while let Some(group) = reads.try_next().await? {
            entries.extend(group);
        }
        Ok((count_once(entries, choices), doubt))
    }
}

/// A choice has no effect if one of its sides is not among the entries.
fn count_once(mut entries: Vec<CountedEntry>, choices: &[PairChoice]) -> DoubleCounts {
    node::run_blocking(|| {
        entries.sort_by(|one, other| one.name.cmp(&other.name));
        let positions = BTreeMap::from_iter(entries.iter().enumerate().map(|(at, entry)| (entry.name.clone(), at)));
        let resolved = Vec::from_iter(choices.iter().map(|choice| ResolvedChoice::new(choice, &positions)));

        let mut pairs = Vec::new();
        for (choice, resolved) in choices.iter().zip(&resolved) {
            pairs.push(describe_choice(choice, resolved, &entries));
        }
        let left_out = apply_choices(&resolved, &mut entries);
        pairs.extend(find_suspects(&entries, &resolved));
        DoubleCounts { pairs, left_out }
    })
}
