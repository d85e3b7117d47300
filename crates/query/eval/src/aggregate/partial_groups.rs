//! Encodes the state of an aggregation, so that a peer can aggregate some of the series and the querier can merge the
//! result.

use super::{AggregateGroup, AggregateOperator, AggregateState, GroupFold, SeriesAggregator, add_counts};
use crate::{annotation::AnnotationSink, column::SeriesColumn, error::EvalError};
use model::{Labels, Reason};
use serde::{Deserialize, Serialize};

/// The size at which a part is emitted. A single larger group makes a larger part.
const TARGET_PART_BYTES: usize = 1 << 20;

/// A group, or one value or series of it.
#[derive(Serialize, Deserialize)]
struct PartialGroup {
    labels: Labels,
    drop_name: bool,
    what: PartialGroupState,
}

#[derive(Serialize, Deserialize)]
enum PartialGroupState {
    Fold(Box<GroupFold>),
    /// A value of `count_values`, and how often each step has it.
    Counts(String, SeriesColumn),
    /// An input series with the steps at which it is selected.
    Picked(SeriesColumn),
}

impl AggregateOperator {
    /// Whether several aggregators can share the series and be merged afterwards, at a lower cost than moving the
    /// series. `quantile` has to keep all values, so it is not worth it.
    pub fn is_mergeable(self) -> bool {
        self != AggregateOperator::Quantile
    }
}

impl SeriesAggregator<'_> {
    /// Encodes the whole state in parts for [`SeriesAggregator::merge_part`].
    pub fn encode_parts(self, emit: &mut dyn FnMut(Vec<u8>) -> Result<(), EvalError>) -> Result<(), EvalError> {
        let mut part = Vec::new();
        for AggregateGroup { labels, drop_name, kind } in self.group_states {
            self.budget.check_cancelled()?;
            let mut add = |what| {
                let known = PartialGroup { labels: labels.clone(), drop_name, what };
                part = postcard::to_extend(&known, std::mem::take(&mut part)).map_err(invalid_part)?;
                if part.len() >= TARGET_PART_BYTES { emit(std::mem::take(&mut part)) } else { Ok(()) }
            };
            match kind {
                AggregateState::Fold(fold) => add(PartialGroupState::Fold(fold))?,
                AggregateState::Counts(counts) => {
                    counts.into_iter().try_for_each(|(text, n)| add(PartialGroupState::Counts(text, n)))?
                }
                AggregateState::Selected(picked) => {
                    picked.into_columns().try_for_each(|column| add(PartialGroupState::Picked(column)))?
                }
                AggregateState::Values(_) => return Err(invalid_part("the operator has no partial state")),
            }
        }
        if part.is_empty() { Ok(()) } else { emit(part) }
    }

    /// Merges a part that another aggregator with the same parameters has encoded for other series.
    pub fn merge_part(&mut self, mut part: &[u8], annotate: AnnotationSink<'_>) -> Result<(), EvalError> {
        while !part.is_empty() {
            let (known, rest): (PartialGroup, _) = postcard::take_from_bytes(part).map_err(invalid_part)?;
            self.merge_partial_group(known, annotate)?;
            part = rest;
        }
        Ok(())
    }

    fn merge_partial_group(&mut self, known: PartialGroup, annotate: AnnotationSink<'_>) -> Result<(), EvalError> {
        self.budget.check_cancelled()?;
        let PartialGroup { labels, drop_name, what } = known;
        let fits = match &what {
            PartialGroupState::Fold(fold) => fold.is_compatible(self.op, self.steps),
            PartialGroupState::Counts(_, column) | PartialGroupState::Picked(column) => column.has_steps(self.steps),
        };
        if !fits {
            return Err(invalid_part("the part has another operator or number of steps"));
        }
        let at = self.find_or_add_group(labels, drop_name)?;
        match (&mut self.group_states[at].kind, what) {
            (AggregateState::Fold(fold), PartialGroupState::Fold(other)) => {
                self.budget.charge(other.histogram_bytes())?;
                fold.merge(*other, annotate);
                Ok(())
            }
            (AggregateState::Counts(counts), PartialGroupState::Counts(text, other)) => {
                add_counts(counts, text, other, self.budget)
            }
            (AggregateState::Selected(picked), PartialGroupState::Picked(column)) => {
                picked.push(column, &self.param_values, self.budget, annotate)
            }
            _ => Err(invalid_part("the part has another kind of group")),
        }
    }
}

/// Parts come from members of the same cluster, so an invalid one is an internal error and not the user's mistake.
fn invalid_part(why: impl std::fmt::Display) -> EvalError {
    let text = format!("invalid partial aggregation from a peer: {why}");
    EvalError::Source(crate::source::SourceError::new(Reason::Internal, text))
}
